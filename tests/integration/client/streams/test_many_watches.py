"""Many watches that resume at once, some of which the server rejects."""

from contextlib import ExitStack

import pytest

from etcd_pinwheel import Client, PermissionDenied
from etcd_pinwheel.client.watch.creations import MAX_IN_FLIGHT
from etcd_pinwheel.client.watch.quirks import FIRST_ASSIGNED_ID
from etcd_pinwheel.server_stub.local import FaultProxy
from tests.support.client.grpc_proxy import grpc_proxy
from tests.support.secured.etcds import ALICE, secured

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
KEYS = [f"a/{number}" for number in range(MAX_IN_FLIGHT + 20)]


def write_all(client, keys, value):
    client.put_many(dict.fromkeys(keys, value))


def assert_next_events(watches, value):
    for key, watch in watches.items():
        event = watch.next_event(WAIT_SECONDS)
        assert (event.key.decode(), event.text) == (key, value)


def test_each_resumed_watch_gets_its_own_events(proxy, connect, direct):
    client = connect([proxy.endpoint], timeout=WAIT_SECONDS)
    watches = {key: client.watch(key).open() for key in KEYS}
    for value in "12":
        proxy.refuse()
        write_all(direct, KEYS, value)
        proxy.heal()
        with client.watch("new") as new:
            direct.put("new", value)
            assert_next_events({"new": new, **watches}, value)
    assert watches[KEYS[-1]]._watcher.watch_id > FIRST_ASSIGNED_ID, "they were pipelined"


@pytest.mark.slow
def test_rejected_watches_end_and_the_others_resume_with_a_new_token(server_kind, connect):
    keys = [f"{'az'[number % 3 == 0]}/{number}" for number in range(30)]
    with (
        secured(server_kind=server_kind) as etcd,
        FaultProxy(etcd.endpoints[0]) as proxy,
        Client(etcd.endpoints, username="root", password="root's", timeout=WAIT_SECONDS) as root,
    ):
        etcd.ctl("role", "grant-permission", "of-a", "read", "z/", "z0")
        alice = connect([proxy.endpoint], timeout=WAIT_SECONDS, **ALICE)
        watches = {key: alice.watch(key).open() for key in keys}
        proxy.refuse()
        etcd.ctl("role", "revoke-permission", "of-a", "z/", "z0")
        etcd.outdate_tokens()
        write_all(root, keys, "1")
        proxy.heal()
        for key in keys[::3]:
            with pytest.raises(PermissionDenied):
                watches.pop(key).next_event(WAIT_SECONDS)
        assert_next_events(watches, "1")


@pytest.mark.parametrize("server_kind", ["etcd"])
def test_watches_resume_through_etcds_grpc_proxy(server, direct, tmp_path):
    """It ignores the watch IDs that the client requests, and responds out of order."""
    keys = KEYS[:30]
    with ExitStack() as stack:
        address = stack.enter_context(grpc_proxy(server.endpoint, tmp_path))
        proxy = stack.enter_context(FaultProxy(address))
        client = stack.enter_context(Client(proxy.endpoint, timeout=WAIT_SECONDS))
        watches = {key: client.watch(key).open() for key in keys}
        for value in "12":
            proxy.refuse()
            write_all(direct, keys, value)
            proxy.heal()
            assert_next_events(watches, value)


@pytest.mark.parametrize("server_kind", ["etcd"])
def test_single_watches_resume_through_grpc_proxy_after_a_compaction(server, direct, tmp_path):
    """A replay of the compacted event would leave a dead upstream watch in the proxy."""
    with ExitStack() as stack:
        address = stack.enter_context(grpc_proxy(server.endpoint, tmp_path))
        proxy = stack.enter_context(FaultProxy(address))
        clients = [
            stack.enter_context(Client(proxy.endpoint, timeout=WAIT_SECONDS)) for _ in range(8)
        ]
        watches = [client.watch("k").open() for client in clients]
        direct.put("k", "1")
        assert {watch.next_event(WAIT_SECONDS).text for watch in watches} == {"1"}
        proxy.refuse()
        direct.compact(direct.put("other", "").revision)
        proxy.heal()
        for value in "23":
            direct.put("k", value)
            assert {watch.next_event(WAIT_SECONDS).text for watch in watches} == {value}
