"""The check that a watch stream still has a live, current member. No I/O.

A watch on a hung or lagging member looks like a watch without events. Only the stream itself can
tell them apart, because a proxy may send any other request to another member.

Rule 1: asking. The client asks once per interval, and again if there is no response. etcd ignores
a progress request while a watch lags or starts in the future, but it always rejects ``PING``.
Progress comes first, because some releases log a warning for a ping with an expired token.

Rule 2: passing. Any message passes the check, and so does a part of a large one. But a response
below a revision that the client knew beforehand shows a lag, which only that revision ends. Behind
a proxy, the balancer's quorum checks miss a lag, so the client reads a revision to compare with.

Rule 3: racing. A stream that fails the check stays open, while *rival* streams look for another
member. The watches move only if a rival passes first. So a slow cluster, a slow link or a stalled
process moves nothing.

Rule 4: backoff. Slow responses extend the time limit. So does each move until a check has passed,
because grpcio does not report the progress of a large message, which every move would restart.
"""

from __future__ import annotations

from enum import Enum, auto
from itertools import count
from math import inf
from random import Random
from typing import Final

from ...balancers.timing import Estimate
from ...protos.etcdserverpb import ResponseHeader, WatchCreateRequest, WatchRequest, WatchResponse
from .progress import ProgressRequests
from .stream import (
    Action,
    CancelStream,
    OnExtraStream,
    OpenStream,
    RefreshRevision,
    SendMessage,
    StreamView,
)
from .watch_creations import Creations
from .watcher import NO_ID, Watcher

PING: Final = WatchRequest(
    create_request=WatchCreateRequest(key=b"\1", range_end=b"\1", start_revision=-1)
)
"""An invalid watch. Since 3.4.38, 3.5.24 and 3.6.6, etcd rejects the revision before it looks at
the token. Earlier releases reject the user or the empty range."""

RESPONSE_SECONDS: Final = 0.5
"""The minimum time for a response. A false alarm costs only a rival and a quorum check."""
MAX_RESPONSE_SECONDS: Final = 120.0
JITTER: Final = 0.1
"""The fraction by which an interval is extended at random."""
REFRESH_SECONDS: Final = 17.0
"""The interval of the reads that reveal a lag behind a proxy. Each replaces a quorum check."""
RIVAL_SECONDS: Final = 0.9
QUICK_RIVALS: Final = 6
"""The number of rivals before their delay grows. If a proxy chooses among three members at random,
all of them land on the faulty one in 1 of 729 cases."""
MAX_RIVAL_SECONDS: Final = 10.0
MAX_OPEN_RIVALS: Final = 3
GRACE_SECONDS: Final = 0.1
"""The time that the main stream gets after a rival has passed. The end of a stall releases both."""


class _Step(Enum):
    """The next step of a check."""

    ASK = auto()
    ASK_AGAIN = auto()
    RACE = auto()
    MOVE = auto()


