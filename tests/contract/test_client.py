"""Creating, reconfiguring and closing a client."""

import asyncio
import signal

import pytest

from etcd_pinwheel import AsyncClient, Client, ClientClosed, Config
from tests.support.contract import DEADLINE, TTL, contents


def test_configuration_sources(connect, server, direct, tmp_path):
    direct.put("k", "v")
    path = tmp_path / "etcd.toml"
    path.write_text(f'endpoints = ["{server.endpoint}"]')
    for config in (path, {"endpoints": [server.endpoint]}, Config.from_toml(path)):
        assert connect(config=config).get("k").value == b"v"
    assert connect(f"etcd://{server.endpoint}").get("k").value == b"v"


async def test_from_toml(server, direct, tmp_path):
    path = tmp_path / "etcd.toml"
    path.write_text(f'endpoints = ["{server.endpoint}"]\nretry = "exactly_once"')
    with Client.from_toml(path, exactly_once_prefix="sync/") as etcd:
        etcd.put("k", "v")
        assert direct.count("sync/", prefix=True) == 1
    async with AsyncClient.from_toml(path, exactly_once_prefix="async/") as etcd:
        await etcd.put("k", "v")
        assert direct.count("async/", prefix=True) == 1


def test_set_endpoints(etcd, second_server):
    etcd.put("k", "only on the first server")
    etcd.set_endpoints([second_server.endpoint])
    assert list(etcd.endpoints) == [second_server.client_url]
    assert etcd.get("k") is None


def test_close_releases_leases_and_locks(etcd, direct):
    etcd.put("k", "v", lease=etcd.lease(TTL).open())
    etcd.lock("l", ttl=TTL).open()
    etcd.close(timeout=DEADLINE)
    assert contents(direct) == {}
    with pytest.raises(ClientClosed):
        etcd.get("k")


def test_close_with_zero_timeout_leaves_leases_to_expire(etcd, direct):
    etcd.put("k", "v", lease=etcd.lease(TTL).open())
    etcd.close(timeout=0)
    assert contents(direct) == {"k": "v"}


@pytest.fixture
def signaled():
    """An event that the application's own SIGTERM handler sets."""
    event = asyncio.Event()
    previous = signal.signal(signal.SIGTERM, lambda *_: event.set())
    yield event
    signal.signal(signal.SIGTERM, previous)


def test_close_on_signal(server, signaled):
    with Client([server.endpoint]) as etcd:
        etcd.close_on_signal(signal.SIGTERM, drain=0)
        signal.raise_signal(signal.SIGTERM)
        assert signaled.is_set()
        with pytest.raises(ClientClosed):
            etcd.get("k")


async def test_close_on_signal_async(server, signaled):
    async with AsyncClient([server.endpoint]) as etcd:
        etcd.close_on_signal(signal.SIGTERM, drain=0)
        signal.raise_signal(signal.SIGTERM)
        await asyncio.wait_for(signaled.wait(), DEADLINE)
        with pytest.raises(ClientClosed):
            await etcd.get("k")
