"""Watches, leases and large responses through etcd's grpc-proxy, with authentication."""

from contextlib import ExitStack

import pytest

from etcd_pinwheel import (
    Client,
    LeaseLost,
    OutcomeUnknown,
    ReplyTooLarge,
    RequestTooLarge,
    TimedOut,
    WatchInterrupted,
)
from etcd_pinwheel.client.watch import silence
from etcd_pinwheel.client.watch.private_range import BATCH_REVISIONS
from etcd_pinwheel.server_stub.local import FaultProxy
from tests.support.client.grpc_proxy import grpc_proxy
from tests.support.real_etcds import since
from tests.support.secured.etcds import ALICE, secured
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.parametrize("server_kind", ["etcd"])]

WAIT_SECONDS = 30.0
BACKLOG = 2 * BATCH_REVISIONS + 200


@pytest.fixture
def stack():
    with ExitStack() as stack:
        yield stack


@pytest.fixture
def etcd(server_kind, stack):
    return stack.enter_context(secured(server_kind=server_kind))


@pytest.fixture
def root(etcd, stack):
    return stack.enter_context(Client(etcd.endpoints, username="root", password="root's"))


@pytest.fixture
def address(etcd, stack, tmp_path):
    limit = "--max-recv-bytes=2000000"
    return stack.enter_context(grpc_proxy(etcd.endpoints[0], tmp_path, limit))


@pytest.fixture
def connect(address, stack):
    def connect(endpoint=address, **settings):
        return stack.enter_context(
            Client(endpoint, **{"timeout": WAIT_SECONDS, **ALICE, **settings})
        )

    return connect


@pytest.mark.slow
@pytest.mark.parametrize(
    ("key", "prefix"),
    [("a/", True), ("a/k", False), ("only", False)],
    ids=["prefix", "key", "key that is the only one permitted"],
)
def test_a_slow_consumer_gets_every_event(etcd, root, connect, key, prefix):
    etcd.ctl("role", "grant-permission", "of-a", "read", "only")
    fast = connect().watch(key, prefix=prefix, buffer_events=BACKLOG + 1).open()
    slow = connect().watch(key, prefix=prefix, buffer_events=10).open()
    revisions = [root.put(key, "").revision for _ in range(BACKLOG)]
    for watch in fast, slow:
        assert [watch.next_event(WAIT_SECONDS).kv.mod_revision for _ in revisions] == revisions


@pytest.mark.slow
def test_a_reconnected_cache_has_no_stale_values(root, address, connect, stack):
    link = stack.enter_context(FaultProxy(address))
    stack.enter_context(connect().mirror("a/"))
    cache = stack.enter_context(connect(link.endpoint).mirror("a/"))
    link.refuse()
    for number in range(BACKLOG):
        root.put(f"a/{number}", "")
    link.heal()
    eventually(lambda: len(cache) == BACKLOG)


def test_history_above_the_size_limit_raises(root, connect, monkeypatch):
    monkeypatch.setattr(silence, "SILENCE_SECONDS", 1.0)
    first, *_ = (root.put(f"a/{number}", bytes(500_000)).revision for number in range(5))
    client = connect()
    watch = client.watch_prefix("a/", start_revision=first).open()
    with pytest.raises(WatchInterrupted, match="max-recv-bytes"):
        watch.next_event(WAIT_SECONDS)


def test_a_live_deletion_above_the_size_limit_reloads_a_cache(root, connect, monkeypatch):
    monkeypatch.setattr(silence, "SILENCE_SECONDS", 1.0)
    client = connect()
    with client.watch_prefix("a/") as watch, client.mirror("a/") as cache:
        for number in range(5):
            root.put(f"a/{number}", bytes(500_000))
            watch.next_event(WAIT_SECONDS)
            cache.sync()
        root.delete_prefix("a/")  # the proxy always requests the previous values
        with pytest.raises(WatchInterrupted, match="max-recv-bytes"):
            watch.next_event(WAIT_SECONDS)
        eventually(lambda: len(cache) == 0)


def test_batches_shrink_for_the_proxys_send_limit(etcd, root, connect, tmp_path):
    with grpc_proxy(etcd.endpoints[0], tmp_path, "--max-send-bytes=100000") as limited:
        client = connect(limited)
        client.put_many({f"a/{number}": bytes(10_000) for number in range(100)})
        with pytest.raises(RequestTooLarge):
            client.put_if_absent("a/large", bytes(200_000))
    assert root.count("a/", prefix=True) == 100


def test_an_applied_write_with_an_oversized_response_is_not_rejected(root, connect):
    root.put_many({f"a/{number}": bytes(500_000) for number in range(5)})
    with pytest.raises((ReplyTooLarge, OutcomeUnknown)):
        connect().delete_prefix("a/", prev_kv=True)
    assert root.count("a/", prefix=True) == 0


@pytest.mark.sampled(cases=1)
@since("3.7")
@pytest.mark.parametrize("ttl", [2, 7], ids=["no response", "a response with the remaining TTL"])
def test_a_lease_that_the_proxy_cannot_renew_names_the_cause(connect, caplog, ttl):
    client = connect()
    with client.lease(ttl) as lease:
        client.put("a/k", "", lease=lease)
        assert lease.lost.wait(WAIT_SECONDS)
        with pytest.raises(LeaseLost) as raised:
            lease.lost.check()
    assert "grpc-proxy, which renews leases without" in str(raised.value.__cause__)
    assert "grpc_proxy_with_authentication" in caplog.text


def test_a_watch_that_the_proxy_cannot_create_names_the_cause(etcd, connect):
    with connect().watch("a/first"):
        etcd.outdate_tokens()
        with pytest.raises(TimedOut, match="grpc-proxy, which creates all watches with the token"):
            connect().watch("a/second", timeout=3).open()
