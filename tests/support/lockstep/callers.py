"""Five kinds of callers, and a request for each RPC that some of them may not send."""

from typing import Any

import grpc

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc

from .pair import Pair
from .remote import Outcome, Remote

FIRST_ANSWER_SECONDS = 5
CALLERS = {
    "nobody": "",
    "a bad token": "",
    "a user without the right": "bob",
    "a user with it": "alice",
    "root": "root",
}
KEY = b"a1"
LEASE = 7
"""The lease of a key that alice may access and bob may not."""
LEADER = {"name": b"a-election", "key": b"a-election/1", "rev": 1}
USED: dict[str, dict[str, Any]] = {
    "Range": {"key": KEY},
    "RangeStream": {"key": KEY, "range_end": b"a3"},
    "Put": {"key": KEY},
    "DeleteRange": {"key": b"a9"},
    "Txn": {"success": [{"request_put": {"key": KEY}}]},
    "Compact": {"revision": 10**9},
    "LeaseGrant": {"TTL": 600},
    "LeaseRevoke": {"ID": LEASE},
    "LeaseTimeToLive": {"ID": LEASE, "keys": True},
    "LeaseKeepAlive": {"ID": LEASE},
    "Watch": {"create_request": {"key": KEY}},
    "MemberAdd": {"peerURLs": ["http://127.0.0.1:2380"]},
    "MemberRemove": {"ID": 1},
    "MemberUpdate": {"ID": 1, "peerURLs": ["http://x:1"]},
    "MemberPromote": {"ID": 1},
    "MoveLeader": {"targetID": 1},
    "Downgrade": {"version": "3.0"},
    "UserAdd": {"name": "alice", "password": "x"},
    "UserGet": {"name": "alice"},
    "UserDelete": {"name": "none"},
    "UserChangePassword": {"name": "none", "password": "x"},
    "UserGrantRole": {"user": "none", "role": "of-a"},
    "UserRevokeRole": {"name": "none", "role": "of-a"},
    "RoleGet": {"role": "of-a"},
    "RoleDelete": {"role": "none"},
    "RoleGrantPermission": {"name": "none", "perm": {"key": KEY}},
    "RoleRevokePermission": {"role": "none", "key": KEY},
    "Authenticate": {"name": "alice", "password": "wrong"},
    "Lock": {"name": b"a-lock"},
    "Unlock": {"key": b"a-lock/1"},
    "Campaign": {"name": b"a-campaign", "value": b"v"},
    "Leader": {"name": b"a-election"},
    "Observe": {"name": b"a-election"},
    "Proclaim": {"leader": LEADER},
    "Resign": {"leader": LEADER},
}
"""The non-empty requests. None of them changes anything that another test case needs."""


def secure(pair: Pair) -> None:
    """Create root, alice (keys from a to b) and bob (no keys), and enable authentication."""
    may = {"permType": "READWRITE", "key": b"a", "range_end": b"b"}
    for rpc, fields in (
        *((rpcs.AUTH_USER_ADD, {"name": n, "password": n}) for n in ("root", "alice", "bob")),
        (rpcs.AUTH_USER_GRANT_ROLE, {"user": "root", "role": "root"}),
        (rpcs.AUTH_ROLE_ADD, {"name": "of-a"}),
        (rpcs.AUTH_ROLE_GRANT_PERMISSION, {"name": "of-a", "perm": may}),
        (rpcs.AUTH_USER_GRANT_ROLE, {"user": "alice", "role": "of-a"}),
        (rpcs.AUTH_AUTH_ENABLE, {}),
    ):
        assert pair.call(rpc, **fields).status == "OK"


def prepare(side: Remote) -> None:
    """As root, restore whatever the last call may have removed."""
    side.log_in("root", "root")
    for rpc, fields in (
        (rpcs.LEASE_LEASE_GRANT, {"ID": LEASE, "TTL": 600}),
        (rpcs.KV_PUT, {"key": KEY, "lease": LEASE}),
        (rpcs.KV_PUT, {"key": b"a-election/1"}),
        (rpcs.KV_DELETE_RANGE, {"key": b"a-campaign/", "range_end": b"a-campaign0"}),
        (rpcs.KV_DELETE_RANGE, {"key": b"a-lock/", "range_end": b"a-lock0"}),
    ):
        side.call(rpc, rpc.request(**fields))


def answer(side: Remote, rpc: Rpc[Any, Any], caller: str) -> str:
    """Return the status of a call, or of a stream's first response."""
    prepare(side)
    user = CALLERS[caller]
    side.log_in(user, user)
    if caller == "a bad token":
        side.token = "abc.1"
    request = rpc.request(**USED.get(rpc.name, {}))
    if not rpc.server_streaming:
        return side.call(rpc, request).status
    return first_answer(side, rpc, request)


def first_answer(side: Remote, rpc: Rpc[Any, Any], request: Any) -> str:
    kinds = (rpc.path, rpc.request.SerializeToString, rpc.reply.FromString)
    options: dict[str, Any] = {"timeout": FIRST_ANSWER_SECONDS, "metadata": side.of_user}
    if rpc.client_streaming:
        call = side.channel.stream_stream(*kinds)(iter([request]), **options)
    else:
        call = side.channel.unary_stream(*kinds)(request, **options)
    try:
        reply = next(call, None)
    except grpc.RpcError as error:
        return Outcome.of_error(error).status
    finally:
        call.cancel()
    return "nothing" if reply is None else getattr(reply, "cancel_reason", "") or "OK"
