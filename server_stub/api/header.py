"""Response headers."""

from ...protos.etcdserverpb import RangeResponse, ResponseHeader
from ..mvcc.store import Store
from ..raft.core import Raft


class Headers:
    """The source of the cluster ID, member ID, Raft term and revision in every response."""

    def __init__(self, cluster_id: int, raft: Raft, store: Store) -> None:
        self._cluster_id = cluster_id
        self._raft = raft
        self._store = store
        self._serialized = b""
        self._serialized_at: tuple[int, int] | None = None

    def of_now(self) -> ResponseHeader:
        """Return a header with the current revision."""
        header = ResponseHeader()
        self.fill(header)
        return header

    def serialized(self) -> bytes:
        """Return a serialized response that has only a header, with the current revision."""
        now = self._raft.term, self._store.revision
        if now != self._serialized_at:
            self._serialized = RangeResponse(header=self.of_now()).SerializeToString()
            self._serialized_at = now
        return self._serialized

    def fill(self, header: ResponseHeader) -> None:
        """Fill in a header, keeping its revision if it has one.

        The response to a log entry carries the revision that the entry created, even if later
        entries were applied before it is sent.
        """
        header.cluster_id = self._cluster_id
        header.member_id = self._raft.id
        header.raft_term = self._raft.term
        if not header.revision:
            header.revision = self._store.revision
