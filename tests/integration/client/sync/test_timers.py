"""Timers of the blocking client."""

from __future__ import annotations

import threading

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.client.runtime.threads import ClientThread
from etcd_pinwheel.client.runtime.timers import Timers
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.waiting import wait_until

pytestmark = pytest.mark.release_independent

SOON = 60.0


def test_no_timer_is_set_after_the_end() -> None:
    """A call that was ended by closing the client may still try to set one."""
    others = set(threading.enumerate())
    timers = Timers(lambda: 0.0)
    called: list[int] = []
    timers.set(lambda: called.append(1), 1e6)
    timers.end()
    timers.set(lambda: called.append(2), 0.0)
    assert set(threading.enumerate()) <= others
    assert called == []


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
            assert wait_until(lambda: len(refused) > 3, SOON)
        client.put("k", "v")
        event = watch.next_event(timeout=SOON)
        assert event is not None
        assert event.value == b"v"
