"""The requests of which checks consist, chosen so that a healthy member does not reject them.

Each rejection counts toward etcd's alert on failed requests. A learner rejects everything except
Status, so a known learner gets only Status, which also reveals its promotion.
"""

from typing import Any, Final, NamedTuple

from ....protos import errors as table
from ....protos import etcdserverpb as pb
from ....protos import rpcs
from ....protos.errors import Code
from ....protos.rpc import Rpc
from ...error_handler.classification import TOKEN_REJECTIONS, UNREACHABLE_CODES, effective_code
from ...runtime.dispatcher import Dispatcher
from ...runtime.flow import AttemptFailed, Flow, Metadata, Send, Sleep
from ...server_profile import Profile, profile_of
from ..subchannel import Subchannel
lazy from ...auth.login import Login
lazy from ...auth.token import Token

SETTLE_SECONDS: Final = 0.1
"""The time in which a new token reaches the members of a healthy cluster."""
DEFAULT_KEY: Final = b"\0"


class Requests(NamedTuple):
    """The requests of one check. They raise AttemptFailed if there is no response."""

    subchannel: Subchannel
    seconds: float
    """The timeout of each request."""
    dispatcher: Dispatcher
    has_certificate: bool
    """Whether the connection presents a client certificate."""
    login: "Login | None" = None

    def send(self, rpc: Rpc[Any, Any], metadata: Metadata = (), **fields: Any) -> Send:
        """Return the step for a request with these fields."""
        return Send(self.subchannel, rpc, rpc.request(**fields), self.seconds, metadata or None)

    def learn(self, **findings: Any) -> None:
        """Update the connection's :class:`.ServerInfo`."""
        with self.dispatcher.lock:
            self.subchannel.learn(**findings)

    def token(self) -> Token | None:
        return self.login.token_for(self.subchannel) if self.login else None

    def await_token(self) -> Flow[None]:
        """Log in if the client has credentials but no valid token, and wait briefly."""
        if self.login:
            yield from self.login.await_briefly()

    def renew_token(self) -> None:
        """Log in if the client has credentials but no token that this member accepts."""
        if self.login:
            self.login.renew_if_rejected(self.subchannel)

    def is_status_denied(self) -> bool:
        return self.subchannel.info.status_denied_for == _metadata(self.token())

    def status(self) -> Flow[pb.StatusResponse | None]:
        """Return the member's status, or None if it rejects the request or has done so before.

        With authentication enabled, etcd requires a known user for Status (since 3.4.43, 3.5.29,
        3.6.10 and 3.7.0), and some releases require root.
        """
        token, now = self.token(), self.dispatcher.clock()
        is_new = token and token.may_be_unknown_to(self.subchannel.url, now)
        if token and is_new and now < token.issued + SETTLE_SECONDS:
            yield Sleep(token.issued + SETTLE_SECONDS - now)
        if self.is_status_denied():
            return None
        try:
            status: pb.StatusResponse = yield self.send(rpcs.MAINTENANCE_STATUS, _metadata(token))
        except AttemptFailed as failed:
            if effective_code(failed) in UNREACHABLE_CODES:
                raise
            if token and failed.text in TOKEN_REJECTIONS:
                token.on_rejection(self.subchannel, self.dispatcher.clock())
            else:
                self.learn(status_denied_for=_metadata(token))
            return None
        self.learn(is_learner=status.isLearner, version=status.version)
        profile = profile_of(status.header)
        if profile is Profile.EMULATION or self.subchannel.info.profile is Profile.EMULATION:
            self.learn(profile=profile)  # a forwarded Status does not reveal grpc-proxy
        return status

    def members(self, metadata: Metadata = (), *, linearizable: bool = False) -> Flow[Any]:
        """Return the member list, or None from a server that lists only itself."""
        listed = yield self.send(rpcs.CLUSTER_MEMBER_LIST, metadata, linearizable=linearizable)
        if listed.header.cluster_id:
            self.learn(profile=Profile.ETCD)
            return listed.members
        if self.subchannel.info.profile is not Profile.EMULATION:
            self.learn(profile=Profile.GRPC_PROXY)
        return None

    def read_quorum(self, metadata: Metadata) -> Flow[None]:
        """Send a linearizable read. An authentication error counts as a success.

        A user sends a MemberList where possible, which needs no permission. It may check a token
        before the quorum, unlike a Range, so a rejected read is repeated without the token.
        """
        if self.subchannel.info.version is None and self._names_user(self.token()):
            yield from self.status()
        yield from self._read(metadata, self.token())
        self.renew_token()

    def _read(self, metadata: Metadata, token: Token | None) -> Flow[None]:
        is_listing = self._names_user(token) and self.subchannel.info.lists_members
        headers = metadata + _metadata(token)
        try:
            if not is_listing:
                yield self.send(rpcs.KV_RANGE, headers, key=DEFAULT_KEY, count_only=True)
                return
            if (yield from self.members(headers, linearizable=True)) is not None:
                return
        except AttemptFailed as failed:
            code = effective_code(failed)
            if code in UNREACHABLE_CODES or is_from_learner(failed) or code is Code.DATA_LOSS:
                raise
            if token and failed.text in TOKEN_REJECTIONS:
                token.on_rejection(self.subchannel, self.dispatcher.clock())
                token = None
            elif is_listing:
                self.learn(rejects_member_list=True)
            else:
                return
        yield from self._read(metadata, token)

    def _names_user(self, token: Token | None) -> bool:
        return bool(_metadata(token)) or self.has_certificate


def is_from_learner(failed: AttemptFailed) -> bool:
    """Return whether a request was rejected because the member is a learner."""
    return failed.text == table.NOT_SUPPORTED_FOR_LEARNER.text


def _metadata(token: Token | None) -> Metadata:
    return token.metadata if token else ()
