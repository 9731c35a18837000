"""Exactly-once writes by a user who may write only inside the namespace."""

import pytest

from etcd_pinwheel import PermissionDenied, get
from etcd_pinwheel.cli.exits import error_message
from etcd_pinwheel.client.interceptors import idempotency_keys
from etcd_pinwheel.console.errors import error_json
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import AuthenticateRequest
from tests.support.contract import keys
from tests.support.faults.simulated import PROMPT, simulated
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

pytestmark = simulated(size=1)

NAMES = ["1", "2", "x", "y"]
"""Two keys that sort before the markers, and two after."""


async def test_reads_and_watches_skip_the_markers(cluster, connect):
    await enable_auth(cluster)
    stock = connect(**ALICE).namespace("a/")
    async with stock.watch_prefix("") as watch, stock.mirror("") as cache:
        for name in NAMES:
            await connect(**ALICE).namespace("a/").put(name, "", retry="exactly_once")
        assert keys([await watch.next_event(PROMPT) for _ in NAMES]) == NAMES
        await cache.sync()
        assert list(cache) == NAMES
    assert await connect(**ROOT).count("a/", prefix=True) == 2 * len(NAMES)

    assert await stock.count("", prefix=True) == len(NAMES)
    assert await stock.count("2", "y") == 2
    assert (await stock.range("", prefix=True, min_mod_revision=1000)).count == len(NAMES)
    for limit in range(6):
        for order, expected in (("ascend", NAMES), ("descend", NAMES[::-1])):
            found = await stock.range("", prefix=True, limit=limit, order=order)
            assert keys(found) == expected[: limit or None]
            assert (found.count, found.more) == (len(NAMES), 0 < limit < len(NAMES))
    assert not (await stock.range("1", "x", limit=2)).more
    pages = [keys(page) async for page in stock.pages("", prefix=True, page_size=3)]
    assert pages == [NAMES[:3], NAMES[3:]]
    assert keys((await stock.txn().then(get("", prefix=True)).commit()).responses[0]) == NAMES
    deleted = await stock.delete_prefix("", prev_kv=True)
    assert (deleted.deleted, keys(deleted.prev_kvs)) == (len(NAMES), NAMES)


async def test_namespaces_share_a_bounded_number_of_leases(cluster, connect, monkeypatch):
    monkeypatch.setattr(idempotency_keys, "MAX_PREFIXES", 10)
    await enable_auth(cluster)
    alice, root = connect(**ALICE), connect(**ROOT)
    for number in [*range(20), 19, 19]:
        await alice.namespace(f"a{number}/").counter("visits").add(1)
    assert len(await root.leases.list()) == 2
    assert await root.count("a", prefix=True) == 2 * 20


async def test_markers_move_inside_when_authentication_is_enabled(cluster, connect):
    counter = connect(**ALICE).namespace("a/").counter("visits")
    await counter.add(1)
    await enable_auth(cluster)
    assert await counter.add(1) == 2


async def test_a_denied_key_leaves_the_markers_outside(cluster, connect):
    await enable_auth(cluster)
    root, alice = connect(**ROOT), connect(**ALICE)
    await root.auth.grant_permission("alice", "__etcd_pinwheel/", prefix=True)
    with pytest.raises(PermissionDenied):
        await alice.namespace("b/").put("k", "v", retry="exactly_once")
    await alice.namespace("a/").put("k", "v", retry="exactly_once")
    assert keys(await root.get_prefix("a/")) == ["a/k"]


async def test_namespaces_share_the_markers_of_their_permitted_parent(cluster, connect):
    await enable_auth(cluster)
    alice = connect(**ALICE)
    for number in range(5):
        await alice.namespace(f"a/{number}/").counter("visits").add(1)
    assert len(await alice.namespace("a/").get_prefix("")) == 5
    assert await connect(**ROOT).count("a/", prefix=True) == 5 + 1


async def test_a_forbidden_namespace_costs_no_lease(cluster, connect):
    await enable_auth(cluster)
    alice = connect(**ALICE)
    for _ in range(5):
        await alice.namespace("a/").counter("visits").add(1)
        with pytest.raises(PermissionDenied):
            await alice.namespace("z/").put("k", "v", retry="exactly_once")
    assert len(await connect(**ROOT).leases.list()) == 1


async def test_views_with_tokens_keep_one_lease_for_each_user(cluster, connect):
    await enable_auth(cluster)
    etcd, tokens = connect(), {}
    for prefix, login in (("a/", ALICE), ("z/", ROOT)):
        request = AuthenticateRequest(name=login["username"], password=login["password"])
        tokens[prefix] = (await etcd.call(rpcs.AUTH_AUTHENTICATE, request)).token
    for prefix, token in [*tokens.items()] * 5:
        view = etcd.with_options(metadata={"token": token})
        await view.namespace(prefix).counter("visits").add(1)
    assert len(await connect(**ROOT).leases.list()) == 2


@pytest.mark.parametrize("namespace", [None, "a/"])
async def test_a_denial_names_the_marker_prefix_only_if_that_is_the_cause(
    cluster, connect, namespace
):
    await enable_auth(cluster)
    root = connect(**ROOT)
    await root.auth.revoke_permission("alice", "a", prefix=True)
    await root.auth.grant_permission("alice", f"{namespace or ''}k")
    etcd = connect(**ALICE, namespace=namespace, retry="exactly_once")
    prefix = f"{namespace or ''}__etcd_pinwheel/once/"
    with pytest.raises(PermissionDenied, match=f"marker prefix '{prefix}'") as caught:
        await etcd.put("k", "v")
    assert prefix in error_message(caught.value)
    assert prefix in error_json(caught.value)["text"]
    await root.auth.grant_permission("alice", prefix, prefix=True)
    await etcd.put("k", "v")
    with pytest.raises(PermissionDenied) as caught:
        await etcd.put("other", "v")
    assert caught.value.advice == ""
