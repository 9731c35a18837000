"""The server's differences between Linux, macOS and Windows.

No other server module tests the platform. psutil and filelock are imported on use, because a
``LocalMember`` that runs a real etcd on Linux or macOS does not need the ``server`` extra.
"""

# basedpyright checks all platforms at once, and does not match a conditional import to its uses.
# pyright: reportPossiblyUnboundVariable=false

import asyncio
import errno
import os
import selectors
import signal
import socket
import subprocess
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any, BinaryIO, Final, Literal

lazy import filelock
lazy import psutil

if sys.platform == "win32":
    import ctypes
    import msvcrt
    from ctypes.wintypes import HANDLE

    _kernel32 = ctypes.WinDLL("kernel32", use_last_error=True)
    _kernel32.CreateEventW.restype = _kernel32.OpenEventW.restype = HANDLE
    _winsock = ctypes.WinDLL("ws2_32", use_last_error=True)
else:
    import fcntl
    import resource

O_BINARY: Final[int] = getattr(os, "O_BINARY", 0)
MAP_EXTENDS_FILE: Final = sys.platform == "win32"
"""True if LMDB makes its file as long as its memory map."""
CAN_RESERVE_PORTS: Final = sys.platform == "linux"
"""True if a server can listen on a port that a non-listening socket is bound to."""
CAN_REUSE_ADDRESS: Final = sys.platform != "win32"
"""True if SO_REUSEADDR is safe. On Windows, it binds a port even if a server listens on it."""

_OPEN_FILES: Final = 10_240  # the highest soft limit that every macOS accepts
_NETSTAT: Final = Path("/proc/self/net/netstat")
_SELECT_SOCKETS: Final = 512
_POLL_SECONDS: Final = 0.05
_STOP_EVENT: Final = "etcd-pinwheel-stop-{pid}"
"""The named event that stands in for SIGTERM on Windows. Unlike Ctrl-Break, it needs no console."""
_EVENT_MODIFY_STATE: Final = 2

# Files

if sys.platform == "win32":

    def pread(descriptor: int, size: int, offset: int, /) -> bytes:
        """Read at an offset and keep the file position. Not thread-safe."""
        before = os.lseek(descriptor, 0, os.SEEK_CUR)
        os.lseek(descriptor, offset, os.SEEK_SET)
        try:
            return os.read(descriptor, size)
        finally:
            os.lseek(descriptor, before, os.SEEK_SET)

    def pwrite(descriptor: int, data: memoryview, offset: int, /) -> int:
        """Write at an offset. Not thread-safe."""
        os.lseek(descriptor, offset, os.SEEK_SET)
        return os.write(descriptor, data)

else:
    pread, pwrite = os.pread, os.pwrite


def allocate(descriptor: int, offset: int, size: int) -> None:
    """Extend a file with zeros to ``offset + size``. Except on macOS, this reserves the space."""
    if sys.platform == "win32":  # ftruncate would write every zero
        os.lseek(descriptor, offset + size, os.SEEK_SET)
        if not _kernel32.SetEndOfFile(HANDLE(msvcrt.get_osfhandle(descriptor))):
            raise ctypes.WinError(ctypes.get_last_error())
    elif hasattr(os, "posix_fallocate"):
        os.posix_fallocate(descriptor, offset, size)
    else:
        os.ftruncate(descriptor, offset + size)


def skip_hole(descriptor: int, offset: int) -> int:
    """Return the next offset that may have data, according to the file system."""
    if (seek_data := getattr(os, "SEEK_DATA", None)) is None:
        return offset
    before = os.lseek(descriptor, 0, os.SEEK_CUR)
    try:
        return os.lseek(descriptor, offset, seek_data)
    except OSError as error:
        return os.fstat(descriptor).st_size if error.errno == errno.ENXIO else offset
    finally:
        os.lseek(descriptor, before, os.SEEK_SET)


def open_and_delete(path: Path) -> BinaryIO:
    """Open a file for reading, and have it deleted by the time it is closed."""
    descriptor = os.open(path, os.O_RDONLY | O_BINARY | getattr(os, "O_TEMPORARY", 0))
    file = os.fdopen(descriptor, "rb")
    if sys.platform != "win32":
        path.unlink()
    return file


def lock_directory(directory: Path, *, remove_if_empty: bool = False) -> ExitStack:
    """Lock a directory until the result is closed or the process ends.

    Raises:
        BlockingIOError: The directory is already locked.
        OSError: The directory cannot be opened or locked.
    """

    def remove() -> None:
        if remove_if_empty:
            with suppress(OSError):
                directory.rmdir()

    with ExitStack() as held:
        if sys.platform == "win32":
            lock = filelock.FileLock(directory / ".lock", timeout=0, thread_local=False)
            held.callback(remove)  # after the lock file is gone
            try:
                held.enter_context(lock)
            except filelock.Timeout as error:
                raise BlockingIOError(errno.EAGAIN, str(error)) from error
        else:  # every release locks the directory itself, so a lock file would not exclude them
            descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
            held.callback(os.close, descriptor)
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            held.callback(remove)
        return held.pop_all()


