"""Exactly-once writes against real servers."""

import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from itertools import count
from typing import Any

import pytest

from etcd_pinwheel import Client, Txn, delete, get, put, version
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember
from tests.support.client.blocking import Blocked
from tests.support.plugins.servers import BINARIES
from tests.support.waiting import eventually

Connect = Callable[..., Any]
EVERY_SECONDS = 0.02
TIMEOUT_SECONDS = 30.0
WAIT_SECONDS = 20.0


class Writes:
    """Writes that start on time whether or not earlier ones have ended; each has its own key."""

    def __init__(self, client: Any) -> None:
        self._client = client
        self._pool = ThreadPoolExecutor(256)
        self._ended = threading.Event()
        self._thread = threading.Thread(target=self._run)
        self.calls: dict[str, Future[Any]] = {}

    def __enter__(self) -> Writes:
        self._thread.start()
        return self

    def __exit__(self, *error: object) -> None:
        self._ended.set()
        self._thread.join()
        self._pool.shutdown()

    def wait_for(self, more: int) -> None:
        goal = len(self.calls) + more
        eventually(lambda: len(self.calls) >= goal and self._has_one_ended(goal), WAIT_SECONDS)

    def _has_one_ended(self, goal: int) -> bool:
        return any(
            call.done() and not call.exception() for call in list(self.calls.values())[-goal:]
        )

    def _run(self) -> None:
        due = time.monotonic()
        for number in count():
            if self._ended.wait(max(0.0, due - time.monotonic())):
                return
            due += EVERY_SECONDS
            key = f"w/{number:05}"
            write = self._put if number % 2 else self._commit
            self.calls[key] = self._pool.submit(write, key)

    def _put(self, key: str) -> Any:
        return self._client.put(key, "v", retry="exactly_once")

    def _commit(self, key: str) -> Any:
        action = Txn().when(version(key) == 0).then(put(key, "1")).otherwise(put(key, "2"))
        return self._client.commit(action, retry="exactly_once")


@pytest.fixture
def cluster(server_kind: str) -> Iterator[LocalCluster]:
    with LocalCluster("--unsafe-no-fsync", processes=True, binary=BINARIES[server_kind]) as made:
        yield made


def audit(cluster: LocalCluster, writes: Writes) -> dict[str, int]:
    """Ask the surviving members how often each write was applied."""
    living = [member.endpoint for member in cluster if member.is_alive]
    with Client(living, balancer="health_aware", timeout=TIMEOUT_SECONDS) as reader:
        found = {kv.key.decode(): kv.version for kv in reader.get_prefix("w/")}
    return {key: found.get(key, 0) for key in writes.calls}


@pytest.mark.process
def test_each_write_is_applied_once_when_the_leader_is_killed(
    cluster: LocalCluster, connect: Connect
) -> None:
    leader = cluster.wait_for_leader()
    assert isinstance(leader, LocalMember)
    client = connect(cluster.endpoints, balancer="health_aware", timeout=TIMEOUT_SECONDS)
    with Writes(client) as writes:
        writes.wait_for(50)
        leader.kill()
        cluster.wait_for_leader(other_than=leader)
        writes.wait_for(50)
    for call in writes.calls.values():
        call.result()
    assert audit(cluster, writes) == dict.fromkeys(writes.calls, 1)


# What a repeat is told


def lose_answers(client: Any, lost: int) -> None:
    """Let the next transactions be applied, and drop their responses."""
    is_async = isinstance(client, Blocked)
    inner = client._inner if is_async else client
    (url,) = inner.endpoints
    link = inner._caller.channel.pool.current[url]
    real = link.callables[rpcs.KV_TXN]
    left = iter(range(lost))

    def lose() -> None:
        if next(left, None) is not None:
            raise AttemptFailed(Code.UNAVAILABLE, "Socket closed")

    def call(*args: Any, **kwargs: Any) -> Any:
        answer = real(*args, **kwargs)
        lose()
        return answer

    async def awaited(*args: Any, **kwargs: Any) -> Any:
        answer = await real(*args, **kwargs)
        lose()
        return answer

    link.callables[rpcs.KV_TXN] = awaited if is_async else call


@pytest.mark.process
@pytest.mark.parametrize("lost", [0, 1, 2])
def test_a_retry_returns_the_first_attempts_result(lost: int, etcd: Any) -> None:
    def told(write: Callable[..., Any], *args: Any, **how: Any) -> Any:
        lose_answers(etcd, lost)
        return write(*args, retry="exactly_once", **how)

    etcd.put("warm", "up", retry="exactly_once")
    first = told(etcd.put, "k", "1")
    second = told(etcd.put, "k", "2", prev_kv=True)
    assert second.prev_kv.value == b"1"
    assert second.revision == second.header.revision == first.revision + 1
    assert etcd.get("k").version == 2
    told(etcd.put, "l", "3")
    action = Txn().when(version("k") == 2)
    action = action.then(get("k", "z"), put("k", "4", prev_kv=True), delete("l", "z", prev_kv=True))
    action = action.then(get("k", "z"), get("nothing"), put("a", "5"))
    done = told(etcd.commit, action)
    before, written, deleted, after, nothing, _ = done.responses
    assert done.succeeded
    assert [(kv.key, kv.value) for kv in before.kvs] == [
        (b"k", b"2"),
        (b"l", b"3"),
        (b"warm", b"up"),
    ]
    assert written.prev_kv.value == b"2"
    assert (deleted.deleted, [kv.value for kv in deleted.prev_kvs]) == (2, [b"3", b"up"])
    assert [(kv.key, kv.value) for kv in after.kvs] == [(b"k", b"4")]
    assert nothing.count == 0
    revisions = [response.revision for response in done.responses]
    assert revisions == [done.revision - 1, *[done.revision] * 5]
    refused = told(etcd.commit, action.otherwise(put("a", "6")))
    assert not refused.succeeded
    assert etcd.get("a").value == b"6"
    gone = told(etcd.delete_prefix, "", prev_kv=True)
    assert [(kv.key, kv.value) for kv in gone.prev_kvs] == [(b"a", b"6"), (b"k", b"4")]
    assert gone.revision == refused.revision + 1


@pytest.mark.process
def test_all_markers_share_one_lease(etcd: Any) -> None:
    for number in range(5):
        etcd.put(f"k/{number}", "v", retry="exactly_once")
    assert etcd.count("__etcd_pinwheel/", prefix=True) == 1
    slot = etcd.get_prefix("__etcd_pinwheel/")[0]
    assert etcd.leases.time_to_live(slot.lease).granted_ttl == 60
    etcd.leases.revoke(slot.lease)
    etcd.put("k/5", "v", retry="exactly_once")
    assert etcd.get("k/5").version == 1
