"""Status and membership RPCs to local members.

grpc is imported on the first call, so that the import does not delay member startup.
"""

from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from google.protobuf.message import Message
lazy import grpc

from ...protos.etcdserverpb import AuthenticateRequest, StatusRequest, StatusResponse
from ...protos.rpc import Rpc
from ...protos.rpcs import AUTH_AUTHENTICATE, MAINTENANCE_STATUS
from .certificates import ClientSettings
from .errors import LocalMemberError

_LOGIN_REQUIRED_CODES: Final = ("INVALID_ARGUMENT", "UNAUTHENTICATED")
"""The status codes for a missing token and for an invalid one."""
_LOGIN_SECONDS: Final = 5.0
"""The minimum login timeout. A password check can outlast the timeout of a status poll."""


class CallFailed(LocalMemberError):
    """An RPC that a local member rejected or did not respond to.

    Args:
        endpoint: The member's ``host:port``.
        rpc: The name of the RPC.
        code: The name of the gRPC status code.
        text: The gRPC status message.
    """

    def __init__(self, endpoint: str, rpc: str, code: str, text: str) -> None:
        super().__init__(f"{rpc} at {endpoint}: {code}: {text}")
        self.endpoint = endpoint
        self.rpc = rpc
        self.code = code
        """The name of the gRPC status code, such as ``UNAVAILABLE``."""
        self.text = text

    def __reduce__(self) -> tuple[type[CallFailed], tuple[str, ...]]:
        """Support pickling. The default would pass only the message to the constructor."""
        return type(self), (self.endpoint, self.rpc, self.code, self.text)


@dataclass(frozen=True, slots=True)
class MemberStatus:
    """A member's view of itself and of its cluster."""

    member_id: int
    cluster_id: int
    leader_id: int
    """The leader's member ID, or 0 if the member knows no leader."""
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
        """Whether the member considers itself the leader. A partitioned member may be wrong."""
        return self.leader_id == self.member_id

    @classmethod
    def of(cls, reply: StatusResponse) -> MemberStatus:
        """Convert a ``Maintenance.Status`` response.

        Args:
            reply: The protobuf response.

        Returns:
            The equivalent status.
        """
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
    """Credentials and their cached token, which is valid on every member of the cluster."""

    username: str
    password: str = field(repr=False)
    token: str = field(default="", repr=False)

    def renew(
        self, endpoint: str, timeout_seconds: float, tls: ClientSettings | None = None
    ) -> None:
        """Fetch a new token from a member. Raises ``CallFailed``."""
        request = AuthenticateRequest(name=self.username, password=self.password)
        self.token = call(endpoint, AUTH_AUTHENTICATE, request, timeout_seconds, tls=tls).token


def status_of(
    endpoint: str,
    timeout_seconds: float,
    login: Login | None = None,
    tls: ClientSettings | None = None,
) -> MemberStatus:
    """Return one member's status. Raises ``CallFailed``."""
    reply = call_as(login, endpoint, MAINTENANCE_STATUS, StatusRequest(), timeout_seconds, tls)
    return MemberStatus.of(reply)


def call_as[Request: Message, Reply: Message](
    login: Login | None,
    endpoint: str,
    rpc: Rpc[Request, Reply],
    request: Request,
    timeout_seconds: float,
    tls: ClientSettings | None = None,
) -> Reply:
    """Send a unary RPC, and log in and resend it if it needs a new token. Raises ``CallFailed``."""
    token = "" if login is None else login.token
    try:
        return call(endpoint, rpc, request, timeout_seconds, token, tls)
    except CallFailed as failed:
        if login is None or failed.code not in _LOGIN_REQUIRED_CODES:
            raise
    login.renew(endpoint, max(timeout_seconds, _LOGIN_SECONDS), tls)
    return call(endpoint, rpc, request, timeout_seconds, login.token, tls)


def statuses_of(
    endpoints: Sequence[str],
    timeout_seconds: float,
    login: Login | None = None,
    tls: ClientSettings | None = None,
) -> list[MemberStatus | None]:
    """Request the members' statuses in parallel, with None for each request that fails."""

    def try_status(endpoint: str) -> MemberStatus | None:
        try:
            return status_of(endpoint, timeout_seconds, login, tls)
        except CallFailed:
            return None

    with ThreadPoolExecutor(max(len(endpoints), 1)) as threads:
        return list(threads.map(try_status, endpoints))


def call[Request: Message, Reply: Message](
    endpoint: str,
    rpc: Rpc[Request, Reply],
    request: Request,
    timeout_seconds: float,
    token: str = "",
    tls: ClientSettings | None = None,
) -> Reply:
    """Send a unary RPC to one member. Raises ``CallFailed``."""
    metadata = (("token", token),) if token else ()
    try:
        channel = _channel(endpoint, tls)
    except OSError as error:  # Closing a cluster deletes its TLS files.
        raise CallFailed(endpoint, rpc.name, "UNAVAILABLE", str(error)) from error
    with channel:
        try:
            reply: Reply = _stub(channel, rpc)(request, timeout=timeout_seconds, metadata=metadata)
        except grpc.RpcError as error:
            failure: Any = error
            code, text = failure.code().name, failure.details()
            raise CallFailed(endpoint, rpc.name, code, text) from error
        return reply


def _channel(endpoint: str, tls: ClientSettings | None) -> grpc.Channel:
    options = (("grpc.use_local_subchannel_pool", 1), ("grpc.enable_http_proxy", 0))
    if not tls:
        return grpc.insecure_channel(endpoint, options)
    paths = tls.get("ca"), tls.get("key"), tls.get("cert")
    ca, key, cert = (Path(path).read_bytes() if path else None for path in paths)
    return grpc.secure_channel(endpoint, grpc.ssl_channel_credentials(ca, key, cert), options)


def _stub(channel: grpc.Channel, rpc: Rpc[Any, Any]) -> Any:
    return channel.unary_unary(
        rpc.path,
        request_serializer=rpc.request.SerializeToString,
        response_deserializer=rpc.reply.FromString,
    )
