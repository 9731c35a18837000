"""Process trees on Linux, macOS and the BSDs.

The command stays in our process group, so the terminal treats both as one job. That group can also
contain the rest of a pipeline, so the tree is found by ancestry instead.
"""

import signal
import subprocess
import sys
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress

assert sys.platform != "win32"

from .descendants import Descendants, Process  # noqa: E402


def start_tree(
    command: Sequence[str], environment: Mapping[str, str], stdin: int | None, grace_seconds: float
) -> PolledTree:
    """Start a command. If we are killed, nothing stops it, so the grace period is unused."""
    return PolledTree(subprocess.Popen(command, env=environment, stdin=stdin))


class PolledTree:
    """A tree that is found by polling. It misses a process that is orphaned before it is seen."""

    def __init__(self, child: subprocess.Popen[bytes], *, is_command: bool = True) -> None:
        self.pid = child.pid
        self._child = child
        self._descendants = Descendants(child.pid, with_root=is_command)

    def wait(self) -> int:
        return self._child.wait()

    def members(self) -> list[Process]:
        return self._descendants.find()

    def is_gone(self) -> bool:
        return self._child.poll() is not None and not self.members()

    def terminate(self, members: Collection[Process]) -> None:
        for each in members:
            each.terminate()

    def terminate_command(self) -> None:
        with suppress(PermissionError):
            self._child.terminate()
            self._child.send_signal(signal.SIGCONT)

    def kill(self) -> None:
        self._descendants.kill()
        with suppress(PermissionError):
            self._child.kill()

    def detach(self) -> None:
        pass
