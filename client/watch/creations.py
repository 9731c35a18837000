"""The create requests of one watch stream, and the matching of their responses. No I/O.

A created response does not name its keys, so requests can be pipelined only if the server uses the
watch IDs that the client assigns. etcd does, and responds in request order. A rejection may carry
the ID -1, and belongs to the oldest request.

etcd's grpc-proxy ignores assigned IDs and responds out of order, and other implementations may not
accept assigned IDs at all. Each stream therefore starts with one request at a time:

1. The server assigns the first ID. etcd and grpc-proxy count from 0 on every stream.
2. If that ID is 0, the client assigns the next one.
3. If the server uses it, further requests are pipelined. Otherwise the server is grpc-proxy.

A stream with a single watch does not get that far by itself, so it sends *probes*: watches without
events that are canceled at once. A rejection with a cluster ID also rules out grpc-proxy, which
makes its own. An emulation (server_profile.py) shows in its first response.

A *ping* (heartbeat.py) is a create request too. It is always alone in flight.
"""

from collections import OrderedDict
from enum import Enum, auto
from itertools import count
from math import inf
from typing import Final

from ...protos.etcdserverpb import WatchCreateRequest, WatchResponse
from ..server_profile import Profile, profile_of
from .watcher import Watcher

CREATE_TIMEOUT_SECONDS: Final = 5.0
"""The stream fails over if a member responds to none of its create requests for this long."""
MAX_IN_FLIGHT: Final = 128
"""The capacity of etcd's queue of created responses. A new watch waits behind at most this many."""
FIRST_ASSIGNED_ID: Final = 1_000_000
"""Far above the ID that a server would choose for the second watch on a stream."""
AUTO_ID: Final = 0
MAX_PROBES: Final = 2
"""One for each step that precedes pipelining. The server may reject them."""


class _Mode(Enum):
    STARTING = auto()
    PROBING = auto()
    PIPELINED = auto()
    SERIAL = auto()


