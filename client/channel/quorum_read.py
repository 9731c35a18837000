"""The read that proves a quorum, chosen so that a healthy member does not reject it.

Without authentication, it is a Range of one key. With a token or a client certificate, it is a
linearizable MemberList, which needs no permission. etcd 3.4 ignores that flag and etcd's gRPC proxy
lists only itself, so both get a Range of a key that the user may read.
"""

from __future__ import annotations

import re
from typing import Any, Final

from ...protos import errors as table
from ...protos.errors import Code
from ...protos.etcdserverpb import MemberListRequest, RangeRequest, StatusRequest, StatusResponse
from ...protos.rpc import Rpc
from ...protos.rpcs import CLUSTER_MEMBER_LIST, KV_RANGE, MAINTENANCE_STATUS
from ..error_handler.classification import GO_DEADLINE_TEXT, TOKEN_REJECTIONS
from ..runtime.flow import AttemptFailed, Flow, Metadata, Send
from .credentials import Token
from .query_auth import QueryAuth
from .subchannel import Subchannel

UNREACHABLE_CODES: Final = frozenset({Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.CANCELLED})
"""Status codes that indicate no response, or a response from an unhealthy member."""

_LINEARIZABLE_LIST_SINCE: Final = (3, 5)


def read_quorum(
    subchannel: Subchannel, seconds: float, auth: QueryAuth, metadata: Metadata
) -> Flow[None]:
    """Send a linearizable read. Raises AttemptFailed, except for authentication errors.

    Every server checks a key's permissions after the quorum has responded. A MemberList may
    check a token before, so a read whose token is rejected is repeated without it.
    """
    if subchannel.access.lists_members is None and auth.names_user(
        subchannel, auth.token_for(subchannel)
    ):
        yield from read_status(subchannel, seconds, auth)
    token = auth.token_for(subchannel)
    if not (yield from _read(subchannel, seconds, auth, metadata, token)):
        yield from _read(subchannel, seconds, auth, metadata, None)
    auth.renew_if_rejected(subchannel)


def _read(
    subchannel: Subchannel, seconds: float, auth: QueryAuth, metadata: Metadata, token: Token | None
) -> Flow[bool]:
    """Send the read with or without a token. Return False if the token was rejected."""

    def send(rpc: Rpc[Any, Any], request: Any) -> Send:
        headers = metadata + (token.metadata if token else ())
        return Send(subchannel, rpc, request, seconds, headers or None)

    is_listing = subchannel.access.lists_members and auth.names_user(subchannel, token)
    try:
        if not is_listing:
            yield send(KV_RANGE, RangeRequest(key=auth.key, count_only=True))
            return True
        response = yield send(CLUSTER_MEMBER_LIST, MemberListRequest(linearizable=True))
        if response.header.cluster_id:  # a proxy's own list has no header
            return True
    except AttemptFailed as failed:
        code = effective_code(failed)
        if code in UNREACHABLE_CODES or is_from_learner(failed) or code is Code.DATA_LOSS:
            raise
        if token is not None and failed.text in TOKEN_REJECTIONS:
            auth.token_rejected(subchannel, token)
            return False
        if not is_listing:
            if token is not None and code is Code.PERMISSION_DENIED:
                auth.key_denied()
            return True
    subchannel.access.lists_members = False
    return (yield from _read(subchannel, seconds, auth, metadata, token))


def read_status(
    subchannel: Subchannel, seconds: float, auth: QueryAuth
) -> Flow[StatusResponse | None]:
    """Return the member's status, or None if it rejects the request or has done so before.

    Raises AttemptFailed if there is no response. With authentication enabled, etcd requires a known
    user for Status (since 3.4.43, 3.5.29, 3.6.10 and 3.7.0), and some releases require root.
    """
    yield from auth.await_replication(subchannel)
    access, token = subchannel.access, auth.token_for(subchannel)
    metadata = token.metadata if token else ()
    if is_status_denied(subchannel, token):
        return None
    try:
        status: StatusResponse = yield Send(
            subchannel, MAINTENANCE_STATUS, StatusRequest(), seconds, metadata or None
        )
    except AttemptFailed as failed:
        if effective_code(failed) in UNREACHABLE_CODES:
            raise
        if token is not None and failed.text in TOKEN_REJECTIONS:
            auth.token_rejected(subchannel, token)
        else:
            access.status_denied_for = metadata
        return None
    subchannel.tally.is_learner = status.isLearner
    if access.lists_members is None:
        version = tuple(map(int, re.findall(r"\d{1,9}", status.version)[:2]))
        access.lists_members = version >= _LINEARIZABLE_LIST_SINCE
    return status


def is_status_denied(subchannel: Subchannel, token: Token | None) -> bool:
    """Return whether the member has denied Status to the user of this token."""
    return subchannel.access.status_denied_for == (token.metadata if token else ())


def is_from_learner(failed: AttemptFailed) -> bool:
    """Return whether a request was rejected because the member is a learner."""
    return failed.text == table.NOT_SUPPORTED_FOR_LEARNER.text


def is_unanswered(failed: AttemptFailed) -> bool:
    """Return whether a request got no response from a member."""
    return failed.text not in table.BY_TEXT and effective_code(failed) in UNREACHABLE_CODES


def effective_code(failed: AttemptFailed) -> Code:
    """Return a failure's canonical status code. etcd sends some errors with a different one."""
    if failed.text == GO_DEADLINE_TEXT:
        return Code.DEADLINE_EXCEEDED
    row = table.BY_TEXT.get(failed.text)
    return failed.code if row is None else row.code
