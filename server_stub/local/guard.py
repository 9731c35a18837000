"""A watchdog that kills a member process when its parent dies."""

import subprocess
from contextlib import suppress
from pathlib import Path

from ..system import start_watchdog


class Guard:
    """A process that kills a member and deletes its temporary directory if this process dies.

    A killed process cannot clean up after itself, but its end of the watchdog's stdin closes
    however it exits. If the watchdog cannot start, the guard does nothing.
    """

    def __init__(self, pid: int, data_dir: Path, *, is_own_directory: bool) -> None:
        removed = data_dir if is_own_directory else None
        self._watchdog: subprocess.Popen[bytes] | None = None
        with suppress(OSError):
            self._watchdog = start_watchdog(pid, str(data_dir), removed)

    def release(self) -> None:
        """Stop the watchdog without cleaning up. Call this after the member has exited."""
        if self._watchdog is not None:
            self._watchdog.communicate(b"\n")
            self._watchdog = None
