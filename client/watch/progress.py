"""Watch progress requests. No I/O.

A watch without events needs progress to advance its position. Otherwise a routine compaction would
remove the revision that it resumes from. So every watch subscribes to the server's periodic
notifications, and every stream requests progress in the background. The application sees only the
progress that it asked for.

A periodic notification shares a queue with the watch's events, so it proves that all earlier events
have arrived. The response to a progress request proves this only since etcd 3.4.25 and 3.5.8. Older
versions respond with the store's current revision, ahead of events that are queued or not yet read
for a lagging watch (etcd issue 15220). The client therefore reads the member's version first. It
sends an older member only the requests of heartbeat.py, whose responses advance no position.

Requests go only to a stream that is known not to lead to grpc-proxy. An emulation's progress is
treated like an older member's, whatever version it reports (server_profile.py).

A response proves nothing about a watch that was created after the request, even if it arrives after
that watch's created response.
"""

import re
from collections.abc import Iterable
from math import inf
from random import Random
from typing import Final, NamedTuple

from ...protos.etcdserverpb import WatchProgressRequest, WatchRequest
from ..streams.stream import SendMessage
from .reads import ReadVersion
from .watcher import Watcher, WatcherState

PROGRESS_RETRY_SECONDS: Final = 0.5
"""The retry interval. A server drops progress requests while any watch on the stream is lagging."""
REFRESH_SECONDS: Final = (6.0, 9.0)
"""The range of the jittered interval between background requests. It is below the default
``keepalive_time``, so on an idle connection a request takes the place of a ping."""
MAX_VERSION_READS: Final = 3
"""The number of attempts per stream to read the version. Some users can never read it."""

_VERSION: Final = re.compile(r"(\d+)\.(\d+)\.(\d+)(-alpha)?")
_IN_ORDER_FROM: Final = {(3, 4): 25, (3, 5): 8}


def answers_in_order(version: str | None) -> bool:
    """Return whether an etcd version sends progress responses in order with the events."""
    parsed = _VERSION.match(version or "")
    if parsed is None:
        return False
    major, minor, patch = map(int, parsed.groups()[:3])
    if (major, minor) in _IN_ORDER_FROM:
        return patch >= _IN_ORDER_FROM[major, minor]
    is_early = (major, minor, patch) == (3, 6, 0) and parsed[4] is not None
    return (major, minor) >= (3, 6) and not is_early


class Progress(NamedTuple):
    """The meaning of a progress response for one watch."""

    watcher: Watcher
    proven: int | None
    """The revision up to which all events have arrived, or None if the response proves nothing."""
    is_requested: bool
    """Whether the application is waiting for it."""


