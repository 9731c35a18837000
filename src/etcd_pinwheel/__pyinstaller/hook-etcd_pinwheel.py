"""PyInstaller hook for the client's data files, entry points and dynamic imports."""

from importlib.util import find_spec

from PyInstaller.utils.hooks import collect_data_files, collect_entry_point

from etcd_pinwheel.client.balancing import ENTRY_POINT_GROUP

OPTIONAL = ("ruamel.yaml", "dotenv.parser", "tomli_w", "javaproperties", "rapidjson")
"""Libraries that read and write settings files."""

policies, modules = collect_entry_point(ENTRY_POINT_GROUP)
datas = [*collect_data_files("etcd_pinwheel.protos", includes=["*.binpb"]), *policies]
hiddenimports = [
    "etcd_pinwheel.client.integrations.dynaconf",
    *modules,
    *(name for name in OPTIONAL if find_spec(name.partition(".")[0])),
]
