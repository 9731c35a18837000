"""Stopping a thread or a client that another thread is still starting."""

import queue
import threading
from contextlib import closing, contextmanager, suppress

import pytest

from etcd_pinwheel import Client, ClientClosed, Config
from etcd_pinwheel.base.environment import Environment
from etcd_pinwheel.client.process import threads
from etcd_pinwheel.client.process.interrupts import wait
from etcd_pinwheel.client.process.threads import ClientThread
from etcd_pinwheel.client.runtime.background import Background, stop_all
from etcd_pinwheel.client.runtime.flow import Sleep
from etcd_pinwheel.client.sync.drivers.runtime import SyncRuntime

WAIT_SECONDS = 30.0


@contextmanager
def delayed_start(monkeypatch, launch, *, fails=False):
    """Call ``launch`` on another thread, and hold up the thread that it starts until a join waits.

    Yields the thread that is held up.
    """
    start, held = threading.Thread.start, []
    arrived, released = threading.Event(), threading.Event()

    def delayed(thread):
        held.append(thread)
        arrived.set()
        released.wait(WAIT_SECONDS)
        if fails:
            raise RuntimeError("can't start new thread")
        start(thread)

    def run():
        with suppress(RuntimeError):
            launch()

    launcher = threading.Thread(target=run)
    monkeypatch.setattr(threading.Thread, "start", delayed)
    monkeypatch.setattr(threads, "START_SECONDS", WAIT_SECONDS)
    monkeypatch.setattr(Environment, "sleep", lambda *_: released.set())
    start(launcher)
    try:
        assert arrived.wait(WAIT_SECONDS)
        yield held[0]
    finally:
        released.set()
        launcher.join()


@pytest.mark.parametrize("fails", [False, True])
def test_background_work_is_stopped_while_its_thread_is_starting(monkeypatch, fails):
    running, forever = set(), threading.Event()

    def launch():
        Background(lambda: wait(forever.set, forever.wait), running)

    with delayed_start(monkeypatch, launch, fails=fails) as thread:
        assert stop_all(running, WAIT_SECONDS)
        assert (thread.ident is None, thread.is_alive()) == (fails, False)
    assert not running


@pytest.mark.parametrize("end", [SyncRuntime.at_exit, lambda runtime: runtime.close_all([])])
def test_a_runtime_waits_for_a_thread_that_is_starting(monkeypatch, end):
    runtime, done = SyncRuntime(Config(endpoints="127.0.0.1:1")), threading.Event()
    monkeypatch.setattr("etcd_pinwheel.client.sync.drivers.runtime.EXIT_SECONDS", WAIT_SECONDS)
    with delayed_start(monkeypatch, lambda: runtime.in_background(done.set)):
        end(runtime)
        assert done.is_set()


@pytest.mark.parametrize("timeout", [None, 0])
def test_joining_a_thread_that_is_never_started_returns(monkeypatch, timeout):
    monkeypatch.setattr(threads, "START_SECONDS", 0.01)
    thread = ClientThread(pytest.fail)
    thread.join(timeout)
    assert not thread.is_alive()


def test_a_background_flow_finishes_if_the_client_closes_while_it_starts_connecting(monkeypatch):
    """An early connection starts its cluster ID check while later ones are still being opened."""
    client, results = Client("127.0.0.1:1"), queue.SimpleQueue()
    runtime, seen = client._runtime, []

    def check():
        yield Sleep(0)
        return "checked"

    def close_and_check(*_):
        runtime.channel.close()
        runtime.spawn(check(), results.put)
        seen.append(results.get(timeout=WAIT_SECONDS))

    monkeypatch.setattr(runtime, "open", close_and_check)
    monkeypatch.setattr(threading, "excepthook", lambda failure: results.put(failure.exc_value))
    with closing(client), pytest.raises(ClientClosed):
        client.get("key")
    assert seen == ["checked"]


def test_shared_work_does_not_wait_for_a_thread_that_has_died(monkeypatch):
    caller = threading.current_thread()

    def work():
        if threading.current_thread() is not caller:
            raise SystemExit

    monkeypatch.setattr(threading, "excepthook", lambda _: None)
    with closing(Client("127.0.0.1:1")) as client:
        remaining = iter([3600.0] * 2)
        client._core.share(work, 3, lambda: next(remaining))
    assert list(remaining) == [], "both threads reported their end"
