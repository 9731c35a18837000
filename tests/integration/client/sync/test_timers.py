"""Timers of the blocking client."""

import threading

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.process.threads import ClientThread
from etcd_pinwheel.client.runtime.timers import Timers
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.waiting import eventually

pytestmark = pytest.mark.release_independent

WAIT_SECONDS = 60.0


def test_no_timer_is_set_after_closing() -> None:
    """A call that was ended by closing the client may still try to set one."""
    others = set(threading.enumerate())
    timers = Timers(lambda: 0.0)
    called: list[int] = []
    timers.set(lambda: called.append(1), 1e6)
    timers.end()
    timers.set(lambda: called.append(2), 0.0)
    assert set(threading.enumerate()) <= others
    assert called == []


def test_join_returns_although_a_timer_is_set_meanwhile(monkeypatch):
    """At exit, a connection thread may set the probe timer, which then renews itself forever."""
    timers = Timers(lambda: 0.0)
    is_running, is_joining, has_exited = threading.Event(), threading.Event(), []

    def set_another():
        is_running.set()
        is_joining.wait(WAIT_SECONDS)
        timers.set(lambda: None, 1e6)

    def wait_for_thread(thread):
        is_joining.set()
        thread.join(WAIT_SECONDS)
        has_exited.append(not thread.is_alive())

    monkeypatch.setattr("etcd_pinwheel.client.runtime.timers.join", wait_for_thread)
    timers.set(set_another, 0.0)
    assert is_running.wait(WAIT_SECONDS)
    timers.join()
    timers.clear()
    assert has_exited == [True]


def test_timers_work_after_join():
    """A later exit handler may still use the client."""
    timers = Timers(lambda: 0.0)
    timers.set(lambda: None, 1e6)
    timers.join()
    was_called = threading.Event()
    timers.set(was_called.set, 0.0)
    assert was_called.wait(WAIT_SECONDS)
    timers.end()


@pytest.mark.process
def test_a_watch_survives_thread_exhaustion(
    own_server: LocalMember, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its stream breaks, and the threads that would open the next one cannot be started."""
    refused: list[str] = []

    def refuse(thread: ClientThread) -> None:
        refused.append(thread.name)
        raise RuntimeError("can't start new thread")

    with Client([own_server.endpoint]) as client, client.watch("k") as watch:
        with monkeypatch.context() as patched:
            patched.setattr(ClientThread, "start", refuse)
            own_server.restart()
            eventually(lambda: len(refused) > 3, WAIT_SECONDS)
        client.put("k", "v")
        event = watch.next_event(timeout=WAIT_SECONDS)
        assert event is not None
        assert event.value == b"v"
