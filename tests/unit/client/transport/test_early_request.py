"""The cluster ID check that the built-in transport sends along with the connection preface."""

import asyncio
import socket

import pytest

from etcd_pinwheel import AsyncClient, Client, NotSent

CHECK = b"/etcdserverpb.KV/Txn"


def call_blocking(endpoint, settings, then):
    with Client(endpoint, **settings) as etcd:
        with pytest.raises(NotSent):
            etcd.get("k", timeout=0.01)
        return then()


def call_async(endpoint, settings, then):
    async def call():
        async with AsyncClient(endpoint, **settings) as etcd:
            with pytest.raises(NotSent):
                await etcd.get("k", timeout=0.01)
            return await asyncio.to_thread(then)

    return asyncio.run(call())


def sent_to_silent_server(call, **settings):
    """Return what a client sends before the server's SETTINGS."""
    settings |= {"transport": "http2", "connect_timeout": 30}
    with socket.create_server(("127.0.0.1", 0)) as server:
        server.settimeout(30)

        def first_write():
            with server.accept()[0] as accepted:
                return accepted.recv(4096)

        return call(f"127.0.0.1:{server.getsockname()[1]}", settings, first_write)


@pytest.mark.parametrize("call", [call_blocking, call_async])
def test_only_the_check_and_its_metadata_precede_the_handshake(call):
    sent = sent_to_silent_server(call, cluster_id=1, metadata={"x-route": "etcd-east"})
    assert sent.count(b"/etcdserverpb.") == sent.count(CHECK) == 1
    assert b"etcd-east" in sent


@pytest.mark.parametrize("call", [call_blocking, call_async])
def test_a_connection_without_a_check_sends_no_early_request(call):
    assert b"/etcdserverpb." not in sent_to_silent_server(call)
