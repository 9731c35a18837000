"""Go programs for tests, built with Debian's etcd packages."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

SOURCES = Path(__file__).parent / "go"
PACKAGES = Path("/usr/share/gocode")


def needs_go(package: str, debian: str) -> pytest.MarkDecorator:
    """Skip a test if Go or a package is missing. ``debian`` names the Debian package to install."""
    missing = shutil.which("go") is None or not (PACKAGES / "src" / package).exists()
    return pytest.mark.skipif(missing, reason=f"needs golang-go and {debian}")


needs_etcd_for_go = needs_go("go.etcd.io/etcd/clientv3", "golang-etcd-server-dev")


def built(name: str, folder: Path, sources: Path = SOURCES) -> Path:
    """Build a program from one source file. The first build takes half a minute."""
    environ = {
        **os.environ,
        "GOPATH": str(PACKAGES),
        "GO111MODULE": "off",
        "GOFLAGS": "-buildvcs=false",
    }
    command = ["go", "build", "-o", folder / name, sources / f"{name}.go"]
    subprocess.run(command, env=environ, check=True)
    return folder / name
