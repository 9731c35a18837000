"""A member that runs as a subprocess."""

import os
import re
import shutil
import subprocess
import sys
import weakref
from collections.abc import Mapping
from pathlib import Path
from signal import Signals
from typing import Final, Self, Unpack

from ... import server_stub
from .. import system
from ..extras import how_to_install
from .base_member import STOP_SECONDS, AnyMember, MemberSettings
from .errors import LocalMemberError
from .guard import Guard
from .output import Output

_START_ATTEMPTS: Final = 3
_PORT_TAKEN: Final = re.compile("address already in use|only one usage of each socket", re.I)


class LocalMember(AnyMember):
    """A bundled server or a real etcd that runs as a subprocess.

        with LocalMember("--max-txn-ops=10") as member, Client(member.endpoint) as etcd:
            etcd.put("key", "value")
            member.kill()
            member.restart()

    Args:
        *flags: etcd flags.
        binary: The path of an etcd executable. None runs the bundled server.
        environment: Additional environment variables. The subprocess also inherits this process's
            environment, except for ``ETCD_*`` variables.
        own_group: Put the subprocess in a separate process group, so that it does not receive the
            terminal's Ctrl-C. This is always the case on Windows.
        **settings: The settings described for ``AnyMember``.

    Raises:
        LocalMemberError: ``binary`` is None in a frozen application, which has no interpreter to
            run the bundled server with.
    """

    def __init__(
        self,
        *flags: str,
        binary: Path | str | None = None,
        environment: Mapping[str, str] | None = None,
        own_group: bool = False,
        **settings: Unpack[MemberSettings],
    ) -> None:
        super().__init__(*flags, **settings)
        self._own_group = own_group
        self.command = [str(binary)] if binary is not None else _server_command()
        """The program that the next start runs, without the flags."""
        self._environment = dict(environment or {})
        self._process: subprocess.Popen[str] | None = None
        self._output: Output | None = None
        self._pauses = 0

    @property
    def pid(self) -> int:
        """The ID of the current or most recent process."""
        return self._started().pid

    @property
    def is_alive(self) -> bool:
        """Whether the process is running. A paused process counts as running."""
        return self._process is not None and self._process.poll() is None

    @property
    def exit_code(self) -> int | None:
        """The last process's exit code, negative after a signal, or None while it runs."""
        return self._started().poll()

    @property
    def output(self) -> str:
        """The last lines that the process wrote to stdout and stderr."""
        return self._output.text if self._output is not None else ""

    def start(self) -> Self:
        """Start the member and wait until it serves clients.

        If another process has taken one of its ports, a new standalone member retries with
        different ports.

        Returns:
            The member itself.

        Raises:
            LocalMemberError: The member is already running, exited, or was not ready within 30 s.
        """
        is_new = not (self.data_dir / "data").exists() and self._cluster is None
        can_change_ports = (
            is_new and self._reserved is not None and self._advertised_peer_url is None
        )
        for _ in range(_START_ATTEMPTS - 1):
            try:
                return super().start()
            except LocalMemberError:
                if not can_change_ports or not _PORT_TAKEN.search(self.output):
                    raise
            shutil.rmtree(self.data_dir / "data", ignore_errors=True)
            self._change_ports()
        return super().start()

    def launch(self) -> None:
        """Start the process without waiting. Call ``wait_until_ready`` afterwards.

        Raises:
            LocalMemberError: The member is already running, or a dependency is missing.
            OSError: ``binary`` cannot be executed.
        """
        if self.is_alive:
            raise LocalMemberError(f"member {self.name} is already running")
        try:
            options = system.spawn_options(own_group=self._own_group)
        except ModuleNotFoundError as missing:
            raise LocalMemberError(f"{missing}; {how_to_install(missing)}") from missing
        inherited = {key: value for key, value in os.environ.items() if not _is_etcd_variable(key)}
        self._process = subprocess.Popen(
            [*self.command, *self.command_line()],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            errors="replace",
            env={**inherited, "PYTHONIOENCODING": "utf-8", **self._environment},
            **options,
        )
        assert self._process.stdout is not None
        self._output = Output(self._process.stdout)
        is_own = self._remove_directory is not None
        guard = Guard(self._process.pid, self.data_dir, is_own_directory=is_own)
        self._finalizer = weakref.finalize(self, _terminate, self._process, guard)
        self._pauses = 0

    def is_ready_in(self, timeout_seconds: float) -> bool:
        """Wait until the member serves clients, and leave it running on timeout.

        Args:
            timeout_seconds: The maximum time to wait.

        Returns:
            False if the process exited during startup or the timeout expired.

        Raises:
            LocalMemberError: The member was never started.
        """
        self._started()
        assert self._output is not None
        return self._output.is_ready_in(timeout_seconds)

    def startup_error(self, reason: str) -> LocalMemberError:
        """Kill a member that did not become ready, and build the error for the caller to raise.

        Args:
            reason: The failure to report, unless the process has already exited.

        Returns:
            An error with ``reason`` or the exit code, followed by the process's output.
        """
        assert self._output is not None
        if self._output.ended.is_set() or not self.is_alive:
            reason = f"exited with code {self._started().wait()}"
        self.kill()
        return LocalMemberError(f"member {self.name} {reason}; output:\n{self.output}")

    def kill(self) -> None:
        """Kill the process and wait for it to exit. Does nothing if it is not running."""
        if self._process is not None:
            system.kill(self._process)
            self._reap()

    def stop(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Request a graceful shutdown (SIGTERM on Unix), and kill the process on timeout.

        Args:
            timeout_seconds: The maximum time to wait.

        Returns:
            The exit code.

        Raises:
            LocalMemberError: The member was never started, or did not exit in time.
        """
        process = self._started()
        self.resume()
        system.terminate(process)
        try:
            return self.wait(timeout_seconds)
        except LocalMemberError:
            self.kill()
            raise

    def signal(self, number: Signals) -> None:
        """Send a signal to the process. Windows has few signals, so prefer the other methods.

        Args:
            number: The signal to send.

        Raises:
            LocalMemberError: The member was never started.
        """
        self._started().send_signal(number)

    def pause(self) -> None:
        """Freeze the process (SIGSTOP on Unix), leaving its ports and connections open.

        The call returns once all threads have stopped, except on Windows.

        Raises:
            LocalMemberError: The member was never started.
        """
        system.suspend(self._started())
        self._pauses += 1

    def resume(self) -> None:
        """Resume a paused process."""
        for _ in range(self._pauses):
            system.resume(self._started())
        self._pauses = 0

    def wait(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Wait for the process to exit.

        Args:
            timeout_seconds: The maximum time to wait.

        Returns:
            The exit code.

        Raises:
            LocalMemberError: The member was never started, or did not exit in time.
        """
        try:
            code = self._started().wait(timeout_seconds)
        except subprocess.TimeoutExpired:
            raise LocalMemberError(
                f"member {self.name} did not exit within {timeout_seconds} s;"
                f" output:\n{self.output}"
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
        self._finalizer()


def _terminate(process: subprocess.Popen[str], guard: Guard) -> None:
    """Kill and reap a member process, even if its member object is never closed."""
    system.kill(process)
    guard.release()


def _server_command() -> list[str]:
    if getattr(sys, "frozen", False):  # sys.executable is the application, not an interpreter
        raise LocalMemberError(
            "cannot start the bundled server as a subprocess of a frozen application;"
            " pass binary=, or use LocalCluster(size=1), which runs in this process"
        )
    return [sys.executable, "-m", server_stub.__name__]


def _is_etcd_variable(variable: str) -> bool:
    return variable.startswith("ETCD_")