class ProgressRequests:
    """The progress requests of one stream. One request at a time serves all waiting watches."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._watchers: set[Watcher] = set()
        """The watches whose application is waiting for progress."""
        self.reset()

    def reset(self) -> None:
        """Reset the per-stream state."""
        self.sent = 0
        """The number of requests sent on this stream."""
        self._responses = 0
        self._in_order: bool | None = None
        """Whether responses on this stream are ordered with the events. None if not yet known."""
        self._is_reading_version = False
        self._version_reads_left = MAX_VERSION_READS
        self._is_refresh_due = False
        self._is_background = False
        """Whether the outstanding request was sent before any application asked for progress."""
        self.is_ignored = False
        """Whether the server has dropped the last request."""
        self.refresh_at = inf
        """The time of the next background request. Infinite if there will be none."""
        self.overdue_at = inf
        """The time at which the last request counts as dropped. Infinite if none is in flight."""

    def add(self, watcher: Watcher) -> None:
        """Request progress for this watch."""
        self._watchers.add(watcher)

    def discard(self, watcher: Watcher) -> None:
        """Stop requesting progress for this watch."""
        self._watchers.discard(watcher)

    @property
    def is_reliable(self) -> bool:
        """Whether the responses on this stream are known to advance its watches."""
        return bool(self._in_order)

    @property
    def is_wanted(self) -> bool:
        """Whether a live watch is waiting for progress. Others request it once they are live."""
        return any(watcher.state is WatcherState.LIVE for watcher in self._watchers)

    @property
    def is_due(self) -> bool:
        """Whether the application or the background refresh needs a request."""
        return self._is_refresh_due or self.is_wanted

    def schedule_refresh(self, now: float) -> None:
        """Schedule the next background request, unless there is one or it would prove nothing."""
        if self.refresh_at == inf and (self._in_order or self._version_reads_left):
            self.refresh_at = now + self._random.uniform(*REFRESH_SECONDS)

    def start_refresh_if_due(self, now: float, *, has_watches: bool) -> None:
        """Handle the refresh timer, which stops while the stream has no live watch."""
        if self.refresh_at > now:
            return
        self.refresh_at = inf
        if has_watches:
            self.refresh()
            self.schedule_refresh(now)

    def expire_request(self, now: float) -> bool:
        """Stop waiting for an overdue response, and return whether there was one."""
        if self.overdue_at > now:
            return False
        self.overdue_at, self.is_ignored = inf, True
        return True

    def refresh(self) -> None:
        """Make a background request due."""
        if not self._in_order and self._version_reads_left:
            self._in_order = None
        self._is_refresh_due = True

    def next_action(
        self, stream: int, now: float
    ) -> ReadVersion | SendMessage[WatchRequest] | None:
        """Return the next step toward getting progress, or None if there is nothing to do yet."""
        if self._in_order is False:
            self._is_refresh_due = False
        if self.overdue_at < inf or not self.is_due:
            return None
        if self._in_order is None:
            if self._is_reading_version:
                return None
            self._is_reading_version = True
            return ReadVersion(stream)
        return self._request(now, is_background=not self.is_wanted)

    def heartbeat(self, now: float) -> SendMessage[WatchRequest] | None:
        """Return a background request for any version, unless it is unlikely to get a response."""
        if self.is_ignored and self.refresh_at < inf:
            return None  # the next background request will show whether that has changed
        if self._in_order:  # it takes the place of the next one
            self.refresh_at = inf
            self.schedule_refresh(now)
        return self._request(now, is_background=True) if self.overdue_at == inf else None

    def _request(self, now: float, *, is_background: bool) -> SendMessage[WatchRequest]:
        self._is_refresh_due = self._is_refresh_due and not self._in_order
        self._is_background = is_background
        self.overdue_at = now + PROGRESS_RETRY_SECONDS
        self.sent += 1
        return SendMessage(WatchRequest(progress_request=WatchProgressRequest()))

    def version_read(self, version: str | None) -> None:
        """Record the version of the member that serves the stream, or None if it is unknown."""
        self._is_reading_version = False
        self._version_reads_left = self._version_reads_left - 1 if version is None else 0
        self._in_order = answers_in_order(version)

    def distrust(self) -> None:
        """Let no response on this stream prove anything, without reading the version."""
        self._in_order, self._version_reads_left = False, 0

    def record_response(self, revision: int, live: Iterable[Watcher]) -> list[Progress]:
        """Record a progress response, and return what it means for each watch that it covers."""
        self.overdue_at, self.is_ignored = inf, False
        self._responses += 1
        proven = revision if self._in_order else None
        covered = [each for each in live if proven is None or self._covers(each, revision)]
        satisfied = set() if self._is_background else self._watchers.intersection(covered)
        self._watchers -= satisfied
        return [Progress(watcher, proven, watcher in satisfied) for watcher in covered]

    def _covers(self, watcher: Watcher, revision: int) -> bool:
        """Return whether the latest response was definitely sent after the watch was created.

        The server handles requests in order but drops some, so the nth response belongs to the nth
        request or a later one.
        """
        return revision > watcher.created_revision or self._responses > watcher.requests_before
