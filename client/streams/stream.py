"""The base state machine that opens, cancels and reopens a long-lived stream. No I/O.

Rule 1: A machine never blocks and never sends. A pump (pump.py, and drivers/core.py in aio and
sync) reports one event at a time, and executes the returned actions in order::

    pump -> machine     opened, received, on_stream_end, on_timer, and the users' requests
    machine -> pump     OpenStream, SendMessage, CancelStream, SetTimer, Notify, Read, Doubt,
                        ReportLatency, PromoteStream

Rule 2: OpenStream is followed by ``opened`` and later ``on_stream_end``, or by the latter alone.
After CancelStream, the pump reports no further events for that stream.

Rule 3: ``now`` is in seconds on a single monotonic clock that includes system sleep (see
process/clock.py).

Rule 4: An action names its stream by number, and the main stream has 0. Rule 2 also applies to
extra streams, with the events ``extra_opened``, ``extra_received`` and ``on_extra_stream_end``.
They are never reopened, and their numbers are never reused. One can replace the main stream.

The phases of the main stream::

              wanted               opened
      IDLE ------------> OPENING ---------> OPEN
       ^                  ^    | ended        | ended, or canceled by the machine
       |            later |    v              v
       +-----------------  WAITING <----------+
        no longer wanted

An unused stream stays open for ``linger_seconds``, so that an application that repeatedly watches
or renews does not open a new stream each time.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from math import inf
from random import Random
from typing import Any, Final, NamedTuple

from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..error_handler.backoff import BackoffSequence
from ..errors import NoLeader, TimedOut
from ..interceptors.caller import Caller
from ..liveness.limits import STALL_SECONDS
from ..runtime.flow import Flow
from ..server_profile import Profile

STABLE_SECONDS: Final = 1.0
"""A stream that served for this long counts as healthy, and resets the backoff when it breaks."""
LEADERLESS_SECONDS: Final = 0.15
"""The longest delay soon after a member has ended a stream for lack of a leader. Behind a load
balancer, these rejections drive the search for another member."""


class Phase(Enum):
    """The lifecycle phase of a stream."""

    IDLE = auto()
    OPENING = auto()
    OPEN = auto()
    WAITING = auto()
    CLOSED = auto()


# Actions: machine -> pump


@dataclass(frozen=True, slots=True)
class OpenStream:
    """Open the stream, on a different endpoint than last time if possible."""

    number: int = 0
    is_rival: bool = False
    """Whether it races the other streams, which are overdue. It avoids their endpoints."""


@dataclass(frozen=True, slots=True)
class SendMessage[Q]:
    """Send a message on the open stream. Must not block."""

    message: Q
    number: int = 0


@dataclass(frozen=True, slots=True)
class CancelStream:
    """Cancel the stream."""

    unanswered: bool = False
    """Whether the endpoint failed to respond, which counts against its health."""
    token_refused: bool = False
    """Whether the stream's token was rejected and must not be reused."""
    number: int = 0


@dataclass(frozen=True, slots=True)
class PromoteStream:
    """Cancel the main stream as unanswered, and continue with this extra stream in its place."""

    number: int


@dataclass(frozen=True, slots=True)
class SetTimer:
    """Call ``on_timer`` at this time, replacing the previous timer. None cancels the timer."""

    time: float | None


@dataclass(frozen=True, slots=True)
class Notify:
    """Notify the subscriber of a watch or lease that its state has changed."""

    subject: object


SUSPECT_RESTORE: Final = Notify("history")
"""Report a sign of a restore to the client's :class:`.History`."""


@dataclass(frozen=True, slots=True)
class Doubt:
    """Tell the channel that the main stream owes a response, so that it checks the connection."""

    seconds_left: float = inf
    """The time until a lease is lost without that response."""


@dataclass(frozen=True, slots=True)
class ReportLatency:
    """Tell the channel how long the response to a heartbeat took."""

    seconds: float


