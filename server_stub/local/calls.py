"""Calls to a member's status and membership services.

grpc is imported by the first call, so that it does not delay the start of members.
"""

from __future__ import annotations

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final, TypeVar

from google.protobuf.message import Message

from ...protos.etcdserverpb import AuthenticateRequest, StatusRequest, StatusResponse
from ...protos.rpc import Rpc
from ...protos.rpcs import AUTH_AUTHENTICATE, MAINTENANCE_STATUS
from .errors import LocalMemberError

if TYPE_CHECKING:
    import grpc

Request = TypeVar("Request", bound=Message)
Reply = TypeVar("Reply", bound=Message)


_WANTS_A_USER: Final = ("INVALID_ARGUMENT", "UNAUTHENTICATED")
"""The codes for a status without a user, and with a token that is not valid any more."""
_LOGIN_SECONDS: Final = 5.0
"""The minimum timeout of a login. Checking a password can take longer than a status poll allows."""


class CallFailed(LocalMemberError):
    """A call to a member that was refused or not answered."""

    def __init__(self, endpoint: str, rpc: str, code: str, text: str) -> None:
        super().__init__(f"{rpc} at {endpoint}: {code}: {text}")
        self.endpoint = endpoint
        self.rpc = rpc
        self.code = code
        """The name of the gRPC code, e.g. ``UNAVAILABLE``."""
        self.text = text

    def __reduce__(self) -> tuple[type[CallFailed], tuple[str, ...]]:
        """Support pickling, which needs this because the arguments are not just a text."""
        return type(self), (self.endpoint, self.rpc, self.code, self.text)


@dataclass(frozen=True, slots=True)
class MemberStatus:
    """A member's view of itself and of its cluster."""

    member_id: int
    cluster_id: int
    leader_id: int
    """0: it knows no leader."""
    term: int
    is_learner: bool
    commit_index: int
    applied_index: int
    revision: int
    version: str
    db_size_bytes: int
    errors: Sequence[str]

    @property
    def is_leader(self) -> bool:
        """Whether it considers itself the leader; an isolated member may be wrong."""
        return self.leader_id == self.member_id

    @classmethod
    def of(cls, reply: StatusResponse) -> MemberStatus:
        """Convert a reply of the Maintenance service."""
        return cls(
            member_id=reply.header.member_id,
            cluster_id=reply.header.cluster_id,
            leader_id=reply.leader,
            term=reply.raftTerm,
            is_learner=reply.isLearner,
            commit_index=reply.raftIndex,
            applied_index=reply.raftAppliedIndex,
            revision=reply.header.revision,
            version=reply.version,
            db_size_bytes=reply.dbSize,
            errors=tuple(reply.errors),
        )


@dataclass(slots=True)
class Login:
    """The user to ask members as, once they ask for one; its token is good for all of them."""

    username: str
    password: str = field(repr=False)
    token: str = field(default="", repr=False)

    def renew(self, endpoint: str, timeout_seconds: float) -> None:
        """Get a new token from a member; raises ``CallFailed``."""
        request = AuthenticateRequest(name=self.username, password=self.password)
        self.token = call(endpoint, AUTH_AUTHENTICATE, request, timeout_seconds).token


def status_of(endpoint: str, timeout_seconds: float, login: Login | None = None) -> MemberStatus:
    """Return the status of one member; raises ``CallFailed``."""
    rpc, request = MAINTENANCE_STATUS, StatusRequest()
    token = "" if login is None else login.token
    try:
        return MemberStatus.of(call(endpoint, rpc, request, timeout_seconds, token))
    except CallFailed as failed:
        if login is None or failed.code not in _WANTS_A_USER:
            raise
    login.renew(endpoint, max(timeout_seconds, _LOGIN_SECONDS))
    return MemberStatus.of(call(endpoint, rpc, request, timeout_seconds, login.token))


def statuses_of(
    endpoints: Sequence[str], timeout_seconds: float, login: Login | None = None
) -> list[MemberStatus | None]:
    """Return the status of several members, asked in parallel; None for those that fail."""

    def ask(endpoint: str) -> MemberStatus | None:
        try:
            return status_of(endpoint, timeout_seconds, login)
        except CallFailed:
            return None

    with ThreadPoolExecutor(max(len(endpoints), 1)) as threads:
        return list(threads.map(ask, endpoints))


def call(
    endpoint: str,
    rpc: Rpc[Request, Reply],
    request: Request,
    timeout_seconds: float,
    token: str = "",
) -> Reply:
    """Call a unary method of one member; raises ``CallFailed``."""
    import grpc

    metadata = (("token", token),) if token else ()
    with _channel(endpoint) as channel:
        try:
            reply: Reply = _stub(channel, rpc)(request, timeout=timeout_seconds, metadata=metadata)
        except grpc.RpcError as error:
            failure: Any = error
            code, text = failure.code().name, failure.details()
            raise CallFailed(endpoint, rpc.name, code, text) from error
        return reply


def _channel(endpoint: str) -> grpc.Channel:
    import grpc

    return grpc.insecure_channel(
        endpoint,
        options=(("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0)),
    )


def _stub(channel: grpc.Channel, rpc: Rpc[Any, Any]) -> Any:
    return channel.unary_unary(
        rpc.path,
        request_serializer=rpc.request.SerializeToString,
        response_deserializer=rpc.reply.FromString,
    )
