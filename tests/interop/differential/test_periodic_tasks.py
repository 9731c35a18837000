"""Periodic actions of the servers: progress notifications and compaction."""

from collections.abc import Callable
from typing import Any

from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.lockstep.comparison import plain
from tests.support.lockstep.pair import Pair
from tests.support.lockstep.servers import PROGRESS_BY_THE_CLOCK, Servers
from tests.support.lockstep.watches import by_watcher
from tests.support.waiting import eventually

StartServers = Callable[..., Servers]
WAIT_SECONDS = 30.0


def test_periodic_progress_notifications(start_servers: StartServers) -> None:
    """Only watchers that requested it get it, repeatedly without events."""
    pair = start_servers(**PROGRESS_BY_THE_CLOCK).pair
    pair.call(rpcs.KV_PUT, key=b"a")
    creates: list[dict[str, Any]] = [
        {"key": b"a", "progress_notify": True},
        {"key": b"a"},
        {"key": b"b", "progress_notify": True, "start_revision": 1},
    ]
    streams = pair.on_each(lambda side: side.stream(rpcs.WATCH_WATCH))
    received = []
    for stream in streams:
        for create in creates:
            stream.send(pb.WatchRequest(create_request=create))
        assert stream.wait_for(lambda s: len(s.replies) >= len(creates) + 3, WAIT_SECONDS)
        received.append([plain(reply) for reply in by_watcher(stream.replies)[0][:2]])
        stream.close()
    etcd, bundled = received
    assert etcd == bundled


def is_compacted(side: Any, revision: int) -> bool:
    asked = pb.RangeRequest(key=b"a", revision=revision)
    return "compacted" in side.call(rpcs.KV_RANGE, asked).status


def await_compaction(pair: Pair, revision: int) -> None:
    eventually(
        lambda: all(pair.on_each(lambda side: is_compacted(side, revision))),
        WAIT_SECONDS,
        interval_seconds=0.1,
    )


def test_periodic_compaction(start_servers: StartServers) -> None:
    pair = start_servers("--auto-compaction-mode=periodic", "--auto-compaction-retention=1s").pair
    for number in range(20):
        pair.call(rpcs.KV_PUT, key=b"a", value=b"%d" % number)
    await_compaction(pair, pair.revision - 1)
    pair.call(rpcs.KV_RANGE, key=b"a", revision=pair.revision)
