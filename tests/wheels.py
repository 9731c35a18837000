"""Builds the wheel that users install."""

from __future__ import annotations

import shutil
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]
NOT_BUILT = shutil.ignore_patterns(".*", "__pycache__", "build", "*.egg-info")


def build_wheel(folder: Path) -> Path:
    """Build it in a folder, from a copy in which an earlier build has left ``moved.py``."""
    own = folder / "source"  # two builds in one folder break each other
    shutil.copytree(ROOT, own, symlinks=True, ignore=NOT_BUILT)
    built_before = own / "build" / "lib" / "etcd_pinwheel"
    built_before.mkdir(parents=True)
    (built_before / "moved.py").touch()
    subprocess.run(
        [sys.executable, "-m", "build", "--wheel", "--no-isolation", "--outdir", folder, own],
        check=True,
        capture_output=True,
        timeout=100,
    )
    (wheel,) = folder.glob("*.whl")
    return wheel