class Heartbeat:
    """The checks of one stream, and its rivals. It adds to its machine's ``actions``."""

    def __init__(
        self,
        random: Random,
        creations: Creations,
        progress: ProgressRequests,
        actions: list[Action[WatchRequest]],
    ) -> None:
        self._random = random
        self._creations = creations
        self._progress = progress
        self._do = actions.append
        self.due_at = inf
        self._step = _Step.ASK
        self._interval_seconds = 0.0
        self._asked_at = inf
        self._latency = Estimate(MAX_RESPONSE_SECONDS)
        self._moves = 0
        self._missing_bytes = 0
        self._wanted = 0
        """The revision that the member should have reached."""
        self._unreached = 0
        """A revision that no member seems to have, as after a restore."""
        self._refresh_at = -inf
        self._is_behind = False
        self._numbers = count(1)
        self._rivals: list[int] = []
        self._tries = 0
        self._winner = 0

    def __repr__(self) -> str:
        return f"<Heartbeat {self._step.name}, {self._tries} rivals>"

    # The main stream

    def start(self, interval_seconds: float, now: float) -> None:
        """Await the first response of a new stream, whose create request serves as the question."""
        self._interval_seconds, self._wanted = interval_seconds, 0
        if interval_seconds:
            self._await_response(now)

    def stop(self) -> None:
        """End the check in progress, and schedule none."""
        while self._rivals:
            self._do(OnExtraStream(self._rivals.pop(), CancelStream()))
        self.due_at, self._step, self._tries, self._is_behind = inf, _Step.ASK, 0, False

    def rest(self, now: float) -> None:
        """End the check in progress, and schedule the next one."""
        self.stop()
        self.due_at = now + self._interval_seconds * self._random.uniform(1.0, 1.0 + JITTER)

    def heard(self, message: WatchResponse, now: float) -> None:
        """Record a message. Only the header of a response has the member's current revision."""
        if self._is_behind or message.created or message.watch_id == NO_ID:
            self._is_behind = self._lags(message.header)
        if self._step is _Step.ASK:
            if self._is_behind:  # an event has passed the check ahead of the response
                self._await_response(now)
        elif not self._is_behind:
            self._latency.sustain(now - self._asked_at, now)
            self._moves = 0
            self.rest(now)

    def advance(self, view: StreamView, watcher: Watcher | None, now: float) -> int:
        """Take the step that is due. Return the number of a rival to move to, or 0.

        ``watcher`` is any live watch, whose key the user may read.
        """
        step, before, self._missing_bytes = self._step, self._missing_bytes, view.missing_bytes
        if view.missing_bytes not in (0, before):
            self.rest(now)
        elif step is _Step.ASK:
            self._ask(view, watcher, now)
        elif step is _Step.ASK_AGAIN:
            self._ping()
            self._step, self.due_at = _Step.RACE, now + self._limit(now) / 2
        elif step is _Step.MOVE:
            self._rivals.remove(self._winner)
            self._moves += 1
            return self._winner
        elif self._is_behind and self._tries >= QUICK_RIVALS:
            self._unreached, self._wanted = self._wanted, 0
            self.rest(now)
        else:
            self._ping()
            self._open_rival(now)
        return 0

    def _ask(self, view: StreamView, watcher: Watcher | None, now: float) -> None:
        self._wanted = 0 if view.revision == self._unreached else view.revision
        self._await_response(now)
        # A progress request crashes the grpc-proxy of etcd 3.4
        if self._creations.is_proxied is False and (request := self._progress.heartbeat(now)):
            self._do(request)
        else:
            self._ping()
        if view.has_proxy and watcher and now >= self._refresh_at:
            self._refresh_at = now + max(REFRESH_SECONDS, self._interval_seconds)
            self._do(RefreshRevision(watcher.request.key))

    def _ping(self) -> None:
        if self._creations.try_start_ping():
            self._do(SendMessage(PING))

    def _await_response(self, now: float) -> None:
        self._step, self._asked_at, self.due_at = _Step.ASK_AGAIN, now, now + self._limit(now) / 2

    def _limit(self, now: float) -> float:
        usual = max(RESPONSE_SECONDS, 2 * self._latency.get(now))
        return min(usual * 4.0 ** min(self._moves, 4), MAX_RESPONSE_SECONDS)

    def _lags(self, header: ResponseHeader) -> bool:
        """Compare a revision, unless it comes from grpc-proxy or kine, which send no cluster ID."""
        return header.revision < self._wanted and bool(header.cluster_id)

    # Rivals

    def _open_rival(self, now: float) -> None:
        if len(self._rivals) >= MAX_OPEN_RIVALS:
            self._do(OnExtraStream(self._rivals.pop(0), CancelStream()))
        self._rivals.append(next(self._numbers))
        self._do(OnExtraStream(self._rivals[-1], OpenStream(is_rival=True)))
        self._tries += 1
        growth = 1.5 ** min(max(self._tries - QUICK_RIVALS, 0), 10)
        delay = max(RIVAL_SECONDS * growth, 2 * self._latency.get(now))
        self.due_at = now + min(delay, MAX_RIVAL_SECONDS)

    def rival_responded(self, number: int, header: ResponseHeader, now: float) -> None:
        """Record a rival's response to its ping. Even a lagging member beats a silent one."""
        if self._step is _Step.RACE and not (self._is_behind and self._lags(header)):
            self._step, self._winner, self.due_at = _Step.MOVE, number, now + GRACE_SECONDS

    def rival_ended(self, number: int) -> None:
        """Forget a rival that has failed."""
        self._rivals.remove(number)
        if self._step is _Step.MOVE and number == self._winner:
            self._step = _Step.RACE
