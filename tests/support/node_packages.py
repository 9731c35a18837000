"""Installation of the npm packages that tests run with Node."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

SECONDS = 100.0


def with_etcd3(folder: Path) -> Path:
    """Install etcd3 in a directory, and return the value for ``NODE_PATH``."""
    return with_packages(folder, "etcd3@1.1.2")


def with_packages(folder: Path, *packages: str) -> Path:
    """Install packages in a directory and return their location, or skip the test on failure."""
    if shutil.which("npm") is None:
        pytest.skip("needs node and npm")
    options = ("--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline")
    command = ["npm", "install", *options, f"--prefix={folder}", *packages]
    names = " ".join(packages)
    try:
        ran = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS, check=False)
    except subprocess.TimeoutExpired:
        pytest.skip(f"npm did not install {names} within {SECONDS:.0f} seconds")
    if ran.returncode:
        pytest.skip(f"npm cannot install {names}: {ran.stderr[:200]}")
    return folder / "node_modules"
