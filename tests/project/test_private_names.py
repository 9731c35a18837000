"""Private names of other libraries: each use is listed, and a missing name is reported clearly."""

import ast
import re
import subprocess
import sys
from pathlib import Path

import grpc
import pytest

from tests.support.paths import ROOT
from tests.support.wheels import installed_files

PRIVATE = re.compile(r"_[A-Za-z]\w*")
STANDARD_LIBRARY = {  # recheck these with each new Python
    *("_asdict", "_current_frames", "_get_running_loop", "_getframe", "_is_gil_enabled"),
    *("_log_traceback", "_replace", "_set_running_loop", "_signal", "_sock", "_thread"),
}
SET_DYNAMICALLY = {"_follows_write"}
UNAVOIDABLE = {  # each fails with a clear message, or is optional
    "client/integrations/tooz/driver.py": {"_executor", "_hooks_elected_leader", "_joined_groups"},
    "client/recipes/configuration/base_settings.py": {"_extract_field_info", "_field_is_complex"},
    "compat/etcd3/endpoints.py": {"_certificate_chain", "_pem_root_certificates", "_private_key"},
    "compat/etcd3/rpc_error.py": {"_InactiveRpcError"},
    "server_stub/simulation/pytest_plugin.py": {"_fixture_defs", "_fixtureinfo"},
}


def parse_package():
    files = [file for file in installed_files().values() if file.suffix == ".py"]
    return {file.relative_to(ROOT).as_posix(): ast.parse(file.read_bytes()) for file in files}


def defined_names(tree):
    for node in ast.walk(tree):
        match node:
            case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) | ast.ClassDef(name):
                yield name
            case ast.Name(name, ast.Store()) | ast.Attribute(ast.Name("self"), name, ast.Store()):
                yield name


def used_names(tree):
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(attr=text) | ast.alias(text) | ast.ImportFrom(str(text), level=0):
                yield from text.split(".")
            case ast.Call(ast.Name("getattr" | "hasattr" | "import_module" | "require"), arguments):
                texts = (each.value for each in arguments if isinstance(each, ast.Constant))
                yield from ".".join(map(str, texts)).split(".")


def test_no_other_private_name_is_used():
    """A name counts as another library's if this package defines it nowhere."""
    trees = parse_package()
    known = STANDARD_LIBRARY.union(SET_DYNAMICALLY, *map(defined_names, trees.values()))
    used = {file: set(filter(PRIVATE.fullmatch, used_names(tree))) for file, tree in trees.items()}
    assert {file: names - known for file, names in used.items() if names - known} == UNAVOIDABLE


@pytest.mark.parametrize(
    ("owner", "name", "module"),
    [
        ("ruamel.yaml.scanner:Scanner", "scan_plain_spaces", "base.text.yaml_tabs"),
        ("ruamel.yaml.composer:Composer", "compose_node", "client.formats.yaml_file"),
        ("dynaconf.base:", "UPPER_DEFAULT_SETTINGS", "client.integrations.dynaconf"),
        (
            "pydantic_settings:EnvSettingsSource",
            "_field_is_complex",
            "client.integrations.pydantic_settings",
        ),
    ],
)
def test_a_missing_name_is_reported_with_its_library(owner, name, module):
    code = (
        f"import pkgutil; del pkgutil.resolve_name({owner!r}).{name}; import etcd_pinwheel.{module}"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert re.search(f"not support this version of .*, which has no '{name}'", done.stderr)


def test_the_marker_reports_a_missing_name_of_pytest(pytester):
    pytester.makeconftest("import pytest; del pytest.FixtureDef.finish")
    pytester.makepyfile("import pytest\n@pytest.mark.etcd_simulation\ndef test_any(): ...")
    result = pytester.runpytest_subprocess()
    result.stdout.fnmatch_lines(["*not support this version of pytest, which has no 'finish'*"])


def test_grpcio_still_has_the_optional_names():
    from grpc import _channel
    from grpc._cython import cygrpc

    assert issubclass(_channel._InactiveRpcError, grpc.RpcError)
    assert hasattr(cygrpc, "g_gevent_activated")
    assert hasattr(cygrpc.Channel, "check_connectivity_state")
    assert hasattr(cygrpc._AioCall, "_handle_status_once_received")
    assert Path(grpc.__file__).with_name("_cython").joinpath("_credentials", "roots.pem").exists()
