"""The source and the bundled server of an earlier commit."""

from __future__ import annotations

import shlex
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]


def source_of(commit: str, place: Path) -> Path:
    """Export a commit into the empty directory ``place``, and return its ``PYTHONPATH`` entry.

    Raises LookupError if the repository does not have the commit.
    """
    archive = subprocess.run(
        ["git", "archive", "--end-of-options", commit], cwd=ROOT, capture_output=True
    )
    if archive.returncode:
        raise LookupError(f"no commit {commit}: {archive.stderr.decode().strip()}")
    subprocess.run(["tar", "x", "-C", place], input=archive.stdout, check=True)
    return place / "src"


def server_of(commit: str, place: Path) -> Path:
    """Export a commit, and return a program that runs its server with today's libraries."""
    command = [
        "env",
        f"PYTHONPATH={source_of(commit, place)}",
        sys.executable,
        "-m",
        "etcd_pinwheel.server_stub",
    ]
    program = place / "server"
    program.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    program.chmod(0o755)
    return program
