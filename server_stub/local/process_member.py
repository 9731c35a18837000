"""A member in its own process."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys
import weakref
from collections.abc import Mapping
from pathlib import Path
from typing import Final, Self, Unpack

from .base_member import STOP_SECONDS, AnyMember, Place
from .errors import LocalMemberError
from .guard import Guard
from .output import Output

_START_ATTEMPTS: Final = 3
_PORT_TAKEN: Final = "address already in use"


class LocalMember(AnyMember):
    """One member in its own process: the bundled server, or the etcd program ``binary``.

    It inherits the environment without ``ETCD_*`` variables, plus those in ``environment``. With
    ``own_group`` it is in a process group of its own, so that it does not get a terminal's Ctrl-C.
    See :class:`AnyMember` for the other arguments.
    """

    def __init__(
        self,
        *flags: str,
        binary: Path | str | None = None,
        environment: Mapping[str, str] | None = None,
        own_group: bool = False,
        **place: Unpack[Place],
    ) -> None:
        super().__init__(*flags, **place)
        self._own_group = own_group
        self._command = [str(binary)] if binary is not None else _server_command()
        self._environment = dict(environment or {})
        self._process: subprocess.Popen[str] | None = None
        self._output: Output | None = None
        self._is_paused = False

    @property
    def pid(self) -> int:
        """The id of the current or last process."""
        return self._started().pid

    @property
    def is_alive(self) -> bool:
        """Whether the process is running; also True while it is paused."""
        return self._process is not None and self._process.poll() is None

    @property
    def exit_code(self) -> int | None:
        """The exit code of the last process: negative for a signal, None while it is running."""
        return self._started().poll()

    @property
    def output(self) -> str:
        """The last lines that the process wrote to stdout and stderr."""
        return self._output.text if self._output is not None else ""

    def start(self) -> Self:
        """Start it, and wait until it serves clients. Raises ``LocalMemberError``.

        If another process has taken one of its ports, a new member tries others.
        """
        is_new = not (self.data_dir / "data").exists() and self._cluster is None
        may_change = is_new and self._reserved is not None and self._advertised_peer_url is None
        for _ in range(_START_ATTEMPTS - 1):
            try:
                return super().start()
            except LocalMemberError:
                if not may_change or _PORT_TAKEN not in self.output.lower():
                    raise
            shutil.rmtree(self.data_dir / "data", ignore_errors=True)
            self._change_ports()
        return super().start()

    def launch(self) -> None:
        """Start the process without waiting; see ``wait_until_ready``."""
        if self.is_alive:
            raise LocalMemberError(f"member {self.name} is already running")
        inherited = {key: value for key, value in os.environ.items() if not _is_flag(key)}
        self._process = subprocess.Popen(
            [*self._command, *self.command_line()],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            env={**inherited, **self._environment},
            process_group=0 if self._own_group else None,
        )
        assert self._process.stdout is not None
        self._output = Output(self._process.stdout)
        is_own = self._remove_directory is not None
        guard = Guard(self._process.pid, self.data_dir, is_own_directory=is_own)
        self._end_if_forgotten = weakref.finalize(self, _end, self._process, guard)
        self._is_paused = False

    def is_ready_in(self, timeout_seconds: float) -> bool:
        """Wait until it serves clients; return False if it has ended or the time is over."""
        assert self._output is not None
        return self._output.is_ready_in(timeout_seconds)

    def given_up(self, reason: str) -> LocalMemberError:
        """Kill it, and return the error to raise: with ``reason``, or why it ended before."""
        assert self._output is not None
        if self._output.ended.is_set() or not self.is_alive:
            reason = f"ended with exit code {self._started().wait()}"
        self.kill()
        return LocalMemberError(f"member {self.name} {reason}; its output:\n{self.output}")

    def kill(self) -> None:
        """Kill it by SIGKILL. Does nothing if it is not running."""
        if self._process is not None:
            self._process.kill()
            self._reap()

    def stop(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Stop it gracefully by SIGTERM; return the exit code.

        If it takes longer than ``timeout_seconds``, kills it and raises ``LocalMemberError``.
        """
        process = self._started()
        self.resume()
        process.terminate()
        try:
            return self.wait(timeout_seconds)
        except LocalMemberError:
            self.kill()
            raise

    def signal(self, number: signal.Signals) -> None:
        """Send a signal to the process."""
        self._started().send_signal(number)

    def pause(self) -> None:
        """Pause it by SIGSTOP: it keeps its ports and connections, and does nothing.

        Returns when all its threads have stopped (except on older versions of macOS).
        """
        self.signal(signal.SIGSTOP)
        self._is_paused = True
        if hasattr(os, "waitid"):
            os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def resume(self) -> None:
        """Continue after ``pause``."""
        if self._is_paused and self.is_alive:
            self.signal(signal.SIGCONT)
        self._is_paused = False

    def wait(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Wait until it ends; return the exit code.

        Raises ``LocalMemberError`` if it takes longer than ``timeout_seconds``.
        """
        try:
            code = self._started().wait(timeout_seconds)
        except subprocess.TimeoutExpired:
            raise LocalMemberError(
                f"member {self.name} did not end in {timeout_seconds} s; its output:\n{self.output}"
            ) from None
        self._reap()
        return code

    def _started(self) -> subprocess.Popen[str]:
        if self._process is None:
            raise LocalMemberError(f"member {self.name} was never started")
        return self._process

    def _reap(self) -> None:
        self._started().wait()
        assert self._output is not None
        self._output.join()
        self._end_if_forgotten()


def _end(process: subprocess.Popen[str], guard: Guard) -> None:
    """Kill the process of a member that was never closed, at the latest when Python exits."""
    process.kill()
    process.wait()
    guard.release()


def _server_command() -> list[str]:
    if getattr(sys, "frozen", False):  # sys.executable is the program itself
        told = "give binary=, or use LocalCluster(size=1), whose members need no process"
        raise LocalMemberError(f"a frozen program has no Python to start a member with: {told}")
    return [sys.executable, "-m", __name__.partition(".local.")[0]]


def _is_flag(variable: str) -> bool:
    return variable.startswith("ETCD_")
