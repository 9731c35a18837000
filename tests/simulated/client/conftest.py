"""Clients of the simulated cluster. A test fails if they leak a task, a timer or a socket."""

import asyncio

import pytest

from etcd_pinwheel import AsyncClient
from tests.support.faults.live_cluster import POLICIES


@pytest.fixture
def cluster(etcd_cluster):
    return etcd_cluster


@pytest.fixture(
    params=[
        pytest.param(name, marks=[pytest.mark.slow] if "pinned" in name else [])
        for name in POLICIES
    ]
)
def policy(request):
    """Each policy. The gate leaves the pinned ones to their own tests."""
    return request.param


@pytest.fixture
def connect(cluster, request):
    """Provide a factory for clients, by default of all members, which close with the test."""
    cleanup = request.getfixturevalue("_etcd_simulation").cleanup

    async def check_for_leaks(error_type, *_):
        await asyncio.sleep(0.01)
        assert error_type or cluster.app.resources() == before

    def new_client(endpoints=None, **settings):
        default = None if "discovery_srv" in settings else cluster.endpoints
        client = AsyncClient(endpoints or default, **settings)
        cleanup.push_async_callback(client.close)
        return client

    before = cluster.app.resources()
    cleanup.push_async_exit(check_for_leaks)
    return new_client


@pytest.fixture
def etcd(connect):
    """A client with the default settings."""
    return connect()


@pytest.fixture
def direct(cluster, connect):
    """A client on another host, which the network faults of the test's host do not affect."""
    return cluster.add_host("direct").call(connect)
