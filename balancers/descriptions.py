"""The descriptions of requests, outcomes and members that a balancer receives."""

from dataclasses import dataclass, field
from enum import Enum, IntEnum, auto
from typing import NamedTuple, Protocol, TypeAlias

Endpoint: TypeAlias = str
"""A member's normalized client URL, such as ``http://10.0.0.1:2379``."""


class Consistency(Enum):
    """The consistency that a call requires of the member that serves it."""

    QUORUM = auto()
    """The member must reach the leader: writes, linearizable reads, watches and leases."""
    ANY_MEMBER = auto()
    """Any member can serve the call, even a learner: serializable reads and Status."""


class Failure(Enum):
    """The kind of a call's failure, in as much detail as a balancer needs."""

    NOT_SENT = auto()
    """There was no connection."""
    BROKEN = auto()
    """The connection was lost during the call."""
    TIMED_OUT = auto()
    """The attempt's deadline passed, or the member responded with "request timed out"."""
    UNAVAILABLE = auto()
    """The member cannot serve the call now: it has no leader, is stopping or is a learner."""
    REFUSED = auto()
    """The member returned an error that is unrelated to its health."""
    CANCELLED = auto()
    """The caller canceled the call, which says nothing about the member's health."""


class RequestKind(IntEnum):
    """The kind of a request. The values count from 0, so they can index a list."""

    WRITE = 0
    """A request that goes through the Raft log, and therefore through the leader."""
    LINEARIZABLE_READ = 1
    """A read that needs a voting member, and usually the leader's confirmation."""
    SERIALIZABLE_READ = 2
    """A read that a member serves from its own data, including Status."""
    STREAM = 3
    """A watch, a lease keep-alive or a download."""


@dataclass(frozen=True, slots=True)
class PickInfo:
    """Description of the request that needs an endpoint, like grpc-go's ``PickInfo``."""

    kind: RequestKind
    """The kind of request."""
    is_small: bool = False
    """Whether the request is a routine write or a read of single keys, so that its latency
    describes the member rather than the request."""
    min_revision: int = 0
    """The revision that the member should have reached to serve a serializable read."""
    is_extra: bool = False
    """Whether the call can do without this attempt, which is a hedge or a search for newer data.
    Return None rather than an endpoint that was already tried."""
    is_bulky: bool = False
    """Whether the request is a write with a payload that a slow link would take long to carry."""
    consistency: Consistency = field(init=False)
    """The consistency that follows from ``kind``."""

    def __post_init__(self) -> None:
        is_local = self.kind is RequestKind.SERIALIZABLE_READ
        need = Consistency.ANY_MEMBER if is_local else Consistency.QUORUM
        object.__setattr__(self, "consistency", need)


class ResponseHeader(Protocol):
    """The header of an etcd response. A field is 0 if the server did not set it."""

    @property
    def cluster_id(self) -> int:
        """The ID of the cluster."""
        ...

    @property
    def member_id(self) -> int:
        """The ID of the member that responded."""
        ...

    @property
    def revision(self) -> int:
        """The revision of the member's store."""
        ...

    @property
    def raft_term(self) -> int:
        """The member's Raft term."""
        ...


class DoneInfo(NamedTuple):
    """The outcome of a picked request, like grpc-go's ``DoneInfo``."""

    request: PickInfo
    """The description that the endpoint was picked for."""
    failure: Failure | None
    """The kind of failure, or None if the request succeeded."""
    seconds: float
    """The duration of the attempt."""
    header: ResponseHeader | None = None
    """The response header, if there is one. It keeps the whole response alive, so do not store it.
    """
    lost_to_hedge: bool = False
    """Whether the attempt was canceled because another member responded first, to its hedge or to a
    duplicate of a large read. The connection may stay busy for a while."""


@dataclass(frozen=True, slots=True)
class Health:
    """The result of a probe."""

    serving: bool
    """Whether grpc.health.v1 reports SERVING or the member has no health service. False if the
    member did not respond."""
    has_leader: bool = True
    """Whether the member has a leader and passed the linearizable read, if one was sent."""
    learner: bool = False
    """Whether the member is a learner."""
    corrupt: bool = False
    """Whether the member has a CORRUPT alarm."""
    raft_term: int = 0
    """The member's Raft term, or 0 if unknown."""
    applied_index: int = 0
    """The member's applied Raft index, or 0 if unknown."""
    reason: str = ""
    """Human-readable reason why the member is unhealthy."""
    answered: bool = True
    """Whether the member responded at all."""
    leads: bool | None = None
    """Whether the member is the leader, or None if the probe did not check."""


class Identity(NamedTuple):
    """The server behind a new connection. An ID is 0 if the server did not report it."""

    cluster_id: int = 0
    """The ID of its cluster."""
    member_id: int = 0
    """The ID of the member."""
    is_learner: bool = False
    """Whether the member is a learner."""
    seconds: float = 0.0
    """How long the server took to respond."""
