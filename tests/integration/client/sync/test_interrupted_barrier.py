"""Ctrl-C during ``Barrier.hold()`` does not leave the barrier closed."""

import signal
import threading

import pytest

from etcd_pinwheel import Client, Interceptor
from etcd_pinwheel.client.runtime import waiting
from etcd_pinwheel.client.runtime.flow import Sleep

pytestmark = [pytest.mark.process, pytest.mark.release_independent]


class InterruptAfterWrite(Interceptor):
    """Press Ctrl-C once, when the write is applied and the caller still waits for the response."""

    is_armed = True

    def intercept(self, call, proceed):
        response = yield from proceed(call)
        if self.is_armed and call.rpc.path.endswith("Txn"):
            self.is_armed = False
            signal.pthread_kill(threading.main_thread().ident, signal.SIGINT)
            yield Sleep(0.1)
        return response


def test_an_interrupted_hold_opens_the_barrier_again(server, monkeypatch):
    monkeypatch.setattr(waiting, "GRACE_SECONDS", 30)
    with Client(server.endpoint, interceptors=[InterruptAfterWrite()], timeout=30) as etcd:
        with pytest.raises(KeyboardInterrupt):
            etcd.barrier("gate").hold()
        assert etcd.get("gate") is None
