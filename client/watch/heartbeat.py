"""The requests that reveal a hung or lagging member on a watch stream. No I/O.

A watch on such a member looks like a watch without events. The heartbeat only asks. The channel's
monitor (liveness/monitor.py) judges the connection, and moves its streams.

Rule 1: asking. The client sends a progress request once per interval. etcd ignores it while a watch
lags or starts in the future, but it always rejects ``PING``. A ping is sent only when needed,
because some releases log a warning if its token has expired.

Rule 2: doubt. Any message is a sign of life, and so is a part of a large one. Silence puts the
connection in doubt. So does a response below a revision that the client knew beforehand. Behind a
proxy, the monitor's checks may miss the stream's member, so the client reads such a revision.

Rule 3: reopening. The connection may pass its check although the stream does not recover. If the
stream's own member has responded, it is preparing a large response, and the stream waits. Otherwise
a proxy balances each request, and the stream reopens to reach another member.

Rule 4: backoff. Leaving a silent stream discards a large response that was being prepared, or
whose progress grpcio does not report. So while its watches catch up, the next stream may be silent
for eight times as long before it causes doubt. Any response gets through eventually, and one that
takes up to 30 s needs at most three attempts on one connection.
"""

from collections.abc import Callable
from enum import Enum, auto
from math import inf
from random import Random
from typing import Final

from ...protos.etcdserverpb import WatchCreateRequest, WatchRequest, WatchResponse
from ..server_profile import Profile
from ..streams.stream import Action, Doubt, ReportLatency, SendMessage, StreamView
from .creations import Creations
from .progress import ProgressRequests
from .quirks import Quirks
from .reads import ReadRevision
from .watcher import NO_ID, Watcher

PING: Final = WatchRequest(
    create_request=WatchCreateRequest(key=b"\1", range_end=b"\1", start_revision=-1)
)
"""An invalid watch. Since 3.4.38, 3.5.24 and 3.6.6, etcd rejects the revision before it looks at
the token. Earlier releases reject the user or the empty range."""
VALID_PING: Final = WatchRequest(create_request=WatchCreateRequest(key=b"\1", start_revision=2**62))
"""A watch without events, for an emulation. The machine cancels it like any unknown watch."""

RESPONSE_SECONDS: Final = 0.5
"""The minimum time for a response. Each step of a heartbeat takes half of it."""
JITTER: Final = 0.1
"""The fraction by which an interval is extended at random."""
REFRESH_SECONDS: Final = 17.0
"""The interval of the reads that reveal a lag behind a proxy. Each replaces a routine check."""
BUSY_SECONDS: Final = 30.0
"""The silence that a responsive member may cause. A proxy's link to it can also have failed."""
GROWTH: Final = 8


class _Step(Enum):
    """The next step, unless the stream responds first."""

    ASK = auto()
    PING = auto()
    DOUBT = auto()
    AWAIT_CHECK = auto()


