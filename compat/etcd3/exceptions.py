"""python-etcd3's exceptions. Other status codes raise ``grpc.RpcError``."""


class Etcd3Exception(Exception):
    """Base class of the exceptions in this module."""


class WatchTimedOut(Etcd3Exception):
    """A watch was not created in time, or received no event in time."""


class InternalServerError(Etcd3Exception):
    """The call failed with status INTERNAL."""


class ConnectionFailedError(Etcd3Exception):
    """The call failed with status UNAVAILABLE: no member was reachable or able to serve it."""

    def __str__(self) -> str:
        return "etcd connection failed"


class ConnectionTimeoutError(Etcd3Exception):
    """The call failed with status DEADLINE_EXCEEDED."""

    def __str__(self) -> str:
        return "etcd connection timeout"


class PreconditionFailedError(Etcd3Exception):
    """The call failed with status FAILED_PRECONDITION."""


class RevisionCompactedError(Etcd3Exception):
    """A watch needs compacted revisions. The oldest available one is ``compacted_revision``."""

    def __init__(self, compacted_revision: int) -> None:
        super().__init__(compacted_revision)
        self.compacted_revision = compacted_revision


class NoServerAvailableError(Etcd3Exception):
    """An exception that is never raised, because a failed endpoint is reused once it responds."""
