"""The ``threading.Lock`` interface of a lock: reacquiring it and sharing it."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext
from typing import Any

import pytest

from etcd_pinwheel import (
    AsyncClient,
    Client,
    ClientClosed,
    InvalidArgument,
    NotSent,
    WaitTimedOut,
    put,
)
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember
from tests.support.client.lost_claims import ends_with_loss

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0
TTL = 60


def test_reacquiring_a_lock_gives_a_larger_fencing_token(etcd: Any, direct: Client) -> None:
    lock, leases = etcd.lock("door", ttl=TTL), set(direct.leases.list())
    assert not lock.locked()
    assert lock.acquire() is True
    first, lost = lock.fence, lock.lost
    assert lock.locked()
    lock.release()
    lock.release()
    with lock:
        assert lock.fence > first
        assert lost.is_set()
        assert not lock.lost.is_set()
    assert not lock.locked()
    assert set(direct.leases.list()) <= leases


@pytest.mark.parametrize("how", [{"blocking": False}, {"timeout": 0}, {"timeout": 0.05}, {}])
def test_a_lock_held_by_another_client_is_not_acquired(etcd: Any, direct: Client, how: Any) -> None:
    lock = etcd.lock("door", ttl=TTL, timeout=None if how else 0.05)
    with direct.lock("door", ttl=TTL):
        assert lock.acquire(**how) is False
        assert direct.count("door/", prefix=True) == 1
    assert lock.acquire(**how) is True
    assert lock.acquire(**how) is False  # it is not reentrant
    assert not lock.lost.is_set()


def test_acquire_without_a_timeout_outwaits_the_locks_timeout(etcd: Any, direct: Client) -> None:
    lock = etcd.lock("door", ttl=TTL, timeout=0)
    with ThreadPoolExecutor(1) as pool:
        with direct.lock("door", ttl=TTL), direct.watch("door/", prefix=True) as queue:
            acquired = pool.submit(lock.acquire, timeout=-1)
            assert queue.next_event(WAIT_SECONDS).is_create
        assert acquired.result(WAIT_SECONDS) is True


@pytest.mark.parametrize(
    "how", [{"blocking": False, "timeout": 1}, {"timeout": -2}, {"timeout": "1"}, {"blocking": 5}]
)
def test_wrong_arguments_are_rejected(etcd: Any, how: Any) -> None:
    with pytest.raises(InvalidArgument, match=r"timeout|blocking"):
        etcd.lock("door", ttl=TTL).acquire(**how)


def test_a_lock_that_was_not_acquired_cannot_be_released(etcd: Any) -> None:
    with pytest.raises(InvalidArgument, match="open it first"):
        etcd.lock("door", ttl=TTL).release()


def test_an_outage_is_an_error_and_the_lock_stays_usable(
    connect: Any, proxy: FaultProxy, set_timeout: Any
) -> None:
    proxy.refuse()
    etcd = connect([proxy.endpoint], timeout=1.0, reconnect_backoff_max=0.1)
    lock = etcd.lock("door", ttl=TTL)
    with pytest.raises(NotSent):
        lock.acquire(blocking=False)
    proxy.heal()
    set_timeout(etcd, WAIT_SECONDS)
    etcd.get("door", timeout=WAIT_SECONDS)
    assert lock.acquire(blocking=False)


def test_a_nested_with_block_does_not_deadlock(direct: Client) -> None:
    with direct.lock("door", ttl=TTL) as lock:
        with pytest.raises(InvalidArgument, match="leave its block first"), lock:
            pass
        assert not lock.lost.is_set()
        lock.release()
        assert not lock.acquire(blocking=False)
        with pytest.raises(InvalidArgument, match="leave its block first"):
            lock.acquire()
    assert lock.acquire()


def test_a_lost_lock_is_taken_again_only_after_its_release(direct: Client) -> None:
    """In a pool, the same thread may be running another job by then."""
    lock = direct.lock("door", ttl=TTL).open()
    direct.delete(lock.key)
    assert lock.lost.wait(WAIT_SECONDS)
    assert not lock.acquire(blocking=False)
    with pytest.raises(InvalidArgument, match="release it first"):
        lock.open()
    lock.release()
    assert lock.acquire(blocking=False)
    assert lock.holder().key == lock.key


async def test_acquiring_waits_for_a_release_in_progress(server: LocalMember) -> None:
    async with AsyncClient(server.endpoint) as etcd:
        lock = await etcd.lock("door", ttl=TTL).open()
        assert await asyncio.gather(lock.release(), lock.acquire()) == [None, True]
        assert not await lock.acquire(blocking=False)
        await lock.release()
        assert not await lock.locked()


async def test_closing_the_client_ends_the_wait_for_a_shared_lock_object(
    server: LocalMember,
) -> None:
    async with AsyncClient(server.endpoint) as etcd:
        lock = await etcd.lock("door", ttl=TTL).open()
        waiting = asyncio.create_task(lock.acquire())
        await etcd.get("door")
    for attempt in (waiting, lock.acquire(blocking=False)):
        with pytest.raises(ClientClosed):
            await asyncio.wait_for(attempt, WAIT_SECONDS)


@pytest.mark.parametrize("ends_by", ["loss", "release"])
def test_no_other_thread_acquires_the_lock_within_a_with_block(
    direct: Client, ends_by: str
) -> None:
    """The block's writes would pass the other thread's fence, and its exit would release it."""
    end = ends_with_loss() if ends_by == "loss" else nullcontext()
    with ThreadPoolExecutor(1) as pool:
        with end, direct.lock("door", ttl=TTL, timeout=0) as lock:
            lock.release() if ends_by == "release" else direct.delete(lock.key)
            assert lock.lost.wait(WAIT_SECONDS)
            assert isinstance(pool.submit(lock.open).exception(WAIT_SECONDS), WaitTimedOut)
            assert not direct.txn().when(lock.condition).then(put("inside")).commit()
        assert pool.submit(lock.acquire).result(WAIT_SECONDS)


@pytest.mark.parametrize("on", ["ttl", "lease"])
def test_threads_share_one_lock(direct: Client, on: str) -> None:
    inside, fences = threading.Lock(), []

    def work(_: int) -> None:
        with lock:
            assert inside.acquire(blocking=False)
            fences.append(lock.fence)
            direct.get("door")
            inside.release()

    with direct.lease(TTL) as lease, ThreadPoolExecutor(4) as pool:
        lock = direct.lock("door", **{on: TTL if on == "ttl" else lease})
        list(pool.map(work, range(12)))
    assert fences == sorted(set(fences))
    assert len(fences) == 12


async def test_tasks_share_one_lock_and_may_be_canceled(server: LocalMember) -> None:
    async with AsyncClient(server.endpoint) as etcd:
        lock, fences = etcd.lock("door", ttl=TTL), []

        async def work() -> None:
            async with lock:
                fences.append(lock.fence)

        async with lock:
            tasks = [asyncio.create_task(work()) for _ in range(4)]
            await etcd.get("door")
            tasks.pop(0).cancel()
        await asyncio.gather(*tasks)
        assert len(set(fences)) == 3
        assert not await lock.locked()
