"""The differences between operating systems, for the client and the tools that are built on it.

Every client imports this module, so slow imports are lazy.
"""

import errno
import io
import mmap
import os
import select
import signal
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from typing import Final
lazy from pathlib import Path
lazy from shlex import shlex
lazy from shutil import which
lazy from subprocess import Popen, TimeoutExpired

_WINDOWS: Final = sys.platform == "win32"

is_gil_enabled: Final[Callable[[], bool]] = sys._is_gil_enabled

# Signals

MAX_WAIT_SECONDS: Final = 0.2 if _WINDOWS else 86_400.0
"""The longest single wait for a lock or a queue. On Windows, Ctrl-C does not interrupt one."""


def signal_action_saver() -> Callable[[int], Callable[[], object] | None]:
    """Return a function that saves the kernel's action for a signal, and returns what restores it.

    ``signal.signal`` resets the action. That undoes ``signal.siginterrupt``, which gunicorn and
    asyncio use, and removes native handlers such as faulthandler's.
    """
    if _WINDOWS:
        return lambda _: None
    try:
        import ctypes

        sigaction = ctypes.PyDLL(None).sigaction
    except ImportError, OSError, AttributeError:  # such as a static build of Python
        return lambda _: None
    new_action = ctypes.c_uint64 * 32  # larger than the struct on any system

    def save(number: int) -> Callable[[], object] | None:
        action = new_action()
        return None if sigaction(number, None, action) else partial(sigaction, number, action, None)

    return save


def exit_by_sigint() -> None:
    """Exit by the signal itself, which stops a shell loop. On Windows, return instead."""
    if not _WINDOWS:
        signal.signal(signal.SIGINT, signal.SIG_DFL)
        signal.raise_signal(signal.SIGINT)


@contextmanager
def periodic_wakeups(seconds: float) -> Iterator[None]:
    """Interrupt blocking system calls with SIGALRM at this interval, except on Windows."""
    if sys.platform == "win32":
        yield
    else:
        signal.signal(signal.SIGALRM, lambda *_: None)
        signal.setitimer(signal.ITIMER_REAL, seconds, seconds)
        try:
            yield
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0)


# Sockets

HAS_DEV_FD: Final = not _WINDOWS
"""True if ``/dev/fd`` lists the descriptors of this process."""

# Windows has no poll, and never selects the transport that uses these
POLLIN: Final[int] = getattr(select, "POLLIN", 1)
POLLOUT: Final[int] = getattr(select, "POLLOUT", 4)


# Files

OPEN_FILES_ARE_LOCKED: Final = _WINDOWS
"""True if renaming or removing a file raises PermissionError while any process has it open."""


def lock_file(descriptor: int) -> None:
    """Lock a file until it is closed. Raises BlockingIOError if it is already locked."""
    if sys.platform != "win32":
        import fcntl

        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)


