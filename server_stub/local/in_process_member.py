"""A member that runs in this process, on an event loop that it may share with others."""

from __future__ import annotations

import asyncio
import concurrent.futures
import logging
import threading
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final, Unpack

from ..extras import how_to_install
from .base_member import STOP_SECONDS, AnyMember, Place
from .errors import LocalMemberError
from .loop_thread import LoopThread

if TYPE_CHECKING:
    from ..config import Settings
    from ..server import Server

GRACE_SECONDS: Final = 3.0
"""For running calls after ``stop``, as in a server process."""


_SERVER: Final = __name__.partition(".local.")[0]
logging.getLogger(_SERVER).addHandler(logging.NullHandler())
# Keeps warnings about members that have not started yet off stderr, unless logging is configured.


class InProcessMember(AnyMember):
    """A member of the bundled server on the event loop ``loop``: starts fast, is easy to debug.

    It has real ports and files. Because it shares its thread with other members, it cannot be
    paused, and ``kill`` only imitates SIGKILL.
    """

    def __init__(
        self,
        loop: LoopThread,
        *flags: str,
        environment: Mapping[str, str] | None = None,
        **place: Unpack[Place],
    ) -> None:
        super().__init__(*flags, **place)
        self._loop = loop
        self._environment = environment or {}
        self._run: _Run | None = None

    @property
    def is_alive(self) -> bool:
        """Whether it is running or starting."""
        return self._run is not None and not self._run.ended.done()

    @property
    def output(self) -> str:
        """The error that ended it. Its logs are part of this process's logs."""
        return str(self._run.failure or "") if self._run is not None else ""

    def launch(self) -> None:
        """Start it and do not wait; ``wait_until_ready`` does."""
        from ..config import FlagError, parse

        if self.is_alive:
            raise LocalMemberError(f"member {self.name} is already running")
        try:
            settings = parse(self.command_line(), self._environment)
        except FlagError as error:
            raise LocalMemberError(f"member {self.name} was not started: {error}") from error
        self._run = _Run(self._loop, settings)

    def is_ready_in(self, timeout_seconds: float) -> bool:
        """Wait until it serves; False when it ended or takes longer, and nothing is done then."""
        return self._started().is_ready_in(timeout_seconds)

    def given_up(self, reason: str) -> LocalMemberError:
        """Kill it, and return what to raise: ``reason``, unless it had ended for its own."""
        life = self._started()
        if life.ended.done():
            reason = f"did not start: {life.failure!r}"
            if hint := how_to_install(life.failure):
                reason = f"{reason}; {hint}"
        self.kill()
        error = LocalMemberError(f"member {self.name} {reason}")
        error.__cause__ = life.failure
        return error

    def kill(self) -> None:
        """Stop it as SIGKILL would. Does nothing if it is not running.

        Nothing more is written or sent, and connections are dropped. Data that the operating system
        already has is kept; data in the member's memory is lost.
        """
        if self._run is not None:
            self._run.abandon()

    def stop(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Stop it gracefully; return 0, or 1 if it failed.

        If it takes longer than ``timeout_seconds``, kills it and raises ``LocalMemberError``.
        """
        self._started().stop()
        try:
            return self.wait(timeout_seconds)
        except LocalMemberError:
            self.kill()
            raise

    def wait(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Wait until it ends; return 0, or 1 if it failed.

        Raises ``LocalMemberError`` if it takes longer than ``timeout_seconds``.
        """
        life = self._started()
        concurrent.futures.wait({life.ended}, timeout_seconds)
        if not life.ended.done():
            raise LocalMemberError(f"member {self.name} did not end in {timeout_seconds} s")
        return 0 if life.failure is None else 1

    def pause(self) -> None:
        """Raise ``LocalMemberError``: it shares its thread with other members."""
        raise LocalMemberError(
            f"member {self.name} shares its thread with others and cannot be paused:"
            " pass processes=True, or use isolate()"
        )

    def resume(self) -> None:
        """Do nothing, because it cannot be paused."""

    def _started(self) -> _Run:
        if self._run is None:
            raise LocalMemberError(f"member {self.name} was never started")
        return self._run


class _Run:
    """One run of a member, from start to end."""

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
        """The error that ended it, if any."""
        if not self.ended.done() or self.ended.cancelled():
            return None
        return self.ended.exception()

    def is_ready_in(self, timeout_seconds: float) -> bool:
        self._changed.wait(timeout_seconds)
        return self._is_ready

    def stop(self) -> None:
        """Begin to stop it gracefully."""
        self._loop.call(self._stop.set)

    def abandon(self) -> None:
        """Stop it like a killed process, and wait for the end."""
        if not self.ended.done():
            self._loop.call(self._abandon)
            concurrent.futures.wait({self.ended})

    def _abandon(self) -> None:
        self._is_abandoned = True
        self._stop.set()

    async def _run(self, settings: Settings) -> None:
        from ..race import completes
        from ..server import Server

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
