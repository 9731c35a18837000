"""The kind of server behind a watch stream, and the workarounds that it needs. No I/O.

etcd uses the watch IDs that the client assigns. etcd's grpc-proxy ignores them, and other
implementations may not accept them at all. So the first create requests of a stream reveal its
server (server_profile.py):

1. The server assigns the first ID. etcd and grpc-proxy count from 0 on every stream. An emulation
   shows in this response.
2. If that ID is 0, the client assigns the next one.
3. If the server uses it, further requests are pipelined. Otherwise the server is grpc-proxy.

A rejection with a cluster ID also rules out grpc-proxy, which makes its own.

Through grpc-proxy, a watch gets a private range (private_range.py) and is checked when it is silent
(silence.py). On an emulation, a watch needs a start revision, and progress proves nothing at once.
"""

from enum import Enum, auto
from itertools import count
from random import Random
from typing import Final

from ...protos.etcdserverpb import ResponseHeader, WatchResponse
from ..server_profile import Profile, profile_of
from .private_range import NONCE_BYTES
from .silence import SilenceChecks
from .watcher import Watcher

FIRST_ASSIGNED_ID: Final = 1_000_000
"""Far above the ID that a server would choose for the second watch on a stream."""
AUTO_ID: Final = 0


class _Mode(Enum):
    STARTING = auto()
    PROBING = auto()
    PIPELINED = auto()
    SERIAL = auto()


class Quirks:
    """The differences between etcd and the servers of one machine's streams."""

    def __init__(self, random: Random) -> None:
        self._random = random
        self._ids = count(FIRST_ASSIGNED_ID)
        self._mode = _Mode.STARTING
        self.profile: Profile | None = None
        """The kind of server that serves this stream, or None until a response has revealed it."""
        self.expected: Profile | None = None
        """The latest profile that was found. This outlasts the stream."""
        self.silences = SilenceChecks()

    # Recognizing the server

    def stream_opened(self, hint: Profile) -> None:
        """Start over, because a new stream may lead to a different kind of server."""
        self._ids, self._mode, self.profile = count(FIRST_ASSIGNED_ID), _Mode.STARTING, None
        if hint is Profile.EMULATION:  # the first watch would otherwise fetch its whole history
            self.expected = hint

    def next_id(self) -> int:
        """Return the watch ID for the next create request."""
        return next(self._ids) if self._mode in (_Mode.PROBING, _Mode.PIPELINED) else AUTO_ID

    def rejected(self, header: ResponseHeader) -> None:
        """Learn from the rejection of a create request."""
        if self.profile is None and header.cluster_id:
            self.profile = self.expected = Profile.ETCD

    def created(self, header: ResponseHeader, *, has_requested_id: bool) -> None:
        """Learn from the creation of a watch."""
        if self._mode is _Mode.PROBING:
            self._mode = _Mode.PIPELINED if has_requested_id else _Mode.SERIAL
            self.profile = self.expected = Profile.ETCD if has_requested_id else Profile.GRPC_PROXY
        elif self._mode is not _Mode.STARTING:
            return
        elif has_requested_id and header.revision:
            self._mode = _Mode.PROBING
            if self.expected is Profile.EMULATION:
                self.expected = None
        else:
            self._mode = _Mode.SERIAL
            self.profile = self.expected = profile_of(header)

    @property
    def is_undecided(self) -> bool:
        """Whether the next create request will tell etcd from grpc-proxy."""
        return self.profile is None and self._mode is _Mode.PROBING

    @property
    def may_pipeline(self) -> bool:
        """Whether created responses can be matched with several requests in flight."""
        return self._mode is _Mode.PIPELINED

    # grpc-proxy

    @property
    def is_proxied(self) -> bool:
        """Whether the server is expected to be grpc-proxy."""
        return self.expected is Profile.GRPC_PROXY

    @property
    def takes_progress_requests(self) -> bool:
        """Whether the server is known not to be grpc-proxy, which they can crash."""
        return self.profile in (Profile.ETCD, Profile.EMULATION)

    def nonce(self) -> bytes | None:
        """Return the nonce for a private range, if the next watch needs one."""
        return self._random.randbytes(NONCE_BYTES) if self.is_proxied else None

    def may_skip_events(self, watcher: Watcher, created: ResponseHeader) -> bool:
        """Return whether a watch must be created again, with a start or a private range."""
        if self.lacks_start(watcher):
            return True
        if self.is_proxied:
            return not (watcher.private or watcher.must_share)
        return self.is_undecided and (watcher.is_far_behind(created) or watcher.is_made_up(created))

    def may_be_merged(self, watcher: Watcher, header: ResponseHeader) -> bool:
        """Return whether grpc-proxy may drop the rest of a shared range's history."""
        is_shared = (self.is_proxied or self.is_undecided) and watcher.private is None
        return is_shared and watcher.next_revision <= header.revision

    def accepted(self, watcher: Watcher, now: float) -> None:
        """Start or stop the silence checks of a watch that has become live."""
        if self.is_proxied:
            self.silences.heard(watcher, watcher.next_revision - 1, now)
        else:
            self.silences.discard(watcher)

    def heard(self, watcher: Watcher, response: WatchResponse, now: float) -> None:
        """Postpone the silence check of a watch that has received events."""
        if self.expected is Profile.GRPC_PROXY and response.events:  # saves a call per response
            self.silences.heard(watcher, response.events[-1].kv.mod_revision, now)

    # Emulations

    def lacks_start(self, watcher: Watcher) -> bool:
        """Return whether a watch starts now, on a server that cannot say when that is."""
        return self.expected is Profile.EMULATION and not watcher.next_revision

    def proven_by(self, watcher: Watcher, progress: ResponseHeader, now: float) -> int | None:
        """Return the revision that a periodic notification proves, or record it for later."""
        if self.profile is not Profile.EMULATION:
            return progress.revision
        watcher.progressed_early(progress.revision, now)
        return None
