"""The proof that a snapshot has every write that was acknowledged before it was requested.

A member serves a snapshot from its own store, even if it is partitioned or far behind. So each
attempt begins with a linearizable read on the same connection, which a member serves only after it
has caught up with a quorum. The read works in every release, and during a NOSPACE alarm.

A gRPC proxy can send the read and the snapshot to different members, and etcd's stream names
neither its member nor its revision. So the snapshot also requires a leader, which makes a
partitioned member reject it, and its data must contain the revision of the read.
"""

import re
from typing import Final

from ...balancers.api import Consistency
from ...protos.errors import PERMISSION_DENIED, Code
from ...protos.etcdserverpb import RangeRequest, RangeResponse, TxnRequest
from ...protos.rpcs import KV_RANGE, KV_TXN, MAINTENANCE_SNAPSHOT
from ..arguments import Duration
from ..channel.checks.requests import DEFAULT_KEY
from ..channel.subchannel import Subchannel
from ..errors import (
    CallError,
    Corrupt,
    LearnerCannotServe,
    NoLeader,
    StaleRead,
    TimedOut,
    Unavailable,
    WrongCluster,
)
from ..interceptors.caller import Caller
from ..metadata import override
from ..runtime.flow import REQUIRE_LEADER, AttemptFailed, Flow, Metadata, Send, Sleep

REPLICATION_SECONDS: Final = 0.1
"""The time in which the read's revision reaches the other members of a healthy cluster."""
EMPTY_REVISION: Final = 1
"""The revision of a store that was never written to. No record has it."""

# The database stores each change under its revision: eight bytes, "_" and an index from 0
# (server/storage/mvcc/revision.go). It stores the revision of a compaction in the same form.
_FIRST_CHANGE: Final = b"_" + bytes(8)
_COMPACTION: Final = re.compile(rb"scheduledCompactRev(.{8})_", re.DOTALL)
_OVERLAP_BYTES: Final = 32
"""More than the length of either pattern, which may span two chunks."""

_NO_PROOF: Final = (LearnerCannotServe, Corrupt, TimedOut, Unavailable)
_ALLOW_STALE: Final = (
    "accept a snapshot that may lack acknowledged writes with allow_stale=True,"
    " or 'pinwheel snapshot save --allow-stale'"
)


class FreshnessCheck:
    """The proof for one download."""

    def __init__(self) -> None:
        self._is_unproven = False
        """Whether the latest read has failed."""
        self._missing_revision = 0
        """The revision of the read until the data has shown it, and 0 afterward."""
        self._overlap = b""
        self._cluster_id = 0
        """The cluster that a named endpoint must belong to, or 0."""

    def find_cluster(self, caller: Caller, timeout: Duration | None) -> Flow[None]:
        """Learn the client's cluster, because a named endpoint bypasses the cluster ID check.

        Raises:
            WrongCluster: That check admits no endpoint.
        """
        if caller.channel.pool.checks_identity:
            response = yield from caller.internal().invoke(
                KV_TXN, TxnRequest(), timeout, need=Consistency.ANY_MEMBER
            )
            self._cluster_id = response.header.cluster_id

    def prepare(self, subchannel: Subchannel, metadata: Metadata, seconds: float) -> Flow[Metadata]:
        """Wait until a member is current, and return the stream's metadata.

        Raises:
            AttemptFailed: The member has no quorum, or is a learner.
            WrongCluster: The member belongs to another cluster than the client.
        """
        self._is_unproven = True
        metadata = override(REQUIRE_LEADER, metadata)
        request = RangeRequest(key=DEFAULT_KEY, count_only=True)
        try:
            response = yield Send(subchannel, KV_RANGE, request, seconds, metadata)
        except AttemptFailed as failed:
            if failed.text != PERMISSION_DENIED.text:
                raise
            # etcd checks permissions after the quorum, so leave the denial to the snapshot
            response = RangeResponse()
        self._is_unproven = False
        found = response.header.cluster_id
        if self._cluster_id and found not in (0, self._cluster_id):
            raise WrongCluster(
                f"the member belongs to cluster {found:x}, but the client uses"
                f" {self._cluster_id:x}; to save it anyway, pass allow_stale=True",
                code=Code.FAILED_PRECONDITION,
                rpc=MAINTENANCE_SNAPSHOT.path,
                endpoint=subchannel.endpoint.url,
            )
        if response.header.revision > EMPTY_REVISION:
            self._missing_revision = response.header.revision
            yield Sleep(REPLICATION_SECONDS)
        return metadata

    def receive(self, blob: bytes) -> None:
        """Look for the revision of the read in the next chunk."""
        if not self._missing_revision:
            return
        data, wanted = self._overlap + blob, self._missing_revision.to_bytes(8)
        self._overlap = data[-_OVERLAP_BYTES:]
        # A compaction since the read may have removed its revision
        is_compacted = any(found >= wanted for found in _COMPACTION.findall(data))
        if is_compacted or wanted + _FIRST_CHANGE in data:
            self._missing_revision = 0

    def finish(self) -> None:
        """Raise StaleRead if the complete snapshot lacks the revision of the read."""
        if self._missing_revision:
            raise StaleRead(
                f"the snapshot lacks revision {self._missing_revision}, so it came from a member"
                " that is behind",
                code=Code.FAILED_PRECONDITION,
                rpc=MAINTENANCE_SNAPSHOT.path,
                attempts=1,
                advice=f"try again, connect to the members without a proxy, or {_ALLOW_STALE}",
            )

    def explain(self, error: CallError) -> None:
        """Name the way out in the error of a download that has failed for lack of the proof."""
        if isinstance(error, NoLeader) or (self._is_unproven and isinstance(error, _NO_PROOF)):
            error.advice = (
                "only a voting member with a quorum can prove that it is current; use one, or"
                f" {_ALLOW_STALE}"
            )
