"""Permissions while authentication is on: every RPC, called by five kinds of callers."""

from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.rpc import Rpc
from tests.support.lockstep.callers import CALLERS, answer, secure
from tests.support.lockstep.comparison import Delta
from tests.support.lockstep.pair import Disagreement, Pair
from tests.support.lockstep.servers import Servers
from tests.support.real_etcds import CURRENT

REFUSALS = {
    "empty": "etcdserver: user name is empty",
    "token": "etcdserver: invalid auth token",
    "denied": "etcdserver: permission denied",
}
"""The error that a caller gets, or "-" for none."""
TABLE = """
AuthDisable           empty   token   denied  denied  -
AuthEnable            empty   token   denied  denied  -
AuthStatus            -       token   -       -       -
Authenticate          -       -       -       -       -
RoleAdd               empty   token   denied  denied  -
RoleDelete            empty   token   denied  denied  -
RoleGet               empty   token   denied  -       -
RoleGrantPermission   empty   token   denied  denied  -
RoleList              empty   token   denied  denied  -
RoleRevokePermission  empty   token   denied  denied  -
UserAdd               empty   token   denied  denied  -
UserChangePassword    empty   token   denied  denied  -
UserDelete            empty   token   denied  denied  -
UserGet               empty   token   denied  -       -
UserGrantRole         empty   token   denied  denied  -
UserList              empty   token   denied  denied  -
UserRevokeRole        empty   token   denied  denied  -
MemberAdd             empty   token   denied  denied  -
MemberList            empty   token   -       -       -
MemberPromote         empty   token   denied  denied  -
MemberRemove          empty   token   denied  denied  -
MemberUpdate          empty   token   denied  denied  -
Compact               empty   token   denied  denied  -
DeleteRange           empty   token   denied  -       -
Put                   empty   token   denied  -       -
Range                 empty   token   denied  -       -
RangeStream           empty   token   denied  -       -
Txn                   empty   token   denied  -       -
LeaseGrant            empty   token   -       -       -
LeaseKeepAlive        empty   token   denied  -       -
LeaseLeases           empty   token   denied  -       -
LeaseRevoke           empty   token   denied  -       -
LeaseTimeToLive       empty   token   denied  -       -
Alarm                 empty   token   -       -       -
Defragment            empty   token   denied  denied  -
Downgrade             empty   token   denied  denied  -
Hash                  empty   token   denied  denied  -
HashKV                empty   token   denied  denied  -
MoveLeader            empty   token   denied  denied  -
Snapshot              empty   token   denied  denied  -
Status                empty   token   -       -       -
Watch                 empty   token   denied  -       -
Campaign              empty   token   denied  -       -
Leader                empty   token   denied  -       -
Observe               empty   token   denied  -       -
Proclaim              empty   token   denied  -       -
Resign                empty   token   denied  -       -
Lock                  empty   token   denied  -       -
Unlock                empty   token   denied  -       -
"""
EXPECTED = {name: words for name, *words in map(str.split, TABLE.strip().splitlines())}


@pytest.fixture(scope="module")
def secured(start_servers: Callable[..., Servers]) -> Pair:
    """Dedicated servers, because authentication would disturb other tests."""
    pair = start_servers("--bcrypt-cost=4").pair
    secure(pair)
    return pair


def test_the_matrix_covers_every_rpc() -> None:
    assert EXPECTED.keys() == {rpc.name for rpc in rpcs.ALL}


@pytest.mark.sampled(cases=16)
@pytest.mark.parametrize("rpc", rpcs.ALL, ids=lambda rpc: rpc.name)
def test_callers_are_rejected_as_by_etcd(secured: Pair, rpc: Rpc[Any, Any]) -> None:
    found, differing = [], []
    for caller in CALLERS:
        etcd, bundled = secured.on_each(lambda side, who=caller: answer(side, rpc, who))
        found.append(next((word for word, text in REFUSALS.items() if text in bundled), "-"))
        differing += [Delta(f"to {caller}", etcd, bundled)] if etcd != bundled else []
        if rpc is rpcs.AUTH_AUTH_DISABLE and bundled == "OK":
            secured.on_each(lambda side: side.log_in("", ""))
            secured.call(rpcs.AUTH_AUTH_ENABLE)
    assert found == EXPECTED[rpc.name]
    if rpc is rpcs.KV_RANGE_STREAM and not CURRENT.is_since("3.7"):
        return
    left = list(secured.excuses.unexplained(rpc.name, differing))
    if left:
        raise Disagreement(rpc.path, left)


@pytest.mark.parametrize(
    ("rpc", "fields"),
    [
        (rpcs.KV_RANGE, {}),
        (rpcs.KV_PUT, {}),
        (rpcs.KV_DELETE_RANGE, {}),
        (rpcs.KV_TXN, {"success": [{}]}),
        (rpcs.CLUSTER_MEMBER_ADD, {"peerURLs": ["nonsense"]}),
    ],
    ids=lambda each: getattr(each, "name", ""),
)
def test_invalid_arguments_are_reported_before_permissions(
    secured: Pair, rpc: Rpc[Any, Any], fields: dict[str, Any]
) -> None:
    for token in ("", "ended.1"):
        for side in secured.sides:
            side.token = token
        assert secured.call(rpc, **fields).status.startswith("INVALID_ARGUMENT")