@dataclass(frozen=True, slots=True)
class Read[X]:
    """Run unary calls in the background. Subclasses define them."""

    then: Callable[[X, float], Actions[Any]] = field(
        default=lambda result, now: (), kw_only=True, compare=False
    )
    """The machine's event that gets the result."""

    def run(self, caller: Caller, endpoint: str) -> Flow[X]:
        """Make the calls, without raising. ``endpoint`` is that of the main stream."""
        raise NotImplementedError

    def not_started(self) -> Any:
        """Return the result if no thread can run the calls."""
        return None


type Action[Q] = (
    OpenStream
    | SendMessage[Q]
    | CancelStream
    | PromoteStream
    | SetTimer
    | Notify
    | Doubt
    | ReportLatency
    | Read[Any]
)
type Actions[Q] = Sequence[Action[Q]]


class StreamView(NamedTuple):
    """The pump's knowledge of the main stream's surroundings."""

    check_seconds: float = 0.0
    """The interval of the heartbeats that the balancer wants, or 0 for none."""
    revision: int = 0
    """The highest revision that the client has seen."""
    stall_seconds: float = STALL_SECONDS
    """The silence that puts the connection in doubt."""
    slow_seconds: float = 0.0
    """The wait for a response that the cluster's recent latency explains."""
    missing_bytes: int = 0
    """The rest of a message that is arriving, if the transport reports that."""
    seconds_since_pass: float = inf
    """The age of the latest request that reached a quorum on the stream's connection."""
    member_id: int = 0
    """The member that responded last on that connection."""
    has_proxy: bool = False
    """Whether a proxy may send other requests to other members."""
    profile: Profile = Profile.ETCD
    """The kind of server that the connection's checks have found."""
    has_certificate: bool = False
    """Whether the connection presents a client certificate."""