class Creations:
    """The watches that are waiting to be created, and those whose request is in flight."""

    def __init__(self) -> None:
        self._new: OrderedDict[Watcher, None] = OrderedDict()
        """The watches that an application is waiting to open. They go first."""
        self._resuming: OrderedDict[Watcher, None] = OrderedDict()
        self._in_flight: dict[int, Watcher] = {}
        """In request order. The application may have closed these watches since."""
        self._ids = count(FIRST_ASSIGNED_ID)
        self._mode = _Mode.STARTING
        self.deadline = inf
        """The time at which to abandon the stream. Infinite if no request is in flight."""
        self.profile: Profile | None = None
        """The kind of server that serves this stream, or None until a response has revealed it."""
        self.expected: Profile | None = None
        """The latest profile that was found. This outlasts the stream."""
        self._may_pipeline = True
        self._probes = 0
        self._is_pinging = False

    def __bool__(self) -> bool:
        return bool(self._new or self._resuming or self._in_flight)

    @property
    def watchers(self) -> list[Watcher]:
        """All watches, including closed ones whose request is in flight."""
        return [*self._in_flight.values(), *self._new, *self._resuming]

    @property
    def is_proxied(self) -> bool:
        """Whether the server is expected to be grpc-proxy."""
        return self.expected is Profile.GRPC_PROXY

    @property
    def is_undecided(self) -> bool:
        """Whether the server may be grpc-proxy, which the next create request will reveal."""
        return not (self.is_proxied or self.profile) and self._mode is _Mode.PROBING

    @property
    def awaiting_revision(self) -> list[Watcher]:
        """The watches that cannot be created until the client has read the current revision."""
        return [each for each in self._new if self.lacks_start(each)]

    def lacks_start(self, watcher: Watcher) -> bool:
        """Return whether a watch starts now, on a server that cannot say when that is."""
        return self.expected is Profile.EMULATION and not watcher.next_revision

    def add(self, watcher: Watcher, *, goes_last: bool = False) -> None:
        """Queue a watch. One whose rejection ends the stream goes last, or it starves the rest."""
        (self._resuming if watcher.created or goes_last else self._new)[watcher] = None

    def discard(self, watcher: Watcher) -> None:
        """Remove a watch, unless its request is in flight."""
        self._new.pop(watcher, None)
        self._resuming.pop(watcher, None)

    def stream_opened(self, hint: Profile, *, may_pipeline: bool) -> None:
        """Start over, because a new stream may lead to a different kind of server."""
        self._ids = count(FIRST_ASSIGNED_ID)
        self._mode, self._may_pipeline = _Mode.STARTING, may_pipeline
        self._probes, self._is_pinging, self.profile = 0, False, None
        if hint is Profile.EMULATION:  # the first watch would otherwise fetch its whole history
            self.expected = hint

    def _record_profile(self, profile: Profile) -> None:
        """Record the kind of server that serves this stream."""
        self.profile = self.expected = profile

    def postpone_deadline(self, now: float) -> None:
        """Restart the timeout of the requests in flight, because the stream may only be busy."""
        self.deadline = max(self.deadline, now + CREATE_TIMEOUT_SECONDS)

    def try_start_ping(self) -> bool:
        """Return whether to send a ping. A request in flight makes it unnecessary."""
        if self._in_flight or self._is_pinging:
            return False
        self._is_pinging = True
        return True

    def try_start_probe(self) -> bool:
        """Return whether to send a create request just to find out the kind of server."""
        if self or self.profile or self._probes or self._mode is not _Mode.PROBING:
            return False
        self._probes += 1
        return True

    def try_start_probe_before_replay(self, stream: int) -> Watcher | None:
        """Return the next watch to resume, if a probe must precede it.

        A replay is unsafe through grpc-proxy (replay.py), and the first stream may have ended
        before it revealed the kind of server.
        """
        if self.expected is not None or self._in_flight or self._new or not self._resuming:
            return None
        if self._probes >= MAX_PROBES:
            return None
        watcher = next(iter(self._resuming))
        if not watcher.needs_replay(stream):
            return None
        self._probes += 1
        return watcher

    def stream_lost(self) -> list[Watcher]:
        """Remove and return the watches whose request was in flight."""
        unanswered, self._in_flight, self.deadline = self._in_flight, {}, inf
        return list(unanswered.values())

    def start_next(self, now: float) -> tuple[Watcher, int] | None:
        """Return the next watch to create and the ID to request, or None if it has to wait."""
        queue = self._new or self._resuming
        limit = MAX_IN_FLIGHT if self._mode is _Mode.PIPELINED and self._may_pipeline else 1
        if not queue or len(self._in_flight) >= limit or self.lacks_start(next(iter(queue))):
            return None
        self.deadline = min(self.deadline, now + CREATE_TIMEOUT_SECONDS)
        if self._is_pinging:
            return None
        watcher, _ = queue.popitem(last=False)
        assigns = self._mode in (_Mode.PROBING, _Mode.PIPELINED)
        watch_id = next(self._ids) if assigns else AUTO_ID
        self._in_flight[watch_id] = watcher
        return watcher, watch_id

    def finish(self, response: WatchResponse, now: float) -> Watcher | None:
        """Remove and return the watch that a created response is for, or None for a ping."""
        if self.profile is None and response.canceled and response.header.cluster_id:
            self._record_profile(Profile.ETCD)
        if not self._in_flight:
            self._is_pinging, self.deadline = False, inf
            return None
        has_requested_id = response.watch_id in self._in_flight
        watch_id = response.watch_id if has_requested_id else next(iter(self._in_flight))
        watcher = self._in_flight.pop(watch_id)
        self.deadline = now + CREATE_TIMEOUT_SECONDS if self._in_flight else inf
        if not response.canceled and self._mode in (_Mode.STARTING, _Mode.PROBING):
            self._take_step(response, has_requested_id=has_requested_id)
        return watcher

    def _take_step(self, created: WatchResponse, *, has_requested_id: bool) -> None:
        """Choose the next mode, and record the profile if the response reveals it."""
        if self._mode is _Mode.PROBING:
            self._mode = _Mode.PIPELINED if has_requested_id else _Mode.SERIAL
            self._record_profile(Profile.ETCD if has_requested_id else Profile.GRPC_PROXY)
        elif has_requested_id and created.header.revision:
            self._mode = _Mode.PROBING
            if self.expected is Profile.EMULATION:
                self.expected = None
        else:
            self._mode = _Mode.SERIAL
            self._record_profile(profile_of(created.header))


def probe_for(watcher: Watcher) -> Watcher:
    """Return a watch without events on the same keys, which the user may therefore read."""
    keys = watcher.request
    no_events = WatchCreateRequest.NOPUT, WatchCreateRequest.NODELETE
    request = WatchCreateRequest(key=keys.key, range_end=keys.range_end, filters=no_events)
    return Watcher(request, buffer_events=1)
