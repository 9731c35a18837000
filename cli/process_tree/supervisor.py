"""The process between ``pinwheel`` and its command on Linux.

As a child subreaper, it adopts the command's orphans, so its descendants are exactly the command's
processes. It exits when none is left, and stops them if ``pinwheel`` is killed.

It reports to ``pinwheel`` with one number per line: the command's process ID or a negated errno,
and later the command's return code.
"""

import os
import signal
import sys
import time
from contextlib import suppress

assert sys.platform == "linux"

from .descendants import Descendants, has_exited  # noqa: E402

RELAYED_SIGNALS = frozenset({signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM})
"""The signals that ``pinwheel`` handles. The supervisor starts with them blocked."""

_PR_SET_PDEATHSIG = 1
_PR_SET_CHILD_SUBREAPER = 36
_POLL_SECONDS = 0.02


def main(
    channel: int,
    parent: int,
    command: list[bytes],
    environment: dict[bytes, bytes],
    mask: list[int],
    grace_seconds: float,
) -> None:
    """Run a command, and return when all of its processes have exited.

    Args:
        channel: The descriptor for reports.
        parent: The process ID of ``pinwheel``.
        command: The program and its arguments.
        environment: The command's environment.
        mask: The signals that are blocked in the command.
        grace_seconds: The time from SIGTERM to SIGKILL if ``pinwheel`` is killed.
    """
    os.set_inheritable(channel, False)
    signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGCHLD})
    _prctl(_PR_SET_CHILD_SUBREAPER, 1)
    _prctl(_PR_SET_PDEATHSIG, signal.SIGCHLD)
    if os.getppid() != parent:
        return
    try:
        pid = _spawn(command, environment, mask)
    except OSError as error:
        _report(channel, -(error.errno or 0))
        return
    # The command stays in pinwheel's process group. Leaving it lets us survive a SIGKILL for the
    # group. We also leave the session, or the kernel would never consider the group orphaned.
    os.setsid()
    _report(channel, pid)
    tree = Descendants(os.getpid(), with_root=False)
    while os.getppid() == parent:
        if not _reap(channel, pid):
            return
        received = signal.sigwaitinfo({signal.SIGCHLD, *RELAYED_SIGNALS})
        sender = received.si_pid  # 0 for the terminal, which also signals pinwheel
        is_relayed = received.si_signo in RELAYED_SIGNALS and sender and os.getppid() == parent
        # A script's `kill $PPID` is meant for pinwheel. /bin/kill has exited by now.
        if is_relayed and (any(each.pid == sender for each in tree.find()) or has_exited(sender)):
            os.kill(parent, received.si_signo)
    deadline = time.monotonic() + grace_seconds
    for each in tree.find():
        each.terminate()
    while _reap(channel, pid):
        if time.monotonic() >= deadline:
            tree.kill()
        time.sleep(_POLL_SECONDS)


def _prctl(option: int, value: int) -> None:
    """Set an attribute of this process, if this Python can. A static build has no ctypes."""
    with suppress(ImportError, OSError, AttributeError):
        import ctypes

        ctypes.CDLL(None).prctl(option, *map(ctypes.c_ulong, (value, 0, 0, 0)))


def _spawn(command: list[bytes], environment: dict[bytes, bytes], mask: list[int]) -> int:
    """Start a command in the state that ``subprocess.Popen`` in ``pinwheel`` would give it."""
    on_child_exit = signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # SIG_IGN discards exit codes
    reader, writer = os.pipe()
    missed = signal.sigpending() & RELAYED_SIGNALS  # such as Ctrl-C during our startup
    pid = os.fork()  # this process has no threads
    if pid == 0:
        try:
            signal.signal(signal.SIGCHLD, on_child_exit)
            for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them
                signal.signal(number, signal.SIG_DFL)
            if signal.getsignal(signal.SIGINT) is signal.default_int_handler:
                signal.signal(signal.SIGINT, signal.SIG_DFL)
            for each in missed:
                signal.raise_signal(each)
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)
            os.execvpe(command[0], command, environment)
        except OSError as error:
            os.write(writer, b"%d" % (error.errno or 0))
        finally:
            os._exit(127)
    os.close(writer)
    failure = os.read(reader, 16)
    os.close(reader)
    if failure:
        os.waitpid(pid, 0)
        raise OSError(int(failure), "exec failed")
    return pid


def _reap(channel: int, command: int) -> bool:
    """Collect the children that have exited, and return whether any remain."""
    while True:
        try:
            pid, status = os.waitpid(-1, os.WNOHANG)
        except ChildProcessError:
            return False
        if pid == 0:
            return True
        if pid == command:
            _report(channel, os.waitstatus_to_exitcode(status))


def _report(channel: int, number: int) -> None:
    with suppress(OSError):  # pinwheel has been killed
        os.write(channel, b"%d\n" % number)
