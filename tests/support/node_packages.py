"""Installation of the npm packages that tests run with Node."""

import shutil
import subprocess
from pathlib import Path

import pytest


def with_packages(folder: Path, *packages: str) -> Path:
    """Install packages in a directory and return their location, or skip the test on failure."""
    if shutil.which("npm") is None:
        pytest.skip("needs node and npm")
    options = ("--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline")
    command = ["npm", "install", *options, f"--prefix={folder}", *packages]
    ran = subprocess.run(command, capture_output=True, text=True, check=False)
    if ran.returncode:
        pytest.skip(f"npm cannot install {' '.join(packages)}: {ran.stderr[:200]}")
    return folder / "node_modules"