# Limits and usage


def soft_limit(name: Literal["RLIMIT_NOFILE", "RLIMIT_AS"]) -> int:
    """Return a resource limit of this process, or -1 if there is none."""
    if sys.platform != "win32":
        soft, _ = resource.getrlimit(getattr(resource, name))
        if soft != resource.RLIM_INFINITY:
            return soft
    return -1


def raise_open_file_limit() -> None:
    """Raise a low soft limit, such as macOS's 256, as far as the hard limit allows."""
    if sys.platform != "win32" and 0 <= soft_limit("RLIMIT_NOFILE") < _OPEN_FILES:
        _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        soft = _OPEN_FILES if hard == resource.RLIM_INFINITY else min(hard, _OPEN_FILES)
        with suppress(OSError, ValueError):  # a sandbox may forbid it
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))


def open_file_count() -> int:
    """Count this process's file descriptors. Return 0 if the system does not list them."""
    try:
        return len(os.listdir("/proc/self/fd" if sys.platform == "linux" else "/dev/fd"))
    except OSError:
        return 0


def network_bytes() -> tuple[int, ...]:
    """Return the bytes received and sent in this network namespace, or () if unavailable."""
    try:
        lines = _NETSTAT.read_text("ascii").splitlines()
        names, numbers = (line.split() for line in lines if line.startswith("IpExt:"))
        found = dict(zip(names, numbers, strict=True))
        return int(found["InOctets"]), int(found["OutOctets"])
    except OSError, ValueError, KeyError:  # not Linux, or a sandbox that omits these counters
        return ()


# Sockets

if sys.platform == "win32":

    class _LargeSelector(selectors.SelectSelector):
        """A selector for any number of sockets. The limit of 512 is Python's, not Winsock's."""

        def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
            if len(self.get_map()) <= _SELECT_SOCKETS:
                return super().select(timeout)
            keys = list(self.get_map().values())
            # A failed connect appears only in the third set.
            events = (selectors.EVENT_READ, selectors.EVENT_WRITE, selectors.EVENT_WRITE)
            wanted = ([key.fd for key in keys if key.events & event] for event in events)
            fd_sets = [(ctypes.c_size_t * (len(fds) + 1))(len(fds), *fds) for fds in wanted]
            timeval = None
            if timeout is not None:
                timeval = (ctypes.c_long * 2)(*divmod(round(max(timeout, 0) * 10**6), 10**6))
            if _winsock.select(0, *fd_sets, timeval) < 0:
                raise ctypes.WinError(ctypes.get_last_error())
            return [
                (self.get_key(descriptor), event)
                for event, fd_set in zip(events, fd_sets, strict=True)
                for descriptor in fd_set[1 : fd_set[0] + 1]
            ]


def new_event_loop() -> asyncio.AbstractEventLoop:
    """Create an event loop with ``add_reader``, which the default loop on Windows lacks."""
    if sys.platform == "win32":
        return asyncio.SelectorEventLoop(_LargeSelector())
    return asyncio.new_event_loop()


def tune_tcp(connected: socket.socket | None, options: Iterable[tuple[str, int]]) -> None:
    """Set TCP_NODELAY, SO_KEEPALIVE and those TCP ``options`` that the system supports."""
    if connected is None or connected.family not in (socket.AF_INET, socket.AF_INET6):
        return
    with suppress(OSError):  # macOS rejects every option after a reset
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
    for name, value in (("TCP_NODELAY", 1), *options):
        if sys.platform == "darwin" and name == "TCP_KEEPIDLE":
            name = "TCP_KEEPALIVE"
        with suppress(AttributeError, OSError):
            connected.setsockopt(socket.IPPROTO_TCP, getattr(socket, name), value)


def socket_error_text(error: OSError) -> str:
    """Describe a socket error without the address that Python appends."""
    if not error.errno:
        return str(error)
    if sys.platform == "win32":  # strerror does not know Winsock's numbers
        is_taken = error.errno == errno.WSAEADDRINUSE
        return "Address already in use" if is_taken else ctypes.FormatError(error.errno)
    return os.strerror(error.errno)


def owner_of_port(port: int, pids: Iterable[int]) -> int | None:
    """Return the process in ``pids`` that has a connection from ``port``, or None. Linux only.

    psutil could find it on other systems, but may block an event loop for too long.
    """
    if sys.platform == "linux":
        with suppress(OSError):
            rows = map(str.split, Path("/proc/net/tcp").read_text("ascii").splitlines())
            wanted = {f"socket:[{row[9]}]" for row in rows if row[1].endswith(f":{port:04X}")}
            return next((pid for pid in pids if wanted.intersection(_open_files(pid))), None)
    return None


def _open_files(pid: int) -> Iterator[str]:
    with suppress(OSError):
        for link in Path(f"/proc/{pid}/fd").iterdir():
            with suppress(OSError):  # closed in the meantime
                yield os.readlink(link)


# Processes


