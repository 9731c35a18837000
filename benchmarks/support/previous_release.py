"""The source tree and the bundled server of an earlier commit."""

import shlex
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[2]


def source_of(commit: str, directory: Path) -> Path:
    """Export a commit into an empty directory, and return its ``PYTHONPATH`` entry.

    Raises:
        LookupError: The repository does not have the commit.
    """
    archive = subprocess.run(
        ["git", "archive", "--end-of-options", commit], cwd=ROOT, capture_output=True
    )
    if archive.returncode:
        raise LookupError(f"cannot export commit {commit!r}: {archive.stderr.decode().strip()}")
    subprocess.run(["tar", "x", "-C", directory], input=archive.stdout, check=True)
    return directory / "src"


def server_of(commit: str, directory: Path) -> Path:
    """Export a commit, and return a script that runs its server with the installed libraries."""
    command = [
        "env",
        f"PYTHONPATH={source_of(commit, directory)}",
        sys.executable,
        "-m",
        "etcd_pinwheel.server_stub",
    ]
    program = directory / "server"
    program.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    program.chmod(0o755)
    return program