class StreamMachine[Q, R]:
    """The lifecycle of one stream. Subclasses define the messages by implementing the hooks."""

    linger_seconds = 5.0

    def __init__(self, random: Random) -> None:
        self.phase = Phase.IDLE
        self.last_error: Exception | None = None
        """The error that last ended the stream or kept it from opening. None after a clean end."""
        self.closed_by: Exception | None = None
        """The error that the machine was closed with."""
        self.diagnose: Callable[[], str] = lambda: ""
        """Returns a known reason why the stream is not served, if any. The pump sets it."""
        self.view = StreamView()
        """The pump sets it before ``opened`` and ``on_timer``."""
        self._backoff = BackoffSequence(random)
        self._lost_at = -inf
        """When the last healthy stream ended."""
        self._actions: list[Action[Q]] = []
        self._requests = 0
        """The number of messages sent on the latest stream."""
        self._served_since = inf
        self._reopen_at = 0.0
        self._idle_since = inf
        self._wake_at = inf

    # Events, reported by the pump

    def opened(self, now: float) -> Actions[Q]:
        """Handle the stream becoming writable."""
        if self.phase is Phase.OPENING:
            self.phase = Phase.OPEN
            self._requests = 0
            self._served_since = inf
            self._on_open(now)
        return self._settle(now)

    def received(self, message: R, now: float) -> Actions[Q]:
        """Handle a message from the server."""
        if self.phase is Phase.OPEN:
            self._on_message(message, now)
        return self._settle(now)

    def on_stream_end(self, error: Exception | None, now: float) -> Actions[Q]:
        """Handle a stream that ended or failed to open. ``error`` is None after a clean end."""
        if self.phase in (Phase.OPENING, Phase.OPEN):
            self._lose(error, now)
        return self._settle(now)

    def on_timer(self, now: float) -> Actions[Q]:
        """Handle the expiry of the timer set by the last SetTimer."""
        self._wake_at = inf
        if self.phase is not Phase.CLOSED:
            self._on_time(now)
        return self._settle(now)

    def extra_opened(self, number: int, now: float) -> Actions[Q]:
        """Handle an extra stream becoming writable."""
        raise NotImplementedError

    def extra_received(self, number: int, message: R, now: float) -> Actions[Q]:
        """Handle a message on an extra stream."""
        raise NotImplementedError

    def on_extra_stream_end(self, number: int, error: Exception | None, now: float) -> Actions[Q]:
        """Handle an extra stream that ended or failed to open."""
        raise NotImplementedError

    def close(self, error: Exception) -> Actions[Q]:
        """Close the machine permanently, and end its remaining watches or leases with ``error``."""
        if self.phase is not Phase.CLOSED:
            self.closed_by = error
            self._on_close(error)
            self._do(CancelStream())
            self.phase = Phase.CLOSED
            self._do(SetTimer(None))
        return self._drain()

    # Hooks for subclasses to implement

    def _wanted(self) -> bool:
        """Return whether the stream is needed now."""
        raise NotImplementedError

    def _on_open(self, now: float) -> None:
        """Send the first messages."""
        raise NotImplementedError

    def _on_message(self, message: R, now: float) -> None:
        raise NotImplementedError

    def _on_loss(self, error: Exception | None, now: float) -> None:
        """Discard all state that belongs to a stream that was lost, or canceled as unused."""
        raise NotImplementedError

    def _on_time(self, now: float) -> None:
        """Process the deadlines that have passed."""
        raise NotImplementedError

    def _on_close(self, error: Exception) -> None:
        raise NotImplementedError

    def _next_time(self) -> float:
        """Return the time at which ``_on_time`` must run next, which may be infinite."""
        raise NotImplementedError

    # Helpers for subclasses

    def _do(self, action: Action[Q]) -> None:
        self._actions.append(action)

    def _send(self, message: Q, number: int = 0) -> None:
        self._requests += 1
        self._actions.append(SendMessage(message, number))

    def _served(self, now: float) -> None:
        """Record that the server has responded on the stream, rather than just accepted it."""
        self._served_since = min(self._served_since, now)

    def _unanswered(self, text: str, rpc: Rpc[Any, Any]) -> TimedOut:
        """Return the error for a request that the stream has not served."""
        text = "; ".join(filter(None, (text, self.diagnose())))
        return TimedOut(text, code=Code.DEADLINE_EXCEEDED, rpc=rpc.path, attempts=1)

    def _reopen(self, cancel: CancelStream, error: Exception | None, now: float) -> None:
        """Cancel the stream and schedule a new one."""
        if self.phase in (Phase.OPENING, Phase.OPEN):
            self._do(cancel)
            self._lose(error, now)

    def _settle(self, now: float) -> Actions[Q]:
        """Open or cancel the stream as the state requires, and return all pending actions."""
        if self.phase is Phase.CLOSED:
            return self._drain()
        if self.phase is Phase.WAITING and (now >= self._reopen_at or not self._wanted()):
            self.phase = Phase.IDLE
        if self.phase is Phase.OPEN:
            self._linger(now)
        elif self.phase is Phase.IDLE and self._wanted():
            self.phase = Phase.OPENING
            self._do(OpenStream())
        self._set_timer()
        return self._drain()

    # Internals

    def _linger(self, now: float) -> None:
        """Cancel the stream once it has been unused for ``linger_seconds``.

        A stream without requests ends at once, because the balancer awaits its first response.
        """
        if self._wanted():
            self._idle_since = inf
            return
        self._idle_since = min(self._idle_since, now)
        if now - self._idle_since >= self.linger_seconds or not self._requests:
            self._idle_since = inf
            self._do(CancelStream())
            self.phase = Phase.IDLE
            self._on_loss(None, now)

    def _lose(self, error: Exception | None, now: float) -> None:
        if now - self._served_since >= STABLE_SECONDS:
            self._backoff.reset()
            self._lost_at = now
        self._served_since = self._idle_since = inf
        self.last_error = error
        self.phase = Phase.WAITING
        delay = self._backoff.next_seconds()
        if isinstance(error, NoLeader):
            delay = min(delay, max(LEADERLESS_SECONDS, (now - self._lost_at) / 4))
        self._reopen_at = now + delay
        self._on_loss(error, now)

    def _set_timer(self) -> None:
        wake_at = min(self._next_time(), self._idle_since + self.linger_seconds)
        if self.phase is Phase.WAITING:
            wake_at = min(wake_at, self._reopen_at)
        if wake_at != self._wake_at:
            self._wake_at = wake_at
            self._do(SetTimer(None if wake_at == inf else wake_at))

    def _drain(self) -> Actions[Q]:
        actions = self._actions.copy()
        self._actions.clear()  # a heartbeat appends to the same list
        return actions
