"""The package works from a zip file, and in a program that PyInstaller has made."""

import os
import subprocess
import sys
import zipfile
from collections.abc import Sequence
from pathlib import Path

import pytest

import etcd_pinwheel
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.lazy_imports import backport
from tests.support.paths import ROOT
from tests.support.plugins.builds import prebuilt
from tests.support.wheels import build, copy_source

PACKAGE = Path(etcd_pinwheel.__file__).parent
PROGRAM = Path(__file__).with_name("packed_program.py")
FROZEN_PYTHON = ("python=3.14", "libpython=3.14", "pip")
"""PyInstaller needs a shared libpython, which conda-forge lacks for 3.15. So pip has to ignore the
package's requirement, and the wheel has backported imports."""


@pytest.fixture(scope="module")
def archive(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """The package alone: such files have no metadata."""
    path = tmp_path_factory.mktemp("packed") / "libraries.zip"
    with zipfile.ZipFile(path, "w") as written:
        for folder, _, names in os.walk(PACKAGE, followlinks=True):
            for name in names:
                file = Path(folder, name)
                if file.suffix != ".pyc":
                    written.write(file, file.relative_to(PACKAGE.parent))
    return path


def test_all_names_come_from_a_zip_file(archive: Path) -> None:
    code = (
        "import etcd_pinwheel; from etcd_pinwheel import *;"
        "from etcd_pinwheel.server_stub import mvcc, raft; from etcd_pinwheel.cli import program;"
        "print(etcd_pinwheel.__version__, etcd_pinwheel.__file__)"
    )
    environment = {**os.environ, "PYTHONPATH": str(archive)}
    said = subprocess.check_output([sys.executable, "-c", code], env=environment, text=True)
    home = archive / "etcd_pinwheel" / "__init__.py"
    assert said == f"{etcd_pinwheel.__version__} {home}\n"


@pytest.mark.process
def test_a_program_uses_a_zip_file(archive: Path) -> None:
    assert_it_works([sys.executable, PROGRAM], archive, PYTHONPATH=str(archive))


@prebuilt
def frozen_program(directory: Path) -> Path:
    """PyInstaller finds the package's hook by itself."""
    home = directory / "python"
    create = ["micromamba", "create", "--yes", "--quiet", f"--prefix={home}"]
    channel = ["--override-channels", "--channel=conda-forge"]
    subprocess.run([*create, *channel, *FROZEN_PYTHON], check=True)
    python = home / "bin" / "python"
    install = [python, "-m", "pip", "install", "--quiet", "--ignore-requires-python"]
    wheel = build(backport(copy_source(directory / "source")), directory)
    packages = ["--constraint=constraints.txt", "pyinstaller", f"{wheel}[settings]"]
    subprocess.run([*install, *packages], cwd=ROOT, check=True)
    subprocess.run(
        [python, "-m", "PyInstaller", "--log-level=ERROR", PROGRAM],
        cwd=directory,
        env={**os.environ, "PYINSTALLER_CONFIG_DIR": str(directory)},
        check=True,
    )
    return directory / "dist" / PROGRAM.stem / PROGRAM.stem


@pytest.mark.process
def test_a_frozen_program(frozen_program: Path) -> None:
    assert_it_works([frozen_program], frozen_program.parent)


def assert_it_works(command: Sequence[str | Path], home: Path, **environ: str) -> None:
    """Run the program, with the package from ``home``, against a member that restarts."""
    with (
        LocalMember() as member,
        subprocess.Popen(
            [*command, member.endpoint],
            env={**os.environ, **environ},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        ) as program,
    ):
        assert program.stdout is not None
        begun = [program.stdout.readline().strip() for _ in range(3)]
        member.kill()
        member.start()
        ended, _ = program.communicate("\n", timeout=60)
    version, _, place = begun[0].partition(" ")
    assert version == etcd_pinwheel.__version__
    assert Path(place).is_relative_to(home)
    assert [*begun[1:], ended] == ["20 10.0.0.7:80", "20", "blue 1\n"]
