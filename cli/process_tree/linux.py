"""Process trees below a supervisor, which only Linux supports."""

import errno
import marshal
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Final

from ..exits import Failure

assert sys.platform == "linux"

from .descendants import has_procfs  # noqa: E402
from .posix import PolledTree  # noqa: E402
from .supervisor import RELAYED_SIGNALS  # noqa: E402

# The arguments arrive through the socket, so that `pkill -f` for us or the command does not match.
_SUPERVISOR: Final = (
    "import marshal, os, sys; channel = int(sys.argv[1]);"
    "path, *arguments = marshal.load(open(channel, 'rb', closefd=False)); sys.path.append(path);"
    "from process_tree.supervisor import main; main(channel, *arguments); os._exit(0)"
)


def start_tree(
    command: Sequence[str], environment: Mapping[str, str], stdin: int | None, grace_seconds: float
) -> PolledTree:
    """Start a command. If we are killed, a supervisor kills its tree after ``grace_seconds``."""
    is_frozen = getattr(sys, "frozen", False)  # sys.executable is not an interpreter
    if has_procfs() and sys.executable and not is_frozen:
        return SupervisedTree(command, environment, stdin, grace_seconds)
    return PolledTree(subprocess.Popen(command, env=environment, stdin=stdin))


class SupervisedTree(PolledTree):
    """A tree below a supervisor process, which adopts every orphan."""

    def __init__(
        self,
        command: Sequence[str],
        environment: Mapping[str, str],
        stdin: int | None,
        grace_seconds: float,
    ) -> None:
        if not command[0]:  # execve(2) is never reached, so report what subprocess does
            raise OSError(errno.EACCES, os.strerror(errno.EACCES), command[0])
        ours, theirs = socket.socketpair()
        with ours:
            with theirs:
                supervisor, mask = _start_supervisor(theirs.fileno(), stdin)
            super().__init__(supervisor, is_command=False)
            self._reports = ours.makefile("rb")
            words = [os.fsencode(word) for word in command]
            variables = {os.fsencode(name): os.fsencode(text) for name, text in environment.items()}
            variables.pop(b"", None)  # os.execve rejects a variable without a name
            arguments = (os.getpid(), words, variables, mask, grace_seconds)
            try:
                ours.sendall(marshal.dumps((str(Path(__file__).parents[1]), *arguments)))
                self.pid = int(self._reports.readline())
            except OSError, ValueError:
                self.detach()
                raise Failure(f"cannot run {command[0]}: its supervisor failed to start") from None
        if self.pid <= 0:
            self.detach()
            raise OSError(-self.pid, os.strerror(-self.pid), command[0])

    def wait(self) -> int:
        report = self._reports.readline()
        return int(report) if report else self._child.wait() or 1  # the supervisor was killed

    def terminate_command(self) -> None:
        self.terminate([each for each in self.members() if each.pid == self.pid])

    def kill(self) -> None:
        self._descendants.kill()

    def detach(self) -> None:
        self._child.kill()
        self._child.wait()
        self._reports.close()


def _start_supervisor(channel: int, stdin: int | None) -> tuple[subprocess.Popen[bytes], list[int]]:
    """Start a supervisor, and return it with the signal mask that the command must inherit."""
    isolation = "-P" if "PYTHONHOME" in os.environ else "-I"  # -I would ignore that variable
    no_bytecode = ["-B"] if sys.dont_write_bytecode else []
    python = [os.path.realpath(sys.executable), isolation, "-S", *no_bytecode]
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, RELAYED_SIGNALS)
    try:
        command = [*python, "-c", _SUPERVISOR, str(channel)]
        return subprocess.Popen(command, stdin=stdin, pass_fds=[channel]), list(map(int, mask))
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