def state_directory() -> Path:
    """Return the directory in which applications keep this user's state."""
    if _WINDOWS:
        return Path(os.environ.get("LOCALAPPDATA") or Path.home())
    return Path(os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state")


# Child processes

_STATUS_CONTROL_C_EXIT: Final = 0xC000013A
_MADV_WIPEONFORK: Final = 18
"""From madvise(2), available since Linux 4.14. Python has no constant for it."""


def page_wiped_on_fork() -> mmap.mmap | None:
    """Return a memory page that Linux zeroes in each forked child, or None if unsupported."""
    if sys.platform == "linux":
        with suppress(AttributeError, OSError, ValueError):
            page = mmap.mmap(-1, mmap.PAGESIZE, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS)
            page.madvise(_MADV_WIPEONFORK)
            return page
    return None


def resolve_command(command: Sequence[str]) -> Sequence[str]:
    """Find a command's program as a shell does.

    By itself, Windows misses scripts such as ``npm.cmd``, and prefers this Python to the PATH.
    """
    if not _WINDOWS:
        return command
    return [which(command[0]) or command[0], *command[1:]]


def wait_for_exit(process: Popen[bytes]) -> int:
    """Wait interruptibly for a process, and return its return code."""
    while True:
        with suppress(TimeoutExpired):  # elsewhere, a timeout would make Python poll
            return process.wait(MAX_WAIT_SECONDS if _WINDOWS else None)


def exit_code_of(return_code: int) -> int:
    """Convert a child's return code into an argument for ``sys.exit``: 128 + N for signal N."""
    if return_code == _STATUS_CONTROL_C_EXIT:
        return 128 + signal.SIGINT
    if return_code >= 2**31:  # a Windows status, which sys.exit accepts only as a signed number
        return return_code - 2**32
    return return_code if return_code >= 0 else 128 - return_code


def variable_text(data: bytes) -> str:
    """Return the string that puts these bytes into an environment variable."""
    return data.decode(sys.getfilesystemencoding(), "surrogateescape")


def max_variable_bytes() -> int | None:
    """Return the limit for one environment variable, or None if only the total is limited."""
    if sys.platform == "linux":
        return 32 * os.sysconf("SC_PAGE_SIZE")  # MAX_ARG_STRLEN in execve(2)
    return 32_767 if _WINDOWS else None


def max_command_bytes() -> int:
    """Return the limit for a command's arguments. Except on Windows, its environment counts too."""
    if sys.platform != "win32":
        return os.sysconf("SC_ARG_MAX")
    return 32_767


# Terminals and shells

END_OF_INPUT_KEYS: Final = "Ctrl-Z and Enter" if _WINDOWS else "Ctrl-D"
ALWAYS_HAS_DESKTOP: Final = sys.platform in ("win32", "darwin")
SHELL_EXPORT: Final = '$env:{name} = "{value}"' if _WINDOWS else "export {name}={value}"
"""The command that sets an environment variable, in PowerShell or a POSIX shell."""
SHELL_VARIABLE: Final = "$env:{name}" if _WINDOWS else "${name}"

_ENABLE_VIRTUAL_TERMINAL_PROCESSING: Final = 4


def prepare_standard_streams() -> None:
    """Make the standard streams of a Windows program behave as they do elsewhere.

    Redirected output is UTF-8, the console interprets escape sequences, and NUL is not a terminal.
    """
    for stream in (sys.stdin, sys.stdout, sys.stderr) if _WINDOWS else ():
        if isinstance(stream, io.TextIOWrapper):
            raw = getattr(stream.buffer, "raw", stream.buffer)
            if isinstance(raw, io.FileIO):  # a console has its own class
                vars(raw)["isatty"] = lambda: False
                if stream.writable() and not os.environ.get("PYTHONIOENCODING"):
                    stream.reconfigure(encoding="utf-8", errors="backslashreplace")
            elif stream.writable() and stream.isatty():
                _enable_escape_sequences(stream.fileno())


def _enable_escape_sequences(descriptor: int) -> None:
    if sys.platform == "win32":
        import msvcrt
        from ctypes import byref, windll, wintypes

        handle, mode = wintypes.HANDLE(msvcrt.get_osfhandle(descriptor)), wintypes.DWORD()
        if windll.kernel32.GetConsoleMode(handle, byref(mode)):
            windll.kernel32.SetConsoleMode(handle, mode.value | _ENABLE_VIRTUAL_TERMINAL_PROCESSING)


def is_broken_pipe(error: OSError) -> bool:
    """Return whether a write failed because the reader closed the pipe."""
    return isinstance(error, BrokenPipeError) or (_WINDOWS and error.errno == errno.EINVAL)


def has_terminal() -> bool:
    """Return whether getpass would find a terminal. Without one, it echoes the password."""
    if sys.platform != "win32":
        with suppress(OSError):
            os.close(os.open("/dev/tty", os.O_RDWR | os.O_NOCTTY))
            return True
        return False
    return sys.stdin.isatty()


def discard_typed_input() -> None:
    """Discard the keys that were pressed at the terminal and have not been read."""
    if sys.platform == "win32":
        import msvcrt

        while msvcrt.kbhit():
            msvcrt.getwch()
    else:
        import termios

        termios.tcflush(sys.stdin, termios.TCIFLUSH)


def split_command_line(line: str) -> list[str]:
    """Split a line like a POSIX shell, but keep the backslashes of Windows paths."""
    words = shlex(line, posix=True)
    words.whitespace_split, words.commenters = True, ""
    words.escape = "" if _WINDOWS else "\\"
    return list(words)


def enable_line_editing(completions: Callable[[str], Sequence[str]]) -> None:
    """Give ``input`` a history and tab completion, if readline is available."""
    if sys.platform != "win32":
        try:
            import readline
        except ImportError:
            return

        def complete(_: str, number: int) -> str | None:
            found = completions(readline.get_line_buffer())
            return found[number] if number < len(found) else None

        readline.set_completer(complete)
        is_libedit = "libedit" in (readline.__doc__ or "")  # macOS, and the Pythons of uv
        readline.parse_and_bind("bind ^I rl_complete" if is_libedit else "tab: complete")