def on_stop_signal(handle: Callable[[signal.Signals], None]) -> None:
    """Call ``handle`` on the running loop for each Ctrl-C, Ctrl-Break or :func:`terminate`."""
    loop = asyncio.get_running_loop()
    if sys.platform == "win32":
        event = _kernel32.CreateEventW(None, False, False, _STOP_EVENT.format(pid=os.getpid()))
        received: list[int] = []

        def poll() -> None:  # neither a signal nor an event interrupts select()
            loop.call_later(_POLL_SECONDS, poll)
            if _kernel32.WaitForSingleObject(HANDLE(event), 0) == 0:
                handle(signal.SIGTERM)
            while received:
                handle(signal.Signals(received.pop(0)))

        for each in (signal.SIGINT, signal.SIGBREAK):
            signal.signal(each, lambda number, _: received.append(number))
        poll()
    else:
        for each in (signal.SIGTERM, signal.SIGINT):
            loop.add_signal_handler(each, handle, each)


def spawn_options(*, own_group: bool) -> Mapping[str, Any]:
    """Return the ``Popen`` arguments for a process that the functions below will control.

    Raises:
        ModuleNotFoundError: Those functions need psutil, which is not installed.
    """
    if sys.platform == "win32":
        _ = psutil.Process  # fail before there is a process that cannot be controlled
        return {"creationflags": subprocess.CREATE_NEW_PROCESS_GROUP}  # Ctrl-Break targets a group
    return {"process_group": 0 if own_group else None}


def terminate(process: subprocess.Popen[str]) -> None:
    """Ask a process to shut down. On Windows, kill it if the request cannot be delivered."""
    if sys.platform != "win32":
        process.terminate()
    elif process.poll() is None:
        for each in _tree(process.pid):
            name = _STOP_EVENT.format(pid=each.pid)
            if event := _kernel32.OpenEventW(_EVENT_MODIFY_STATE, False, name):
                _kernel32.SetEvent(HANDLE(event))
                _kernel32.CloseHandle(HANDLE(event))
                return
        if not _kernel32.GenerateConsoleCtrlEvent(signal.CTRL_BREAK_EVENT, process.pid):
            kill(process)


def kill(process: subprocess.Popen[str]) -> None:
    """Kill a process, and wait until it has released its files and ports."""
    children = _tree(process.pid)[1:] if sys.platform == "win32" and process.poll() is None else []
    process.kill()
    for child in children:
        with _unless_gone():
            child.kill()
        with _unless_gone():
            child.wait()
    process.wait()


def suspend(process: subprocess.Popen[str]) -> None:
    """Freeze a process. On Windows, each call needs its own :func:`resume`."""
    if sys.platform != "win32":
        process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
    else:
        for each in _tree(process.pid):
            with _unless_gone():
                each.suspend()


def resume(process: subprocess.Popen[str]) -> None:
    """Undo :func:`suspend`."""
    if sys.platform != "win32":
        process.send_signal(signal.SIGCONT)
    else:
        for each in _tree(process.pid):
            with _unless_gone():
                each.resume()


def _tree(pid: int) -> Sequence[psutil.Process]:
    """List a process and its descendants. On Windows, a venv's python.exe is only a launcher."""
    with _unless_gone():
        root = psutil.Process(pid)
        return [root, *root.children(recursive=True)]
    return []


def _unless_gone() -> suppress:
    """Ignore a process that has exited. Windows denies access to one that is exiting."""
    return suppress(psutil.NoSuchProcess, psutil.AccessDenied)


_SHELL_WATCHDOG: Final = """
read -r _ && exit
{ cat "/proc/$1/cmdline" || ps -ww -o args= -p "$1"; } | grep -qaF -- "$2" && kill -9 "$1"
[ -z "$3" ] || rm -rf -- "$3"
"""
_PYTHON_WATCHDOG: Final = """
import sys
if not sys.stdin.readline():
    import contextlib, psutil, shutil
    with contextlib.suppress(psutil.Error):
        root = psutil.Process(int(sys.argv[1]))
        if any(sys.argv[2] in word for word in root.cmdline()):
            tree = [root, *root.children(recursive=True)]
            for each in tree:
                with contextlib.suppress(psutil.Error):
                    each.kill()
            psutil.wait_procs(tree)
    if sys.argv[3]:
        shutil.rmtree(sys.argv[3], ignore_errors=True)
"""


def start_watchdog(pid: int, argument: str, directory: Path | None) -> subprocess.Popen[bytes]:
    """Start a process that kills ``pid`` and deletes ``directory`` if its stdin ends empty.

    The PID may have been reused by then, so its command line must contain ``argument``. The
    watchdog survives signals to this process's group or console. Raises ``OSError``.
    """
    if sys.platform == "win32":
        if getattr(sys, "frozen", False):
            raise OSError("a frozen application has no interpreter to run a watchdog")
        command, flags = [sys.executable, "-Pc", _PYTHON_WATCHDOG], subprocess.CREATE_NO_WINDOW
    else:
        command, flags = ["/bin/sh", "-c", _SHELL_WATCHDOG, "sh"], 0
    return subprocess.Popen(
        [*command, str(pid), argument, str(directory or "")],
        stdin=subprocess.PIPE,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        start_new_session=True,
        creationflags=flags,
    )
