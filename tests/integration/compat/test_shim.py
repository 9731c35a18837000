"""A one-line ``etcd3.py`` provides the compatibility layer to code that cannot be changed."""

import subprocess
import sys

import pytest

SHIM = "from etcd_pinwheel.compat import etcd3; etcd3.install()\n"
CHECK = """
import etcd3
from etcd_pinwheel.compat import etcd3 as ours
assert etcd3 is ours and found is ours.exceptions.Etcd3Exception
assert isinstance(etcd3.client(), etcd3.Etcd3Client)
"""


@pytest.mark.sampled(cases=1)
@pytest.mark.process
@pytest.mark.parametrize(
    ("path", "first_import"),
    [
        ("etcd3.py", "import etcd3; found = etcd3.Etcd3Exception"),
        ("etcd3.py", "import etcd3.exceptions; found = etcd3.exceptions.Etcd3Exception"),
        ("etcd3.py", "from etcd3 import Etcd3Exception as found"),
        ("etcd3.py", "from etcd3.exceptions import Etcd3Exception as found"),
        ("etcd3.py", "import etcd3.etcdrpc.rpc_pb2; found = etcd3.Etcd3Exception"),
        ("etcd3.py", "from etcd3.client import Alarm; from etcd3 import Etcd3Exception as found"),
        ("etcd3/__init__.py", "from etcd3.exceptions import Etcd3Exception as found"),
    ],
)
def test_any_import_can_come_first(path, first_import, tmp_path):
    (tmp_path / path).parent.mkdir(exist_ok=True)
    (tmp_path / path).write_text(SHIM)
    command = [sys.executable, "-W", "error", "-c", first_import + CHECK]
    subprocess.run(command, cwd=tmp_path, check=True)
