"""A client fails immediately and clearly under Trio and in an isolated subinterpreter."""

import _thread

import pytest

from etcd_pinwheel import AsyncClient, Client, InvalidArgument
from etcd_pinwheel.client.process import interrupts

NOWHERE = "127.0.0.1:1"


@pytest.mark.parametrize(
    "use",
    [
        lambda etcd: etcd.__aenter__(),
        lambda etcd: etcd.get("k"),
        lambda etcd: etcd.watch("k").open(),
        lambda etcd: etcd.lease(10).open(),
        lambda etcd: etcd.mirror("k").open(),
        lambda etcd: etcd.election("e").campaign(ttl=10).open(),
    ],
)
def test_without_an_asyncio_loop(use):
    """Trio runs a coroutine in the same way: it calls send() while no asyncio loop is running."""
    with pytest.raises(RuntimeError, match=r"asyncio event loop; Trio is not supported"):
        use(AsyncClient(NOWHERE)).send(None)


@pytest.mark.parametrize(
    "use",
    [
        lambda etcd: etcd.__enter__(),
        lambda etcd: etcd.get("k"),
        lambda etcd: etcd.watch("k").open(),
        lambda etcd: etcd.lock("l", ttl=10).acquire(),
    ],
)
def test_without_daemon_threads(use, monkeypatch):
    monkeypatch.setattr(_thread, "daemon_threads_allowed", lambda: False, raising=False)
    etcd = Client(NOWHERE, transport="http2")  # a module may create a client that it never uses
    with pytest.raises(InvalidArgument, match="subinterpreter"):
        use(etcd)
    etcd.close()


def test_no_helper_thread_is_needed_without_daemon_threads(monkeypatch):
    """A call from the main thread would wait forever for a helper thread that cannot start."""
    monkeypatch.setattr(_thread, "daemon_threads_allowed", lambda: False, raising=False)
    assert interrupts._main_thread() is None
