"""What the tests run with Node, from npm."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

SECONDS = 100.0


def with_etcd3(folder: Path) -> Path:
    """Install etcd3 in a folder, and return what ``NODE_PATH`` has to name."""
    return with_packages(folder, "etcd3@1.1.2")


def with_packages(folder: Path, *packages: str) -> Path:
    """Install packages in a folder, and return where they are; skip the test if that fails."""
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
