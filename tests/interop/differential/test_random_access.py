"""Random changes of users, roles and rights, and calls by those users, on both servers."""

from collections.abc import Callable
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.effort import scaled
from tests.support.lockstep.bounds import bounded
from tests.support.lockstep.pair import Disagreement, Pair
from tests.support.lockstep.program import Call
from tests.support.lockstep.servers import Servers
from tests.support.real_etcds import CURRENT

USERS = ["root", "u", "v"]
ROLES = ["root", "r", "s"]
NOBODY = ""

users = st.sampled_from([*USERS, "u", "v", "none"])
passwords = st.sampled_from(USERS)
roles = st.sampled_from([*ROLES, "r", "s", "none"])
keys = st.sampled_from([b"a", b"b", b"c"])
ends = st.sampled_from([b"", b"", b"b", b"c", b"d", b"\0"])
leases = st.sampled_from([0, 0, 1, 2])

Fields = dict[str, st.SearchStrategy[Any]]


def calls(*asked: tuple[str, Fields]) -> st.SearchStrategy[Call]:
    return st.one_of(st.builds(Call, st.just(n), st.fixed_dictionaries(f)) for n, f in asked)


# None without a key or in the wrong order: their refusal is a known difference (invalid-permission)
permissions = st.fixed_dictionaries(
    {"permType": st.integers(0, 2), "key": keys, "range_end": ends}
).filter(lambda each: each["range_end"] in (b"", b"\0") or each["key"] < each["range_end"])
changes = calls(
    ("UserAdd", {"name": users, "password": passwords}),
    # Not root: nobody could switch authentication off again
    ("UserAdd", {"name": st.just("v"), "options": st.just({"no_password": True})}),
    ("UserDelete", {"name": users}),
    ("UserChangePassword", {"name": users, "password": passwords}),
    ("UserGrantRole", {"user": users, "role": roles}),
    ("UserRevokeRole", {"name": users, "role": roles}),
    ("RoleAdd", {"name": roles}),
    ("RoleDelete", {"role": roles}),
    ("RoleGrantPermission", {"name": roles, "perm": permissions}),
    ("RoleGrantPermission", {"name": st.sampled_from(["r", "s"]), "perm": permissions}),
    ("RoleRevokePermission", {"role": roles, "key": keys, "range_end": ends}),
    ("AuthEnable", {}),
    ("AuthDisable", {}),
)
questions = calls(
    ("UserGet", {"name": users}),
    ("UserList", {}),
    ("RoleGet", {"role": roles}),
    ("RoleList", {}),
)
put = {"key": keys, "lease": leases, "prev_kv": st.booleans()}
found = {"key": keys, "range_end": ends}
op = st.one_of(
    st.fixed_dictionaries({"request_put": st.fixed_dictionaries(put)}),
    st.fixed_dictionaries({"request_range": st.fixed_dictionaries(found)}),
    st.fixed_dictionaries({"request_delete_range": st.fixed_dictionaries(found)}),
)
compare = st.fixed_dictionaries({"key": keys, "range_end": ends, "version": st.integers(0, 1)})
# None within another: etcd 3.5.1 lets everybody do what is in it (rights-in-nested-txns)
txn = {"compare": st.lists(compare, max_size=1), "success": st.lists(op, max_size=2)}
uses = calls(
    ("Put", put),
    ("Range", found),
    ("DeleteRange", {**found, "prev_kv": st.booleans()}),
    ("Txn", {**txn, "failure": st.lists(op, max_size=1)}),
    ("LeaseGrant", {"ID": st.sampled_from([1, 2]), "TTL": st.just(1000)}),
    ("LeaseRevoke", {"ID": st.sampled_from([1, 2])}),
)
logins = st.sampled_from([NOBODY, *USERS, "none"])

each_batch = pytest.mark.parametrize("batch", range(scaled(1, 2)))

START: list[Call] = [
    Call("UserAdd", {"name": "root", "password": "root"}),
    Call("UserGrantRole", {"user": "root", "role": "root"}),
    Call("RoleAdd", {"name": "r"}),
    Call("UserAdd", {"name": "u", "password": "u"}),
    Call("UserGrantRole", {"user": "u", "role": "r"}),
]


@pytest.fixture(scope="module")
def secured(start_servers: Callable[..., Servers]) -> Pair:
    """Dedicated servers, because authentication would disturb other tests."""
    return start_servers("--bcrypt-cost=4").pair


def log_in(pair: Pair, name: str) -> None:
    """Log in on both, if both let that user in; its name was the password at first."""
    asked = pb.AuthenticateRequest(name=name, password=name)
    for side in pair.sides:
        side.token = ""
    if name == NOBODY:
        return
    etcd, bundled = pair.on_each(lambda side: side.call(rpcs.AUTH_AUTHENTICATE, asked))
    if etcd.status != bundled.status:
        raise Disagreement(f"{name} logs in: etcd {etcd.status}, bundled {bundled.status}", [])
    if etcd.status == "OK":
        pair.etcd.token, pair.bundled.token = etcd.reply.token, bundled.reply.token


def run(pair: Pair, program: list[Call | str]) -> None:
    """Run calls, and logins between them, from the same start."""
    for step in program:
        if isinstance(step, str):
            log_in(pair, step)
            continue
        if step.rpc.startswith("Lease") and not pair.etcd.token and not CURRENT.is_since("3.6"):
            continue  # a known difference: calls-that-need-a-user
        rpc = next(each for each in rpcs.ALL if each.name == step.rpc)
        outcome = pair.call(rpc, **step.request)
        if rpc is rpcs.AUTH_AUTH_DISABLE and outcome.status == "OK":
            log_in(pair, NOBODY)  # without authentication, etcd 3.5.1 refuses old tokens


def clear(pair: Pair) -> None:
    """Remove all users and roles; of each server on its own, as they may differ by now."""
    for side in pair.sides:
        side.token = ""
        if side.call(rpcs.AUTH_AUTH_DISABLE, pb.AuthDisableRequest()).status != "OK":
            for password in USERS:
                asked = pb.AuthenticateRequest(name="root", password=password)
                found = side.call(rpcs.AUTH_AUTHENTICATE, asked)
                if found.status == "OK":
                    side.token = found.reply.token
            assert side.call(rpcs.AUTH_AUTH_DISABLE, pb.AuthDisableRequest()).status == "OK"
            side.token = ""
        for name in side.call(rpcs.AUTH_USER_LIST, pb.AuthUserListRequest()).reply.users:
            side.call(rpcs.AUTH_USER_DELETE, pb.AuthUserDeleteRequest(name=name))
        for role in side.call(rpcs.AUTH_ROLE_LIST, pb.AuthRoleListRequest()).reply.roles:
            side.call(rpcs.AUTH_ROLE_DELETE, pb.AuthRoleDeleteRequest(role=role))
    pair.reset()


@pytest.mark.slow
@each_batch
@settings(bounded, max_examples=40)
@given(program=st.lists(st.one_of(changes, questions, uses, uses, logins), max_size=25))
def test_users_and_roles(secured: Pair, program: list[Call | str], batch: int) -> None:
    clear(secured)
    run(secured, START + program)


@pytest.mark.slow
@each_batch
@settings(bounded, max_examples=40)
@given(program=st.lists(st.one_of(changes, uses, uses, uses, logins, logins), max_size=25))
def test_random_permissions_match_etcd(
    secured: Pair, program: list[Call | str], batch: int
) -> None:
    """With authentication on from the start."""
    clear(secured)
    run(secured, [*START, Call("AuthEnable", {}), "root", *program])
