"""Detection of etcd's grpc-proxy, whose streams go silent when authentication is enabled.

The proxy serves its clients' streams from separate upstream streams, and does not pass on their
errors. No request of a client can change which token those streams carry, so the client can only
name the cause.
"""

from __future__ import annotations

from typing import Any, Final

from ...protos.etcdserverpb import MemberListRequest
from ...protos.rpc import Rpc
from ...protos.rpcs import CLUSTER_MEMBER_LIST, LEASE_LEASE_KEEP_ALIVE, WATCH_WATCH
from ..runtime import events
from ..runtime.flow import AttemptFailed, Flow, Send
from .cluster_guard import CHECK_TIMEOUT_SECONDS
from .credentials import Token
from .quorum_read import is_unanswered
from .subchannel import Subchannel, Tally

_LIMITATIONS: Final = {
    LEASE_LEASE_KEEP_ALIVE.path: "renews leases without the user's token (etcd requires it "
    "since 3.4.42, 3.5.28 and 3.6.9)",
    WATCH_WATCH.path: "creates all watches with the token of its first watch, even after that "
    "token has expired",
}


def detect(subchannel: Subchannel, token: Token) -> Flow[None]:
    """Find out whether an endpoint is the proxy, whose member list has no cluster ID."""
    request, seconds = MemberListRequest(), CHECK_TIMEOUT_SECONDS
    try:
        listed = yield Send(subchannel, CLUSTER_MEMBER_LIST, request, seconds, token.metadata)
    except AttemptFailed as failed:  # the proxy responds by itself, and never with an error
        subchannel.tally.is_grpc_proxy = None if is_unanswered(failed) else False
        return
    if not listed.header.cluster_id:
        subchannel.tally.is_grpc_proxy = True
        events.grpc_proxy_with_authentication(subchannel.url)


def diagnose(endpoint: Tally, rpc: Rpc[Any, Any]) -> str:
    """Return the likely reason why a stream with a token is not served, or the empty string."""
    if not endpoint.is_grpc_proxy:
        return ""
    return (
        f"the endpoint is etcd's grpc-proxy, which {_LIMITATIONS[rpc.path]}; "
        "connect to the members directly or through a TCP load balancer"
    )
