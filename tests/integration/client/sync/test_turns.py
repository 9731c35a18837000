"""Atomic updates from finalizers and signal handlers while other threads take turns."""

import signal
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.sync.kv import KV
from etcd_pinwheel.client.sync.recipes import turns
from tests.support.plugins.skips import not_applicable
from tests.support.waiting import eventually

pytestmark = [pytest.mark.release_independent, pytest.mark.process]
posix_only = not_applicable(not hasattr(signal, "SIGUSR1"), "no SIGUSR1 here")

SECONDS = 60


@pytest.fixture
def client(server):
    with Client([server.endpoint], timeout=SECONDS) as client:
        client.counter("warm").add()
        yield client
        assert not lines_of(client).by_name


def lines_of(client):
    return client._core.shared.singletons[turns._Lines]


def waiters(client):
    return sum(len(line.waiting) for line in list(lines_of(client).by_name.values()))


@pytest.fixture
def holder(client, monkeypatch):
    """Start an addition of 1 that stops before its commit. Provide a function that finishes it."""
    commit, stopped, resumed = KV.commit, threading.Event(), threading.Event()

    def stop_first(*args, **kwargs):
        if not stopped.is_set():
            stopped.set()
            resumed.wait(SECONDS)
        return commit(*args, **kwargs)

    monkeypatch.setattr(KV, "commit", stop_first)
    monkeypatch.setattr(turns, "STALL_SECONDS", SECONDS)
    with ThreadPoolExecutor(1) as pool:
        added = pool.submit(client.counter("n").add)
        assert stopped.wait(SECONDS)
        yield lambda: (resumed.set(), added.result(SECONDS))[1]
        resumed.set()


def test_threads_get_each_result_once(client):
    with ThreadPoolExecutor(16) as pool:
        results = list(pool.map(lambda _: client.counter("n").add(), range(200)))
    assert sorted(results) == list(range(1, 201))
    assert client.counter("n").value() == 200


def test_a_finalizer_can_add_while_its_thread_has_the_lock(client, monkeypatch):
    def with_finalizer(*args):
        monkeypatch.undo()
        results.append(client.counter("n").add(10))
        return hold(*args)

    hold, results = turns.Turn._hold, []
    monkeypatch.setattr(turns.Turn, "_hold", with_finalizer)
    assert (client.counter("n").add(), results) == (11, [10])


def test_a_finalizer_does_not_read_on_the_channel_that_it_interrupted(client, monkeypatch):
    """The thread may hold that channel's lock."""

    def with_finalizer(channel, *args):
        channels.append(channel)
        if len(channels) == 1:
            client.counter("n").add()
            client.transact(lambda tx: tx.get("n"))
            monkeypatch.undo()
        return pick(channel, *args)

    pick, channels = Channel.pick, []
    monkeypatch.setattr(Channel, "pick", with_finalizer)
    assert client.counter("n").value() == 1
    assert channels.count(channels[0]) == 1 < len(channels)


def add_with_signal(client, handler):
    """Add 10 on the main thread, and run a signal handler while it waits for its turn."""

    def send():
        eventually(lambda: waiters(client))
        signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

    previous = signal.signal(signal.SIGUSR1, lambda *_: handler())
    try:
        with ThreadPoolExecutor(1) as pool:
            pool.submit(send)
            return client.counter("n").add(10)
    finally:
        signal.signal(signal.SIGUSR1, previous)


@posix_only
def test_an_addition_that_is_interrupted_while_it_waits_is_not_applied(client, holder):
    with pytest.raises(ZeroDivisionError):
        add_with_signal(client, lambda: 1 / 0)
    assert (holder(), client.counter("n").add(100)) == (1, 101)


@posix_only
def test_a_signal_handler_can_add_while_its_thread_has_the_turn(client, holder):
    results = []
    total = add_with_signal(
        client, lambda: results.extend([holder(), client.counter("n").add(100)])
    )
    assert (results, total) == ([1, 101], 111)
