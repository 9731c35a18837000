"""python-etcd3's errors. Calls that fail with other codes raise a ``grpc.RpcError``."""

from __future__ import annotations


class Etcd3Exception(Exception):
    """The base class of these errors."""


class WatchTimedOut(Etcd3Exception):
    """A watch was not created in time, or had no event in time."""


class InternalServerError(Etcd3Exception):
    """The server has answered INTERNAL."""


class ConnectionFailedError(Etcd3Exception):
    """No member could be reached, or could serve the call: UNAVAILABLE."""

    def __str__(self) -> str:
        return "etcd connection failed"


class ConnectionTimeoutError(Etcd3Exception):
    """There was no answer in time: DEADLINE_EXCEEDED."""

    def __str__(self) -> str:
        return "etcd connection timeout"


class PreconditionFailedError(Etcd3Exception):
    """The server has answered FAILED_PRECONDITION."""


class RevisionCompactedError(Etcd3Exception):
    """A watch needs revisions from before ``compacted_revision``, which are gone."""

    def __init__(self, compacted_revision: int) -> None:
        super().__init__(compacted_revision)
        self.compacted_revision = compacted_revision


class NoServerAvailableError(Etcd3Exception):
    """Never raised: an endpoint that has failed is used again as soon as it answers."""
