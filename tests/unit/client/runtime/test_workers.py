"""The pool of reusable threads."""

import threading
from unittest.mock import Mock

import pytest

from etcd_pinwheel.client.runtime import workers
from etcd_pinwheel.client.runtime.workers import Workers
from tests.support.client.time_limits import WAIT_SECONDS
from tests.support.waiting import eventually


@pytest.fixture
def threads():
    return []


@pytest.fixture
def new_pool(threads):
    pools = []

    def in_background(work):
        threads.append(threading.Thread(target=work, daemon=True))
        threads[-1].start()

    def create(**options):
        pools.append(Workers(in_background, **options))
        return pools[-1]

    yield create
    for pool in pools:
        pool.close()
    eventually(lambda: not any(thread.is_alive() for thread in threads))


def test_consecutive_work_uses_one_thread(new_pool, threads):
    pool, done = new_pool(), threading.Semaphore(0)
    for _ in range(200):
        pool.start(list, done.release)
        assert done.acquire(timeout=WAIT_SECONDS)
    assert len(threads) == 1


def test_without_a_free_thread_work_is_rejected_or_queued(new_pool, monkeypatch):
    pool, gate, done = new_pool(), threading.Event(), threading.Event()
    pool.start(gate.wait)
    monkeypatch.setattr(threading.Thread, "start", Mock(side_effect=RuntimeError))
    with pytest.raises(RuntimeError):
        pool.start(list)
    pool.enqueue(done.set)
    gate.set()
    assert done.wait(WAIT_SECONDS)


def test_idle_threads_exit_except_for_a_reserved_one(new_pool, threads, monkeypatch):
    monkeypatch.setattr(workers, "IDLE_SECONDS", 0.01)
    claims, barrier = ["held"], threading.Barrier(3)
    pool = new_pool(is_reserved=lambda: bool(claims))
    for _ in range(3):
        pool.start(barrier.wait)
    eventually(lambda: sum(thread.is_alive() for thread in threads) == 1)
    claims.clear()
    eventually(lambda: not any(thread.is_alive() for thread in threads))
