"""Watches and watch caches across compactions and restores."""

import queue
import shutil

import pytest

from etcd_pinwheel import Client, Compacted, HistoryLost, WaitTimedOut
from etcd_pinwheel.client.sync.drivers.runtime import SyncRuntime
from etcd_pinwheel.client.watch import progress
from etcd_pinwheel.client.watch.machine import WatchMachine
from etcd_pinwheel.client.watch.watcher import Watcher
from etcd_pinwheel.compat import etcd3
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.real_etcds import release, since
from tests.support.secured.etcds import ALICE, secured
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0


@pytest.fixture
def positions(monkeypatch):
    """Request progress often, and collect the position that it gives each watched key."""
    found, progressed = {}, Watcher.progressed

    def record(watcher, revision):
        progressed(watcher, revision)
        found[watcher.request.key.decode()] = revision

    monkeypatch.setattr(progress, "REFRESH_SECONDS", (0.1, 0.2))
    monkeypatch.setattr(Watcher, "progressed", record)
    return found


def write_elsewhere(client):
    return [client.put("elsewhere", str(number)).revision for number in range(5)][-1]


def wait_for_positions(positions, keys, revision):
    eventually(lambda: all(positions.get(key, 0) >= revision for key in keys), WAIT_SECONDS)


@since("3.5")
def test_quiet_watches_survive_a_compaction_and_a_disconnect(proxy, connect, direct, positions):
    client, responses = connect([proxy.endpoint], timeout=WAIT_SECONDS), queue.SimpleQueue()
    host, port = proxy.endpoint.split(":")
    with (
        etcd3.client(host, int(port)) as compat,
        client.watch("plain") as plain,
        client.mirror("cached/", str) as mirror,
    ):
        compat.add_watch_callback("compat", responses.put)
        eventually(lambda: mirror.synced, WAIT_SECONDS)
        direct.put("plain", "old")
        assert plain.next_event(WAIT_SECONDS).text == "old"
        latest = write_elsewhere(direct)
        wait_for_positions(positions, ["plain", "cached/", "compat"], latest)
        direct.compact(latest)
        proxy.refuse()
        for key in ("plain", "cached/k", "compat"):
            direct.put(key, "new")
        proxy.heal()
        assert [event.text for event in plain.next_batch(WAIT_SECONDS).events] == ["new"]
        assert [event.value for event in responses.get(timeout=WAIT_SECONDS).events] == [b"new"]
        mirror.wait_for(lambda keys: "cached/k" in keys, timeout=WAIT_SECONDS)
        assert mirror._loads == 1


@since("3.5")
def test_compacted_and_waiting_watches_do_not_block_progress(direct, positions):
    first = direct.put("elsewhere").revision
    direct.compact(write_elsewhere(direct))
    with direct.watch("quiet"):
        with direct.watch("k", start_revision=first) as failed, pytest.raises(Compacted):
            failed.next_event(WAIT_SECONDS)
        latest = write_elsewhere(direct)
        with direct.watch("waiting", start_revision=latest + 1):
            wait_for_positions(positions, ["quiet"], latest)


def test_etcd_3_4_advances_quiet_watches_with_its_periodic_notifications(positions):
    interval = "--experimental-watch-progress-notify-interval=200ms"
    with (
        LocalMember(interval, binary=release("3.4").etcd) as member,
        Client(member.endpoint, timeout=WAIT_SECONDS) as client,
        client.watch("k") as watch,
    ):
        latest = write_elsewhere(client)
        wait_for_positions(positions, ["k"], latest)
        client.compact(latest)
        member.kill()
        member.start()
        client.put("k", "new", retry="at_least_once")
        assert watch.next_batch(WAIT_SECONDS).events[0].text == "new"


@pytest.mark.parametrize("server_kind", ["bundled"])
def test_a_quiet_watch_survives_thread_exhaustion(direct, positions, monkeypatch):
    """The background read of the member's version needs a thread."""
    refused, spawn = [], SyncRuntime.spawn

    def refuse_once(runtime, flow, then):
        if flow.__qualname__ == "ReadVersion.run" and not refused:
            refused.append(flow)
            raise RuntimeError("can't start new thread")
        spawn(runtime, flow, then)

    monkeypatch.setattr(SyncRuntime, "spawn", refuse_once)
    with direct.watch("k") as watch:
        wait_for_positions(positions, ["k"], write_elsewhere(direct))
        assert refused
        assert watch.established


def test_a_restore_is_confirmed_for_a_user_with_limited_permissions(server_kind):
    with (
        secured(server_kind=server_kind) as etcd,
        Client(etcd.endpoints, timeout=WAIT_SECONDS, **ALICE) as alice,
    ):
        latest = alice.put("a", "1").revision
        alice._caller.channel.history.revision = latest + 10  # as if seen before a restore
        with alice.watch("a", start_revision=latest + 11) as watch, pytest.raises(HistoryLost):
            watch.next_event(WAIT_SECONDS)


def lose_data(member, *writes):
    """Take the member back to revision 1 with the same cluster ID, then write to it."""
    member.kill()
    shutil.rmtree(member.data_dir / "data")
    member.start()
    with Client(member.endpoint, timeout=WAIT_SECONDS) as client:
        for key, value in writes:
            client.put(key, value)


def test_a_restore_is_detected_after_the_cluster_has_caught_up(own_server, connect):
    with FaultProxy(own_server.endpoint) as proxy:
        client = connect([proxy.endpoint], timeout=WAIT_SECONDS, reconnect_backoff_max=0.2)
        with client.watch("k") as watch:
            client.put("k", "lost")
            client.put("cached/k", "lost")
            assert watch.next_event(WAIT_SECONDS).text == "lost"
            with client.mirror("cached/", str) as mirror:
                eventually(lambda: mirror.synced, WAIT_SECONDS)
                proxy.refuse()
                lose_data(own_server, ("k", "new"), ("cached/k", "new"), ("x", ""))
                proxy.heal()
                with pytest.raises(HistoryLost, match="differs from what the watch saw"):
                    watch.next_event(WAIT_SECONDS)
                mirror.wait_for(lambda keys: keys["cached/k"] == "new", timeout=WAIT_SECONDS)


def test_a_read_from_before_a_restore_is_not_trusted(own_server, connect, monkeypatch):
    client = connect([own_server.endpoint], timeout=WAIT_SECONDS, reconnect_backoff_max=0.2)
    other = connect([own_server.endpoint], timeout=WAIT_SECONDS, reconnect_backoff_max=0.2)
    client.put("cached/k", "lost")
    latest = write_elsewhere(client)
    with other.mirror("cached/", str) as mirror, monkeypatch.context() as patch:
        eventually(lambda: mirror.synced, WAIT_SECONDS)
        patch.setattr(WatchMachine, "_create_next", lambda *_: None)  # sync() must notice alone
        lose_data(own_server, ("cached/k", "new"))
        mirror.sync(timeout=WAIT_SECONDS)
        assert mirror["cached/k"] == "new"
    with client.watch("k", start_revision=latest + 1) as watch, pytest.raises(HistoryLost):
        watch.next_event(WAIT_SECONDS)
    with client.watch("k", start_revision=client.range("k").revision + 1) as watch:
        with pytest.raises(WaitTimedOut):
            watch.next_event(0.1)
        client.put("k", "new")
        assert watch.next_event(WAIT_SECONDS).text == "new"
