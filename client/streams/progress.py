"""Watch progress requests. No I/O.

An unsolicited progress notification shares a queue with the watch's events, so it proves that all
earlier events have arrived. The response to a progress request proves this only since etcd 3.4.25
and 3.5.8. Older versions respond with the store's current revision, ahead of events that are queued
or not yet read for a lagging watch (etcd issue 15220). The client therefore reads the member's
version first. A response from an older member is capped at the watch's current position.

A response proves nothing about a watch that was created after the request, even if it arrives after
that watch's created response.
"""

from __future__ import annotations

import re
from typing import Final

from ...protos.etcdserverpb import WatchProgressRequest, WatchRequest
from .stream import ReadVersion, SendMessage
from .watcher import Watcher, WatcherState

PROGRESS_RETRY_SECONDS: Final = 0.5
"""The retry interval. A server drops progress requests while any watch on the stream is lagging."""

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


class ProgressRequests:
    """The progress requests of one stream. One request at a time serves all waiting watches."""

    def __init__(self) -> None:
        self._watchers: set[Watcher] = set()
        """The watches that are waiting for progress."""
        self.reset()

    def reset(self) -> None:
        """Reset the per-stream state after a new stream opens."""
        self.sent = 0
        """The number of requests sent on this stream."""
        self._responses = 0
        self._in_order: bool | None = None
        """Whether responses on this stream are ordered with the events. None if not yet known."""
        self._is_reading_version = False
        self._retry_at: float | None = None

    def add(self, watcher: Watcher) -> None:
        """Request progress for this watch."""
        self._watchers.add(watcher)

    def discard(self, watcher: Watcher) -> None:
        """Stop requesting progress for this watch."""
        self._watchers.discard(watcher)

    @property
    def is_wanted(self) -> bool:
        """Whether a live watch is waiting for progress. Others request it once they are live."""
        return any(watcher.state is WatcherState.LIVE for watcher in self._watchers)

    @property
    def retry_at(self) -> float | None:
        """The time at which to resend the request, or None if no response is outstanding."""
        return self._retry_at if self.is_wanted else None

    def next_action(
        self, stream: int, now: float
    ) -> ReadVersion | SendMessage[WatchRequest] | None:
        """Return the next step toward getting progress, or None if there is nothing to do yet."""
        if not self.is_wanted:
            return None
        if self._in_order is None:
            if self._is_reading_version:
                return None
            self._is_reading_version = True
            return ReadVersion(stream)
        if self._retry_at is not None and self._retry_at > now:
            return None
        self._retry_at = now + PROGRESS_RETRY_SECONDS
        self.sent += 1
        return SendMessage(WatchRequest(progress_request=WatchProgressRequest()))

    def version_read(self, version: str | None) -> None:
        """Record the version of the member that serves the stream, or None if it is unknown."""
        self._is_reading_version = False
        self._in_order = answers_in_order(version)

    def record_response(self, revision: int) -> list[Watcher]:
        """Record a progress response, and return the watches that it satisfies."""
        self._retry_at = None
        self._responses += 1
        done: list[Watcher] = []
        for watcher in [each for each in self._watchers if each.state is WatcherState.LIVE]:
            if self._in_order and not self._covers(watcher, revision):
                continue
            proven = revision if self._in_order else min(revision, watcher.next_revision - 1)
            self._watchers.discard(watcher)
            watcher.progressed(proven)
            done.append(watcher)
        return done

    def _covers(self, watcher: Watcher, revision: int) -> bool:
        """Return whether the latest response was definitely sent after the watch was created.

        The server handles requests in order but drops some, so the nth response belongs to the nth
        request or a later one.
        """
        return revision > watcher.created_revision or self._responses > watcher.requests_before
