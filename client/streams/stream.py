"""The life of a long-lived stream: when it is opened, dropped and opened again. No I/O.

Rule 1: a machine never waits and never sends. A pump (drivers/streams.py of aio and sync) reports
one event at a time, and carries out the actions that the machine returns, in order::

    pump -> machine     opened, received, broke, woken, and what users of the machine ask for
    machine -> pump     OpenStream, SendMessage, CancelStream, SetTimer, Notify, ReadRevision,
                        CheckPermission, ReadVersion

Rule 2: an OpenStream is followed by ``opened`` and later ``broke``, or by ``broke`` alone. After a
CancelStream nothing more is reported of that stream.

Rule 3: ``now`` is in seconds of one monotonic clock, which also counts while the computer sleeps
(see clock.py).

The phases::

              wanted               opened
      IDLE ------------> OPENING ---------> OPEN
       ^                  ^    | broke        | broke, or cancelled by the machine
       |            later |    v              v
       +-----------------  WAITING <----------+
        no longer wanted

An open stream that is no longer wanted stays open for ``linger_seconds``, so that programs that
watch or renew again and again do not open a stream each time.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from random import Random
from typing import Final, Generic, TypeAlias, TypeVar

from ...protos.etcdserverpb import ResponseHeader
from ..error_handler.backoff import BackoffSequence

Q = TypeVar("Q")
R = TypeVar("R")

STABLE_SECONDS: Final = 1.0
"""A stream that served for this long was a good one: the backoff starts over when it breaks."""


class Phase(Enum):
    """The phases of a stream's life."""

    IDLE = auto()
    OPENING = auto()
    OPEN = auto()
    WAITING = auto()
    CLOSED = auto()


# Actions: machine -> pump


@dataclass(frozen=True, slots=True)
class OpenStream:
    """Open the stream, on another endpoint than the last time if there is one."""


@dataclass(frozen=True, slots=True)
class SendMessage(Generic[Q]):
    """Put a message on the open stream. Must not block."""

    message: Q


@dataclass(frozen=True, slots=True)
class CancelStream:
    """Cancel the stream."""

    unanswered: bool = False
    """Its endpoint did not answer, which counts as a failure of the endpoint."""
    token_refused: bool = False
    """The token that it was opened with must not be used again."""


@dataclass(frozen=True, slots=True)
class SetTimer:
    """Call ``woken`` at this time, instead of at an earlier SetTimer's; None: do not call it."""

    time: float | None


@dataclass(frozen=True, slots=True)
class Notify:
    """Call the callback subscribed for this watch or lease: its state has changed."""

    subject: object


@dataclass(frozen=True, slots=True)
class ReadRevision:
    """Read the store's revision, linearizably; report it with ``revision_read``."""


@dataclass(frozen=True, slots=True)
class CheckPermission:
    """Check whether the user may read these keys; report it with ``permission_checked``."""

    subject: object
    key: bytes
    range_end: bytes


@dataclass(frozen=True, slots=True)
class ReadVersion:
    """Read the etcd version of the member that serves the stream; report it with
    ``version_read``."""

    stream: int
    """The number of the stream, to be passed back."""


Action: TypeAlias = (
    OpenStream
    | SendMessage[Q]
    | CancelStream
    | SetTimer
    | Notify
    | ReadRevision
    | CheckPermission
    | ReadVersion
)
Actions: TypeAlias = Sequence[Action[Q]]


