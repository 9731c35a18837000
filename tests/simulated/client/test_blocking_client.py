"""The blocking client's threads and sockets, under many interleavings."""

from contextlib import suppress
from dataclasses import make_dataclass

import pytest

from etcd_pinwheel import (
    BulkWriteError,
    ClaimLost,
    Client,
    ClientClosed,
    LeaseNotFound,
    OutcomeUnknown,
)
from etcd_pinwheel.server_stub.simulation import network, polling
from tests.support.effort import scaled


@pytest.mark.etcd_simulation(seeds=scaled(2, 20), size=1)
def test_partial_writes_and_reads_keep_concurrent_requests_intact(etcd_cluster, monkeypatch):
    def round_trip(key):
        etcd.put(key, value := etcd_cluster.random.randbytes(300_000))
        return etcd.get(key).value == value

    monkeypatch.setattr(polling, "_PARTIAL_CHANCE", 0.5)
    etcd_cluster.limit_bandwidth(etcd_cluster.app, etcd_cluster[0], 1e6)
    with Client(timeout=30) as etcd:
        workers = [etcd_cluster.submit(round_trip, key) for key in "abcd"]
        assert all(worker.result() for worker in workers)


@pytest.mark.etcd_simulation(seeds=scaled(3, 30), size=1)
def test_a_full_send_buffer_is_awaited_without_spinning(etcd_cluster, etcd_client, monkeypatch):
    cluster, writes, send = etcd_cluster, [], polling.PolledSocket.send
    etcd_client.put("key", value := bytes(1_000_000))
    cluster.cut(cluster.app, cluster[0])
    monkeypatch.setattr(polling.PolledSocket, "send", lambda *args: writes.append(1) or send(*args))
    sent = cluster.bytes_sent(cluster.app, cluster[0])
    with pytest.raises(OutcomeUnknown):
        etcd_client.put("key", value, timeout=0.5)
    cluster.sleep(0.5)
    assert len(writes) < 30
    cluster.heal()
    cluster.sleep(0.5)  # no call waits now, so the connection's thread writes the rest
    assert cluster.bytes_sent(cluster.app, cluster[0]) - sent > network.SEND_BUFFER_BYTES


def watch(etcd):
    with etcd.watch("key") as events:
        events.next_event()


def lease(etcd):
    with etcd.lease(60) as held:
        held.lost.wait()


def lock(etcd):
    with etcd.lock("door") as held:
        held.lost.wait()


def cache(etcd):
    etcd.mirror("keys/").open()


def registration(etcd):
    etcd.register("web", "10.0.0.9:80", drain=0).open()


def bulk(etcd):
    with suppress(BulkWriteError):
        etcd.put_many(dict.fromkeys("abc", "v"), batch_size=1)


def snapshot(etcd):
    list(etcd.maintenance.snapshot_chunks())


def job(etcd):
    etcd.queue("jobs").put("job")
    with etcd.queue("jobs").take(ttl=60) as taken:
        taken.lost.wait()


def settings(etcd):
    etcd.settings("shop", make_dataclass("Empty", [])).open()


def leader(etcd):
    etcd.election("job").lead(lambda leadership: leadership.lost.wait())


def leader_task(etcd):
    etcd.election("job").run(lambda leadership: leadership.lost.wait()).open()


USES = watch, lease, lock, cache, registration, bulk, snapshot, job, settings, leader, leader_task


@pytest.mark.sampled(cases=5)
@pytest.mark.etcd_simulation(seeds=scaled(1, 20), size=1)
@pytest.mark.parametrize("use", USES)
def test_what_is_opened_during_close_ends_promptly_and_leaves_nothing(etcd_cluster, use):
    cluster, host = etcd_cluster, etcd_cluster.add_host("web")

    def after_a_moment(function, *args):
        cluster.sleep(10 ** cluster.random.uniform(-5, -1))
        with suppress(ClientClosed, ClaimLost, LeaseNotFound):  # close() revokes the leases
            function(*args)

    for number in range(scaled(12, 30)):
        etcd = host.call(Client, namespace=f"{number}/")
        if number % 2:
            etcd.get("key")
        workers = [host.submit(after_a_moment, use, etcd), host.submit(after_a_moment, etcd.close)]
        for worker in workers:
            worker.result(timeout=0.9)
        cluster.sleep(0.2)
        assert host.resources() == []
