"""The wheel has every file of the package and nothing else, or the build fails."""

import shutil
import subprocess
import zipfile
from pathlib import Path

import pytest

from tests.support.wheels import build, copy_source, installed_files


def test_the_wheel_has_all_of_the_package_and_nothing_else(wheel_file):
    with zipfile.ZipFile(wheel_file) as wheel:
        names = {name for name in wheel.namelist() if ".dist-info/" not in name}
    assert names == {f"etcd_pinwheel/{name}" for name in installed_files()}
    assert {"etcd_pinwheel/py.typed", "etcd_pinwheel/protos/descriptors.binpb"} <= names
    assert not [name for name in names if Path(name).name.startswith(("test_", "conftest"))]


@pytest.mark.slow
@pytest.mark.timeout(0)  # the test is a build
@pytest.mark.parametrize(
    "missing", ["balancers", "client/transport/__init__.py", "protos/__init__.py"]
)
def test_the_build_fails_if_a_package_is_missing(tmp_path, missing):
    path = copy_source(tmp_path / "source") / missing
    shutil.rmtree(path) if path.is_dir() else path.unlink()
    with pytest.raises(subprocess.CalledProcessError) as failure:
        build(tmp_path / "source", tmp_path)
    assert any("error" in line and missing in line for line in failure.value.stdout.splitlines())
