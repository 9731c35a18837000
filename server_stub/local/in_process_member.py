"""A member that runs on an event loop in the current process."""

import asyncio
import concurrent.futures
import logging
import threading
from collections.abc import Mapping
from typing import Final, Unpack

from ... import server_stub
from ..extras import how_to_install
from .base_member import STOP_SECONDS, AnyMember, MemberSettings
from .errors import LocalMemberError
from .loop_thread import LoopThread
lazy from ..config import FlagError, Settings, parse
lazy from ..race import completes
lazy from ..server import Server

GRACE_SECONDS: Final = 3.0
"""The time that in-flight requests get to finish after ``stop``, as in a server process."""


_SERVER_LOGGER: Final = server_stub.__name__
# Keep warnings about peers that have not started yet off stderr, unless logging is configured.
logging.getLogger(_SERVER_LOGGER).addHandler(logging.NullHandler())


class InProcessMember(AnyMember):
    """A bundled server in the current process, which starts quickly and is easy to debug.

    ``LocalCluster`` creates these members by default. They use real ports and files. Because they
    share a thread, they cannot be paused, and ``kill`` only simulates SIGKILL.

    Args:
        loop: The event loop thread to run on.
        *flags: etcd flags.
        environment: ``ETCD_*`` variables to configure the member with. It ignores ``os.environ``.
        **settings: The settings described for ``AnyMember``.
    """

    def __init__(
        self,
        loop: LoopThread,
        *flags: str,
        environment: Mapping[str, str] | None = None,
        **settings: Unpack[MemberSettings],
    ) -> None:
        super().__init__(*flags, **settings)
        self._loop = loop
        self._environment = environment or {}
        self._run: _Run | None = None

    @property
    def is_alive(self) -> bool:
        """Whether the member is starting or running."""
        return self._run is not None and not self._run.ended.done()

    @property
    def output(self) -> str:
        """The error that stopped the member, if any. Its logs go to this process's ``logging``."""
        return str(self._run.failure or "") if self._run is not None else ""

    def launch(self) -> None:
        """Start the member without waiting. Call ``wait_until_ready`` afterwards.

        Raises:
            LocalMemberError: The member is already running, or a flag is invalid.
        """
        if self.is_alive:
            raise LocalMemberError(f"member {self.name} is already running")
        try:
            settings = parse(self.command_line(), self._environment)
        except FlagError as error:
            raise LocalMemberError(f"member {self.name} has invalid flags: {error}") from error
        self._run = _Run(self._loop, settings)

    def is_ready_in(self, timeout_seconds: float) -> bool:
        """Wait until the member serves clients, and leave it running on timeout.

        Args:
            timeout_seconds: The maximum time to wait.

        Returns:
            False if the member stopped during startup or the timeout expired.

        Raises:
            LocalMemberError: The member was never started.
        """
        return self._started().is_ready_in(timeout_seconds)

    def startup_error(self, reason: str) -> LocalMemberError:
        """Kill a member that did not become ready, and build the error for the caller to raise.

        Args:
            reason: The failure to report, unless the member has already stopped.

        Returns:
            An error with ``reason``, or with the exception that stopped the member.
        """
        run = self._started()
        if run.ended.done():
            reason = f"failed to start: {run.failure!r}"
            if hint := how_to_install(run.failure):
                reason = f"{reason}; {hint}"
        self.kill()
        error = LocalMemberError(f"member {self.name} {reason}")
        error.__cause__ = run.failure
        return error

    def kill(self) -> None:
        """Simulate SIGKILL. Does nothing if the member is not running.

        The member drops its connections, and writes and sends nothing more. Data that it has passed
        to the operating system survives, and data in its memory is lost.
        """
        if self._run is not None:
            self._run.abandon()

    def stop(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Shut the member down gracefully, and kill it on timeout.

        Args:
            timeout_seconds: The maximum time to wait.

        Returns:
            0 after a clean shutdown, or 1 if the member failed.

        Raises:
            LocalMemberError: The member was never started, or did not stop in time.
        """
        self._started().stop()
        try:
            return self.wait(timeout_seconds)
        except LocalMemberError:
            self.kill()
            raise

    def wait(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Wait for the member to stop.

        Args:
            timeout_seconds: The maximum time to wait.

        Returns:
            0 after a clean shutdown, or 1 if the member failed.

        Raises:
            LocalMemberError: The member was never started, or did not stop in time.
        """
        run = self._started()
        concurrent.futures.wait({run.ended}, timeout_seconds)
        if not run.ended.done():
            raise LocalMemberError(f"member {self.name} did not stop within {timeout_seconds} s")
        return 0 if run.failure is None else 1

    def pause(self) -> None:
        """Reject the call, because pausing the thread would pause the other members too.

        Raises:
            LocalMemberError: Always.
        """
        raise LocalMemberError(
            f"member {self.name} cannot be paused because it shares a thread with other members;"
            " pass processes=True, or use isolate()"
        )

    def resume(self) -> None:
        """Do nothing, because an in-process member cannot be paused."""

    def _started(self) -> _Run:
        if self._run is None:
            raise LocalMemberError(f"member {self.name} was never started")
        return self._run


class _Run:
    """One run of a member, from launch to shutdown."""

    def __init__(self, loop: LoopThread, settings: Settings) -> None:
        self._loop = loop
        self._stop = asyncio.Event()
        self._is_abandoned = False
        self._server: Server | None = None
        self._changed = threading.Event()
        self._is_ready = False
        self.ended = loop.spawn(self._run(settings))
        self.ended.add_done_callback(lambda _: self._changed.set())

    @property
    def failure(self) -> BaseException | None:
        """The exception that ended the run, if any."""
        if not self.ended.done() or self.ended.cancelled():
            return None
        return self.ended.exception()

    def is_ready_in(self, timeout_seconds: float) -> bool:
        self._changed.wait(timeout_seconds)
        return self._is_ready

    def stop(self) -> None:
        """Begin a graceful shutdown."""
        self._loop.call(self._stop.set)

    def abandon(self) -> None:
        """Simulate a crash, and wait for the run to end."""
        if not self.ended.done():
            self._loop.call(self._abandon)
            concurrent.futures.wait({self.ended})

    def _abandon(self) -> None:
        self._is_abandoned = True
        self._stop.set()

    async def _run(self, settings: Settings) -> None:
        server = Server(settings)
        if not await completes(server.start(), before=self._stop.wait()):
            return
        self._is_ready = True
        self._changed.set()
        try:
            await completes(server.failed(), before=self._stop.wait())
        finally:
            if self._is_abandoned:
                await server.abandon()
            else:
                await server.stop(GRACE_SECONDS)
