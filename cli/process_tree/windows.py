"""Process trees on Windows, which are job objects."""

import ctypes
import subprocess
import sys
from collections.abc import Collection, Mapping, Sequence
from ctypes import wintypes
from dataclasses import dataclass
from typing import Final

assert sys.platform == "win32"

# From winbase.h and winnt.h
_CREATE_SUSPENDED: Final = 0x4
_PROCESS_ALL_ACCESS: Final = 0x1FFFFF
_BASIC_PROCESS_ID_LIST: Final = 3
_EXTENDED_LIMIT_INFORMATION: Final = 9
_KILL_ON_JOB_CLOSE: Final = 0x2000

_MAX_LISTED_PROCESSES: Final = 4096
_EXIT_CODE: Final = 1
"""The exit code that ``Popen.terminate`` also uses."""

_kernel32: Final = ctypes.WinDLL("kernel32", use_last_error=True)
_kernel32.CreateJobObjectW.restype = _kernel32.OpenProcess.restype = wintypes.HANDLE


class _Limits(ctypes.Structure):
    """JOBOBJECT_EXTENDED_LIMIT_INFORMATION."""

    _fields_ = (
        ("time_limits", ctypes.c_int64 * 2),
        ("flags", wintypes.DWORD),
        ("working_set_sizes", ctypes.c_size_t * 2),
        ("process_limit", wintypes.DWORD),
        ("affinity", ctypes.c_size_t),
        ("classes", wintypes.DWORD * 2),
        ("io_counters", ctypes.c_uint64 * 6),
        ("memory", ctypes.c_size_t * 4),
    )


class _ProcessIds(ctypes.Structure):
    """JOBOBJECT_BASIC_PROCESS_ID_LIST."""

    _fields_ = (
        ("assigned", wintypes.DWORD),
        ("listed", wintypes.DWORD),
        ("ids", ctypes.c_size_t * _MAX_LISTED_PROCESSES),
    )


@dataclass(frozen=True)
class _Process:
    pid: int
    parent: int = 0

    def ignores(self, number: int) -> bool:
        return False

    def is_shell(self) -> bool:
        return False

    def receives_ctrl_c(self) -> bool:
        return False  # unknown, but cmd.exe itself waits for the program that it runs


class JobTree:
    """A command in a job object, which Windows kills if this process dies."""

    def __init__(
        self, command: Sequence[str], environment: Mapping[str, str], stdin: int | None
    ) -> None:
        # Suspended, so that it starts no process before it is in the job
        self._child = subprocess.Popen(
            command, env=environment, stdin=stdin, creationflags=_CREATE_SUSPENDED
        )
        self.pid = self._child.pid
        self._job = wintypes.HANDLE(_kernel32.CreateJobObjectW(None, None))
        # Breakaway is not allowed, or the children of a virtual environment's Python would escape.
        self._set_limits(_KILL_ON_JOB_CLOSE)
        process = wintypes.HANDLE(_kernel32.OpenProcess(_PROCESS_ALL_ACCESS, False, self.pid))
        # If a sandbox forbids this, the job stays empty and only the command itself is stopped.
        _kernel32.AssignProcessToJobObject(self._job, process)
        status = ctypes.WinDLL("ntdll").NtResumeProcess(process)
        _kernel32.CloseHandle(process)
        if status < 0:
            self.kill()
            self.detach()
            raise OSError(f"cannot resume {command[0]}: status {status % 2**32:#x}")

    def wait(self) -> int:
        return self._child.wait()

    def members(self) -> list[_Process]:
        found = _ProcessIds()
        _kernel32.QueryInformationJobObject(
            self._job, _BASIC_PROCESS_ID_LIST, ctypes.byref(found), ctypes.sizeof(found), None
        )
        return [_Process(pid) for pid in found.ids[: found.listed]]

    def is_gone(self) -> bool:
        return self._child.poll() is not None and not self.members()

    def terminate(self, members: Collection[_Process]) -> None:
        self.kill()  # Windows has no SIGTERM, so there is no cleanup to spare the others for

    def terminate_command(self) -> None:
        self._child.terminate()

    def kill(self) -> None:
        if not (self.members() and _kernel32.TerminateJobObject(self._job, _EXIT_CODE)):
            self._child.kill()

    def detach(self) -> None:
        self._set_limits(0)
        _kernel32.CloseHandle(self._job)

    def _set_limits(self, flags: int) -> None:
        limits = _Limits(flags=flags)
        _kernel32.SetInformationJobObject(
            self._job, _EXTENDED_LIMIT_INFORMATION, ctypes.byref(limits), ctypes.sizeof(limits)
        )


def start_tree(
    command: Sequence[str], environment: Mapping[str, str], stdin: int | None, grace_seconds: float
) -> JobTree:
    """Start a command. If we are killed, Windows kills its tree without a grace period."""
    return JobTree(command, environment, stdin)
