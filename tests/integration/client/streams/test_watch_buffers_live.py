"""Stalled consumers of large values."""

import queue
import threading

import pytest

from etcd_pinwheel.client.watch import buffers
from etcd_pinwheel.compat import etcd3
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
SIZE = 300_000
COUNT = 20


def write(client):
    return [client.put("large", bytes(SIZE)).revision for _ in range(COUNT)]


def test_a_watch_pauses_at_its_byte_limit_and_loses_nothing(etcd, direct):
    with etcd.watch("large", buffer_bytes=2 * SIZE) as watch, etcd.watch("done") as done:
        revisions = write(direct)
        direct.put("done")
        done.next_event(WAIT_SECONDS)
        assert 0 < watch._watcher.buffered_bytes < 3 * SIZE
        assert [watch.next_event(WAIT_SECONDS).revision for _ in revisions] == revisions


def test_a_blocked_compat_callback_pauses_its_watch(server, direct, monkeypatch):
    monkeypatch.setattr(buffers.Buffers, "limit_for", lambda *_: 2 * SIZE)
    unblocked, received = threading.Event(), queue.SimpleQueue()

    def callback(response):
        unblocked.wait(2 * WAIT_SECONDS)
        for event in response.events:
            received.put(event.mod_revision)

    host, port = server.endpoint.split(":")
    with etcd3.client(host, int(port)) as compat:
        watch_id = compat.add_watch_callback("large", callback)
        watcher = compat.watcher._watches[watch_id][0]._watcher
        revisions = write(direct)
        try:
            eventually(lambda: watcher.state.name == "PAUSED", WAIT_SECONDS)
        finally:
            unblocked.set()
        assert [received.get(timeout=WAIT_SECONDS) for _ in revisions] == revisions