class Heartbeat:
    """The heartbeats of one machine's streams. ``live`` is that machine's watches by ID."""

    def __init__(
        self,
        random: Random,
        quirks: Quirks,
        creations: Creations,
        progress: ProgressRequests,
        live: dict[int, Watcher],
        do: Callable[[Action[WatchRequest]], None],
    ) -> None:
        self._random = random
        self._quirks = quirks
        self._creations = creations
        self._progress = progress
        self._live = live
        self._do = do
        self._view = StreamView()
        self.due_at = inf
        self._step = _Step.ASK
        self._asked_at = self._pinged_at = self._heard_at = -inf
        self._late_at = inf
        """A request that the connection passes after this time has overtaken the stream."""
        self._member_id = 0
        """The member that serves the stream, or 0 if that is unknown."""
        self._wanted = 0
        """The revision that the member should have reached."""
        self._unreached = 0
        """The last revision that was given up on. After a restore, no member has it."""
        self._refresh_at = -inf
        self._is_behind = False
        self._skips_check = False
        """Whether the next stream reopens at once if it never responds. With the same requests
        between all streams, a proxy's round robin could choose the same member every time."""
        self._exceeded_seconds = 0.0
        """The limit that the current silence has exceeded, or 0."""
        self._catch_up_seconds = 0.0
        """The silence that a stream is allowed while its watches catch up."""

    @property
    def is_waiting(self) -> bool:
        """Whether the stream owes a response to a heartbeat."""
        return self._step is not _Step.ASK

    def start(self, view: StreamView, now: float) -> None:
        """Await the first response of a new stream, whose create request serves as the question."""
        self._view, self._heard_at = view, now
        self._wanted = self._member_id = 0
        if view.check_seconds:
            self._await_response(now)

    def stop(self) -> None:
        """End the heartbeat in progress, and schedule none."""
        self.due_at, self._step, self._is_behind = inf, _Step.ASK, False
        self._exceeded_seconds = 0.0

    def stream_lost(self) -> None:
        """Stop, and apply rule 4 if the stream was silent."""
        if self._exceeded_seconds:
            self._catch_up_seconds = GROWTH * max(self._exceeded_seconds, self._patience_seconds)
        self.stop()

    def rest(self, now: float) -> None:
        """End the heartbeat in progress, and schedule the next one."""
        self.stop()
        interval = self._view.check_seconds * self._random.uniform(1.0, 1.0 + JITTER)
        self.due_at = now + interval + self._view.slow_seconds

    def heard(self, message: WatchResponse, now: float) -> None:
        """Record a message. Only the header of a response has the member's current revision."""
        self._heard_at, self._skips_check = now, False
        if message.created or message.watch_id == NO_ID:
            self._on_response(message, now)
        if self.is_waiting and not self._is_behind:
            self.rest(now)

    def _on_response(self, response: WatchResponse, now: float) -> None:
        header = response.header
        if self.is_waiting and not self._is_behind:
            # The wait for an ignored progress request is not latency
            self._do(ReportLatency(now - (self._pinged_at if response.created else self._asked_at)))
        if response.created:
            self._member_id = header.member_id
        # etcd reports progress once all watches are current, and grpc-proxy prepares nothing
        is_idle = not response.created or self._quirks.is_proxied
        if is_idle and not self._creations:
            self._catch_up_seconds = 0.0
        # A server without a cluster ID makes its revisions up
        self._is_behind = header.revision < self._wanted and bool(header.cluster_id)
        if self._is_behind and not self.is_waiting:  # an event has arrived ahead of the response
            self._await_response(now)

    def advance(self, view: StreamView, now: float) -> bool:
        """Take the step that is due. Return whether the stream has to reopen."""
        is_receiving = view.missing_bytes not in (0, self._view.missing_bytes)
        self._view = view
        self.due_at = now + self._step_seconds
        if is_receiving:
            self._heard_at = now
            self.rest(now)
        elif self._step is _Step.ASK:
            self._ask(now)
        elif self._step is _Step.PING:
            self._ping(now)
            self._step, self._late_at = _Step.DOUBT, now
        elif self._step is _Step.AWAIT_CHECK and now - view.seconds_since_pass >= self._late_at:
            return self._on_overtaken(now)
        elif self._skips_check:
            self._skips_check = False
            return True
        elif self._is_behind or self.try_give_up(now):
            self._ping(now)  # a lagging member may have caught up
            self._do(Doubt())
            self._step = _Step.AWAIT_CHECK
        else:
            self._step = _Step.PING
        return False

    def try_give_up(self, now: float) -> bool:
        """Return whether rule 4 allows leaving a silent stream."""
        if now - self._heard_at < self._patience_seconds:
            return False
        self._exceeded_seconds = RESPONSE_SECONDS
        return True

    def _on_overtaken(self, now: float) -> bool:
        """Apply rule 3 to a stream whose connection has passed a check."""
        is_own_member = 0 != self._member_id == self._view.member_id and not self._view.has_proxy
        if self._is_behind:
            self._unreached, self._refresh_at = self._wanted, now
            self.rest(now)
            return not is_own_member
        if not is_own_member:
            self._skips_check = True
            return True
        if now - self._heard_at >= BUSY_SECONDS:
            self._exceeded_seconds = BUSY_SECONDS
            return True
        # The member may yet hang, so its connection gets another check after an interval
        self._step, self.due_at = _Step.PING, now + self._view.check_seconds
        return False

    def _ask(self, now: float) -> None:
        view = self._view
        self._wanted = 0 if view.revision == self._unreached else view.revision
        self._await_response(now)
        if request := self._quirks.takes_progress_requests and self._progress.heartbeat(now):
            self._do(request)
        if not request or self._progress.is_ignored:
            self._ping(now)
        if view.has_proxy and self._live and now >= self._refresh_at:
            self._refresh_at = now + max(REFRESH_SECONDS, view.check_seconds)
            readable_key = next(iter(self._live.values())).request.key
            self._do(ReadRevision(readable_key))

    def _ping(self, now: float) -> None:
        if self._creations.try_start_ping():
            self._pinged_at = now
            is_emulation = self._quirks.profile is Profile.EMULATION
            self._do(SendMessage(VALID_PING if is_emulation else PING))

    def _await_response(self, now: float) -> None:
        self._asked_at = self._pinged_at = now
        self._step, self.due_at = _Step.PING, now + self._step_seconds

    @property
    def _patience_seconds(self) -> float:
        is_catching_up = any(each.is_catching_up for each in self._live.values())
        return self._catch_up_seconds if is_catching_up else 0.0

    @property
    def _step_seconds(self) -> float:
        return self._view.stall_seconds / 2
