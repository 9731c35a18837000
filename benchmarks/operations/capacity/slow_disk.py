"""Members with delayed fsync calls, which simulate a slower disk."""

import shlex
import shutil
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from benchmarks.operations.parameters.servers import PROGRAMS
from etcd_pinwheel.server_stub.local import LocalMember


def strace() -> str:
    """Return the path of strace, or exit if it is not installed."""
    found = shutil.which("strace")
    if found is None:
        raise SystemExit("strace is required to delay fsync; run: apt-get install strace")
    return found


@contextmanager
def slow_member(server: str, fsync_ms: float) -> Iterator[LocalMember]:
    """Run a member under strace, which delays each fsync and fdatasync by ``fsync_ms``."""
    calls = "fsync,fdatasync"
    delayed = [
        *(strace(), "-D", "-f", "--seccomp-bpf", "-qq", "-o", "/dev/null"),
        *("-e", f"trace={calls}", "-e", f"inject={calls}:delay_exit={fsync_ms * 1000:.0f}"),
        *_command(server),
    ]
    with tempfile.TemporaryDirectory() as folder:
        program = Path(folder) / "server"
        program.write_text(f'#!/bin/sh\nexec {shlex.join(delayed)} "$@"\n')
        program.chmod(0o755)
        with LocalMember(binary=program) as member:
            yield member


def _command(server: str) -> list[str]:
    program = PROGRAMS[server]
    return [str(program)] if program else [sys.executable, "-m", "etcd_pinwheel.server_stub"]
