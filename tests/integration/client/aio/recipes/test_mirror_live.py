"""Mirrors of both clients, against both servers and under faults."""

import threading
from collections.abc import Callable
from contextlib import AbstractContextManager
from queue import SimpleQueue
from typing import Any

import pytest

from etcd_pinwheel import (
    Client,
    ClientClosed,
    EtcdError,
    InvalidArgument,
    NotSent,
    WaitTimedOut,
    put,
)
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0


def test_a_mirror_follows_its_prefix(etcd: Any, direct: Client) -> None:
    direct.put("a/x", "1")
    direct.put("b/x", "1")
    with etcd.mirror("a/", int) as mirror:
        assert dict(mirror.snapshot()) == {"a/x": 1}
        assert mirror.kv("a/x").version == 1
        changes = mirror.changes()
        before = mirror.snapshot()
        direct.txn().then(put("a/x", "2"), put("a/y", "3")).commit()
        mirror.sync()
        assert dict(mirror.snapshot()) == {"a/x": 2, "a/y": 3}
        assert dict(before) == {"a/x": 1}
        assert (mirror["a/y"], len(mirror), "b/x" in mirror) == (3, 2, False)
        assert changes.next_change(WAIT_SECONDS).previous == 1
        assert changes.next_change(WAIT_SECONDS).kind == "created"
        with pytest.raises(WaitTimedOut):
            changes.next_change(0.01)
    assert changes.next_change(WAIT_SECONDS) is None, "closed"
    assert mirror["a/x"] == 2, "the last state stays"
    with pytest.raises(InvalidArgument, match="opened once"):
        mirror.open()


def test_syncing_shows_deletions_and_writes_elsewhere(etcd: Any, direct: Client) -> None:
    """No event may advance the cache to the store's revision."""
    direct.put("a/x", "1")
    with etcd.mirror("a/") as mirror:
        direct.delete("a/x")
        direct.put("b", "1")
        mirror.sync(timeout=WAIT_SECONDS)
        assert len(mirror) == 0


def test_waiting_for_a_condition(etcd: Any, direct: Client) -> None:
    with etcd.mirror("a/", str) as mirror:
        writer = threading.Timer(0.05, direct.put, ("a/x", "1"))
        writer.start()
        assert mirror.wait_for(lambda keys: keys.get("a/x"), timeout=WAIT_SECONDS) == "1"
        writer.join()  # the event may arrive before the response to the put
        with pytest.raises(WaitTimedOut, match="a/"):
            mirror.wait_for(lambda keys: "a/y" in keys, timeout=0.01)


def test_callbacks_may_use_the_client(
    etcd: Any, direct: Client, api: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen: SimpleQueue[Any] = SimpleQueue()
    with etcd.mirror("a/", str) as mirror:

        def copy(change: Any) -> None:
            if api == "sync":  # on the event loop it must not block
                revision = etcd.put("copy", change.value).revision
                with etcd.watch("copy", start_revision=revision) as watch:
                    assert watch.next_event(WAIT_SECONDS).text == change.value
            seen.put(change.value)

        def fails(change: Any) -> None:
            raise ZeroDivisionError

        if api == "sync":
            errors: SimpleQueue[Any] = SimpleQueue()
            monkeypatch.setattr(threading, "excepthook", lambda told: errors.put(told.exc_type))
            mirror.add_callback(fails)
            direct.put("a/x", "0")
            assert errors.get(timeout=WAIT_SECONDS) is ZeroDivisionError
            mirror.remove_callback(fails)
        mirror.add_callback(copy)
        for value in ("1", "2"):  # a callback that is behind gets the latest only
            direct.put("a/x", value)
            assert seen.get(timeout=WAIT_SECONDS) == value


def test_a_compaction_during_an_outage_is_survived(
    proxy: FaultProxy, direct: Client, connect: Callable[..., Any]
) -> None:
    """milvus-io/milvus#9810, cilium/cilium#3011: the watch was dead afterwards."""
    direct.put("a/x", "1")
    direct.put("a/gone", "1")
    with connect([proxy.endpoint]).mirror("a/", str) as mirror:
        changes = mirror.changes()
        proxy.refuse()
        proxy.cut()
        direct.put("a/x", "2")
        direct.delete("a/gone")
        direct.compact(direct.put("a/y", "1").revision)
        assert mirror["a/x"] == "1"
        proxy.heal()
        mirror.wait_for(lambda keys: "a/y" in keys, timeout=WAIT_SECONDS)
        assert dict(mirror.snapshot()) == {"a/x": "2", "a/y": "1"}
        told = {changes.next_change(WAIT_SECONDS).key for _ in range(3)}
        assert told == {"a/x", "a/y", "a/gone"}
        direct.put("a/x", "3")
        mirror.wait_for(lambda keys: keys["a/x"] == "3", timeout=WAIT_SECONDS)


def test_a_hung_member_does_not_block_readers(
    own_server: LocalMember,
    connect: Callable[..., Any],
    paused: Callable[[LocalMember], AbstractContextManager[None]],
) -> None:
    etcd = connect([own_server.endpoint])
    etcd.put("a/x", "1")
    with etcd.mirror("a/", str) as mirror:
        with paused(own_server):
            assert mirror["a/x"] == "1"
            with pytest.raises(
                EtcdError, match=r"not answered|no response|sent|in time|timed out|Deadline"
            ):
                mirror.sync(timeout=0.2)
        etcd.put("a/x", "2", timeout=WAIT_SECONDS)
        mirror.wait_for(lambda keys: keys["a/x"] == "2", timeout=WAIT_SECONDS)


def test_closing_the_client_ends_a_mirror(etcd: Any, direct: Client) -> None:
    mirror = etcd.mirror("a/")
    mirror.open()
    changes = mirror.changes()
    etcd.close()
    assert changes.next_change(WAIT_SECONDS) is None
    mirror.close()
    with pytest.raises((ClientClosed, InvalidArgument)):
        mirror.sync()


def test_opening_without_etcd_raises(connect: Callable[..., Any], proxy: FaultProxy) -> None:
    proxy.refuse()
    with pytest.raises(NotSent):
        connect([proxy.endpoint], timeout=0.3).mirror("a/").open()
