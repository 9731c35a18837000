"""The bundled server of an earlier commit, as a program to start members with."""

from __future__ import annotations

import shlex
import subprocess
import sys
from pathlib import Path

ROOT = Path(__file__).parents[1]


def server_of(commit: str, place: Path) -> Path:
    """Put a commit into the empty directory ``place``; return the program of its server.

    It runs with today's libraries. Raises LookupError if the repository does not have the commit.
    """
    archive = subprocess.run(
        ["git", "archive", "--end-of-options", commit], cwd=ROOT, capture_output=True
    )
    if archive.returncode:
        raise LookupError(f"no commit {commit}: {archive.stderr.decode().strip()}")
    subprocess.run(["tar", "x", "-C", place], input=archive.stdout, check=True)
    command = [
        "env",
        f"PYTHONPATH={place / 'src'}",
        sys.executable,
        "-m",
        "etcd_pinwheel.server_stub",
    ]
    program = place / "server"
    program.write_text(f'#!/bin/sh\nexec {shlex.join(command)} "$@"\n')
    program.chmod(0o755)
    return program