class StreamMachine(Generic[Q, R]):
    """Opens and reopens one stream; subclasses define the messages, through the hooks below."""

    def __init__(self, random: Random, *, linger_seconds: float = 5.0) -> None:
        self.phase = Phase.IDLE
        self.last_error: Exception | None = None
        """Why the stream last broke or could not be opened; None: the server ended it normally."""
        self.closed_by: Exception | None = None
        """Why the machine was closed."""
        self._linger_seconds = linger_seconds
        self._pauses = BackoffSequence(random)
        self._actions: list[Action[Q]] = []
        self._requests = 0
        """How many messages were put on the latest stream."""
        self._served_since: float | None = None
        self._reopen_at = 0.0
        self._idle_since: float | None = None
        self._wake_at: float | None = None

    # Events, reported by the pump

    def opened(self, now: float) -> Actions[Q]:
        """Handle a stream that can be written to."""
        if self.phase is Phase.OPENING:
            self.phase = Phase.OPEN
            self._requests = 0
            self._served_since = None
            self._on_open(now)
        return self._settle(now)

    def received(self, message: R, now: float) -> Actions[Q]:
        """Handle a message of the server."""
        if self.phase is Phase.OPEN:
            self._on_message(message, now)
        return self._settle(now)

    def broke(self, error: Exception | None, now: float) -> Actions[Q]:
        """Handle a stream that ended or could not be opened; None: the server ended it normally."""
        if self.phase in (Phase.OPENING, Phase.OPEN):
            self._lose(error, now)
        return self._settle(now)

    def woken(self, now: float) -> Actions[Q]:
        """Do what is due at the time of the last SetTimer."""
        self._wake_at = None
        if self.phase is not Phase.CLOSED:
            self._on_time(now)
        return self._settle(now)

    def revision_read(self, header: ResponseHeader | None, now: float) -> Actions[Q]:
        """Handle the result of ReadRevision; None: the read failed."""
        raise NotImplementedError

    def permission_checked(
        self, subject: object, error: Exception | None, now: float
    ) -> Actions[Q]:
        """Handle the result of CheckPermission; None: the keys may be read."""
        raise NotImplementedError

    def version_read(self, stream: int, version: str | None, now: float) -> Actions[Q]:
        """Handle the result of ReadVersion; None: the read failed."""
        raise NotImplementedError

    def close(self, error: Exception) -> Actions[Q]:
        """End for good; all that still use the machine get ``error``."""
        if self.phase is not Phase.CLOSED:
            self.closed_by = error
            self._on_close(error)
            self._do(CancelStream())
            self.phase = Phase.CLOSED
            self._do(SetTimer(None))
        return self._drain()

    # Hooks of the subclass

    def _wanted(self) -> bool:
        """Return whether the stream is needed now."""
        raise NotImplementedError

    def _on_open(self, now: float) -> None:
        """Send the first messages."""
        raise NotImplementedError

    def _on_message(self, message: R, now: float) -> None:
        raise NotImplementedError

    def _on_loss(self, error: Exception | None, now: float) -> None:
        """Forget all state that belongs to the lost stream."""
        raise NotImplementedError

    def _on_time(self, now: float) -> None:
        """Do what is due."""
        raise NotImplementedError

    def _on_close(self, error: Exception) -> None:
        raise NotImplementedError

    def _next_time(self) -> float | None:
        """Return when ``_on_time`` is needed next."""
        raise NotImplementedError

    # For the subclass

    def _do(self, action: Action[Q]) -> None:
        self._actions.append(action)

    def _send(self, message: Q) -> None:
        self._requests += 1
        self._actions.append(SendMessage(message))

    def _served(self, now: float) -> None:
        """Record that the server did real work on the stream, not only accepted it."""
        if self._served_since is None:
            self._served_since = now

    def _give_up_on_stream(self, error: Exception, now: float) -> None:
        """Cancel a stream that does not answer, to open another elsewhere."""
        self._reopen(CancelStream(unanswered=True), error, now)

    def _reopen(self, cancel: CancelStream, error: Exception | None, now: float) -> None:
        """Cancel the stream, to open another."""
        if self.phase in (Phase.OPENING, Phase.OPEN):
            self._do(cancel)
            self._lose(error, now)

    def _settle(self, now: float) -> Actions[Q]:
        """Open or cancel the stream if the state requires it; return all pending actions."""
        if self.phase is Phase.WAITING and not self._wanted():
            self.phase = Phase.IDLE
        if self.phase is Phase.OPEN:
            self._linger(now)
        elif self._wanted() and (
            self.phase is Phase.IDLE or (self.phase is Phase.WAITING and now >= self._reopen_at)
        ):
            self.phase = Phase.OPENING
            self._do(OpenStream())
        self._set_timer()
        return self._drain()

    # Internals

    def _linger(self, now: float) -> None:
        """Cancel the stream once it has been unused for ``linger_seconds``."""
        if self._wanted():
            self._idle_since = None
            return
        if self._idle_since is None:
            self._idle_since = now
        if now - self._idle_since >= self._linger_seconds:
            self._idle_since = None
            self._do(CancelStream())
            self.phase = Phase.IDLE

    def _lose(self, error: Exception | None, now: float) -> None:
        if self._served_since is not None and now - self._served_since >= STABLE_SECONDS:
            self._pauses.reset()
        self._served_since = self._idle_since = None
        self.last_error = error
        self.phase = Phase.WAITING
        self._reopen_at = now + self._pauses.next_seconds()
        self._on_loss(error, now)

    def _set_timer(self) -> None:
        times = [self._next_time()]
        if self.phase is Phase.WAITING:
            times.append(self._reopen_at)
        if self.phase is Phase.OPEN and self._idle_since is not None:
            times.append(self._idle_since + self._linger_seconds)
        wake_at = min((time for time in times if time is not None), default=None)
        if self.phase is Phase.CLOSED:
            wake_at = None
        if wake_at != self._wake_at:
            self._wake_at = wake_at
            self._do(SetTimer(wake_at))

    def _drain(self) -> Actions[Q]:
        actions, self._actions = self._actions, []
        return actions
