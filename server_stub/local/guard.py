"""A watchdog that kills a member process when its parent dies."""

from __future__ import annotations

import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Final

_SCRIPT: Final = """
read -r _
{ cat "/proc/$1/cmdline" || ps -o args= -p "$1"; } 2> /dev/null | grep -qaF -- "$2" && kill -9 "$1"
[ -z "$3" ] || rm -rf -- "$3"
"""
"""The watchdog. It waits for EOF on stdin, which arrives however the parent exits.

The member's PID may have been reused by then, so the script kills the process only if its command
line contains the member's data directory.
"""


class Guard:
    """A shell that kills a member and deletes its temporary directory if this process dies.

    A process that is terminated by SIGTERM or SIGKILL cannot clean up after itself. Without
    ``/bin/sh``, the guard does nothing.
    """

    def __init__(self, pid: int, data_dir: Path, *, is_own_directory: bool) -> None:
        removed = str(data_dir) if is_own_directory else ""
        self._shell: subprocess.Popen[bytes] | None = None
        with suppress(OSError):
            self._shell = subprocess.Popen(
                ["/bin/sh", "-c", _SCRIPT, "sh", str(pid), str(data_dir), removed],
                stdin=subprocess.PIPE,
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
                start_new_session=True,  # survive signals to the parent's process group
            )

    def release(self) -> None:
        """Stop the watchdog without cleaning up. Call this after the member has exited."""
        if self._shell is not None:
            self._shell.kill()  # before communicate() closes its stdin
            self._shell.communicate()
            self._shell = None
