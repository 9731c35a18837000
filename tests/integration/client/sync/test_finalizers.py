"""The garbage collector can run a finalizer on a thread that holds one of the client's locks."""

import gc
import threading

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.process import reentrancy
from etcd_pinwheel.protos import etcdserverpb, rpcs
from tests.support.waiting import eventually

pytestmark = [
    pytest.mark.release_independent,
    pytest.mark.process,
    pytest.mark.parametrize("transport", ["http2", "grpcio"]),
]

DEADLOCK_SECONDS = 30


def finishes(work):
    thread = threading.Thread(target=work, daemon=True)
    thread.start()
    thread.join(DEADLOCK_SECONDS)
    return not thread.is_alive()


def collect_under_lock(channel, references):
    """Free the list's items, with no application frame between the client and the finalizers."""
    with channel.dispatcher.lock:
        assert finishes(lambda: reentrancy.work(references.clear))
        assert finishes(lambda: reentrancy.work(gc.collect))


def test_a_dropped_client_closes(server, transport):
    before = set(threading.enumerate())
    references = [Client([server.endpoint], transport=transport)]
    references[0].put("k", "v")
    channel = references[0]._core.caller.channel
    with pytest.warns(ResourceWarning, match="unclosed <Client"):
        collect_under_lock(channel, references)
    eventually(lambda: channel.closed)
    eventually(lambda: set(threading.enumerate()) <= before)


def raw_stream(client):
    return client.stream(rpcs.MAINTENANCE_SNAPSHOT, etcdserverpb.SnapshotRequest())


def snapshot_chunks(client):
    return client.maintenance.snapshot_chunks()


@pytest.mark.parametrize("open_stream", [raw_stream, snapshot_chunks])
def test_a_dropped_stream_ends(server, transport, open_stream):
    with Client([server.endpoint], transport=transport) as client:
        channel, references = client._core.caller.channel, [open_stream(client)]
        next(references[0])
        assert not channel.is_idle
        collect_under_lock(channel, references)
        eventually(lambda: channel.is_idle)


def test_a_finalizer_can_call_the_client_during_a_connectivity_change(server, transport):
    client = Client([server.endpoint], transport=transport, timeout=DEADLOCK_SECONDS)
    channel = client._core.caller.channel
    report = channel.report_connectivity
    channel.report_connectivity = lambda *args: (client.put("from", "finalizer"), report(*args))
    assert finishes(lambda: client.put("k", "v"))
    del channel.report_connectivity
    with client:
        assert client.get("from").text == "finalizer"
