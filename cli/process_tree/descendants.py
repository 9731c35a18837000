"""Finding and signaling the descendants of a process on POSIX systems."""

import os
import signal
import sys
from contextlib import suppress
lazy import subprocess

assert sys.platform != "win32"

_COLUMNS = ("-o", "pid=", "-o", "ppid=", "-o", "pgid=", "-o", "stat=", "-o", "lstart=")
_SHELLS = (b"sh", b"ash", b"bash", b"busybox", b"dash", b"ksh", b"ksh93", b"mksh", b"zsh")


class Process:
    """A running process. Its ID and start time identify it even after the ID is reused."""

    def __init__(self, pid: int, parent: int, group: int, started: bytes, ignored: int = 0) -> None:
        self.pid = pid
        self.parent = parent
        self._group = group
        self._started = started
        self._ignored = ignored

    def __eq__(self, other: object) -> bool:
        return (
            isinstance(other, Process) and self.pid == other.pid and self._started == other._started
        )

    def __hash__(self) -> int:
        return self.pid

    def ignores(self, number: int) -> bool:
        """Return whether the process is known to ignore a signal."""
        return bool(self._ignored >> (number - 1) & 1)

    def is_shell(self) -> bool:
        """Return whether the process is known to be a POSIX shell."""
        if not has_procfs():
            return _ps("-o", "ucomm=", "-p", str(self.pid)).strip() in _SHELLS
        with suppress(OSError):  # a script's name replaces the shell's everywhere else
            return os.path.basename(os.readlink(b"/proc/%d/exe" % self.pid)) in _SHELLS
        return False

    def receives_ctrl_c(self) -> bool:
        """Return whether Ctrl-C at our terminal interrupts the process."""
        return self._group == os.getpgrp() and not self.ignores(signal.SIGINT)

    def terminate(self) -> None:
        """Send SIGTERM, and continue the process so that it can handle that."""
        self.send(signal.SIGTERM)
        self.send(signal.SIGCONT)

    def send(self, number: int) -> None:
        """Send a signal, unless the process has exited or belongs to another user."""
        with suppress(OSError):
            if sys.platform != "linux" or not has_procfs():
                os.kill(self.pid, number)  # ps has only just listed it
                return
            # The descriptor refers to one process, so the ID cannot be reused after the check.
            descriptor = os.open(f"/proc/{self.pid}", os.O_RDONLY)
            try:
                if _read_stat(self.pid) == self:
                    try:
                        signal.pidfd_send_signal(descriptor, number)
                    except AttributeError, OSError:  # before Linux 5.1, or in a sandbox
                        if _read_stat(self.pid) == self:
                            os.kill(self.pid, number)
            finally:
                os.close(descriptor)


class Descendants:
    """The descendants of a process. One that has been seen remains known as an orphan.

    Args:
        root: The ID of this process, or of a child that has not been waited for.
        with_root: Count the root as one of the processes.
    """

    def __init__(self, root: int, *, with_root: bool) -> None:
        found = [_read_stat(root)] if has_procfs() else _list_processes()
        self._known = [each for each in found if each and each.pid == root]
        self._excluded = [] if with_root else self._known

    def find(self) -> list[Process]:
        """Return the running processes, with parents before their children."""
        running = {each: each for each in _list_processes()}
        children: dict[int, list[Process]] = {}
        for each in running:
            children.setdefault(each.parent, []).append(each)
        found = [running[each] for each in self._known if each in running]
        seen = set(found)
        for each in found:  # grows during the iteration
            found.extend(child for child in children.pop(each.pid, ()) if child not in seen)
        self._known = found
        return [each for each in found if each not in self._excluded]

    def kill(self) -> None:
        """Send SIGKILL to all processes."""
        for each in self.find():
            each.send(signal.SIGKILL)


def has_procfs() -> bool:
    """Return whether Linux's ``/proc`` is mounted, and belongs to our PID namespace."""
    with suppress(OSError):
        return sys.platform == "linux" and os.readlink("/proc/self") == str(os.getpid())
    return False


def has_exited(pid: int) -> bool:
    """Return whether a process has exited. This needs ``/proc``."""
    return _read_stat(pid) is None


def _list_processes() -> list[Process]:
    if has_procfs():
        found = (_read_stat(int(name)) for name in os.listdir("/proc") if name.isdigit())
        return [each for each in found if each]
    return [] if sys.platform == "linux" else _run_ps()  # Linux's ps also reads /proc


def _read_stat(pid: int) -> Process | None:
    """Return a process unless it has exited. See proc_pid_stat(5)."""
    try:
        with open(f"/proc/{pid}/stat", "rb", buffering=0) as file:
            fields = file.read().rpartition(b")")[2].split()  # the name can contain anything
    except OSError:
        return None
    # A process whose main thread has exited looks like a zombie while other threads run.
    if not fields or (fields[0] in b"ZX" and int(fields[17]) <= 1):
        return None
    return Process(pid, int(fields[1]), int(fields[2]), fields[19], ignored=int(fields[30]))


def _ps(*arguments: str) -> bytes:
    try:  # in its own session, which Ctrl-C does not reach
        return subprocess.run(
            ["/bin/ps", *arguments],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            start_new_session=True,
            check=False,
        ).stdout
    except OSError:
        return b""


def _run_ps() -> list[Process]:
    rows = (line.split(maxsplit=4) for line in _ps("-A", *_COLUMNS).splitlines())
    return [
        Process(int(row[0]), int(row[1]), int(row[2]), row[4].strip())
        for row in rows
        if len(row) == 5 and not row[3].startswith(b"Z")
    ]
