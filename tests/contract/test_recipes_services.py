"""Service registration and discovery."""

import threading

import grpc
import pytest

from etcd_pinwheel import AsyncClient, GoZeroLayout, Instance, NoInstances
from tests.support.contract import DEADLINE, TTL, contents, granted_ttls, one_api
from tests.support.waiting import eventually

A, B = "127.0.0.1:1", "127.0.0.1:2"  # Only stored, never dialed.


def register(etcd, address, **options):
    return etcd.register("web", address, ttl=TTL, drain=0, **options)


def wait_for_ids(services, *ids):
    services.wait_for(lambda view: set(view) == set(ids), timeout=DEADLINE)


def test_register_and_discover(etcd):
    services = etcd.services("web").open()
    with pytest.raises(NoInstances):
        services.pick()
    registration = register(etcd, A, id="a", metadata={"zone": "x"}, weight=3).open()
    wait_for_ids(services, "a")
    assert registration.registered
    assert services.instances == (registration.instance,) == (Instance("a", A, {"zone": "x"}, 3),)
    assert granted_ttls(etcd, "services/web/") == {TTL}

    registration.update(metadata={"zone": "y"}, weight=5)
    eventually(lambda: services.instances == (Instance("a", A, {"zone": "y"}, 5),))
    registration.close()
    wait_for_ids(services)
    services.close()


def test_pick(etcd):
    with register(etcd, A), register(etcd, B), etcd.services("web") as services:
        assert {services.pick(other_than=[A]).address for _ in range(30)} == {B}


def test_readiness(etcd):
    with register(etcd, A, ready=False) as registration, etcd.services("web") as services:
        assert services.instances == ()
        registration.set_ready()
        wait_for_ids(services, A)
        registration.set_ready(False)
        wait_for_ids(services)


def test_health_check(etcd):
    def check():
        checks.append(healthy.is_set())
        return checks[-1]

    healthy, checks = threading.Event(), []
    with register(etcd, A, check=check, check_interval=0.05), etcd.services("web") as services:
        eventually(lambda: len(checks) >= 8)  # The default interval would miss the deadline.
        assert services.instances == ()
        healthy.set()
        wait_for_ids(services, A)


def test_layout(etcd):
    layout = GoZeroLayout()
    with register(etcd, A, layout=layout), etcd.services("web", layout=layout) as services:
        assert list(contents(etcd, "web/").values()) == [A]
        assert services.pick().address == A


@pytest.mark.parametrize(
    ("options", "expected_stale"),
    [({"grace": TTL}, [True, True]), ({"grace": TTL, "protected_share": 1}, [])],
)
def test_mass_disappearance(etcd, options, expected_stale):
    etcd.put("web/1", A)
    etcd.put("web/2", B)
    with etcd.services("web", layout=GoZeroLayout(), **options) as services:
        etcd.delete_prefix("web/")
        services.sync()
        assert [instance.stale for instance in services.instances] == expected_stale


def test_stale_instances_expire_after_the_grace_period(etcd):
    etcd.put("web/1", A)
    etcd.put("web/2", B)
    with etcd.services("web", layout=GoZeroLayout(), grace=0.05) as services:
        etcd.delete_prefix("web/")
        services.wait_for(lambda view: not view, timeout=25)  # The default grace is 30 s.


@one_api
def test_cache_file(connect, proxy, direct, tmp_path):
    path = tmp_path / "instances.json"
    with (
        register(direct, A),
        connect([proxy.endpoint]).services("web", cache_file=path) as services,
    ):
        assert services.source == "etcd"
        eventually(path.exists)
    proxy.refuse()
    with connect([proxy.endpoint]).services("web", cache_file=path) as services:
        assert (services.source, services.pick().address) == ("copy", A)


def test_a_failed_health_check_is_the_last_error(etcd):
    with register(etcd, A, check=lambda: False) as registration:
        eventually(lambda: registration.last_error)
        assert registration.last_error == "health check failed: False"


# The etcd server doubles as the gRPC service that these two tests discover and call.
STATUS = "/etcdserverpb.Maintenance/Status"
TINY_LIMIT = [("grpc.max_receive_message_length", 1)]


def test_grpc_channel(server, direct):
    with register(direct, server.endpoint), direct.services("web") as services:
        with services.grpc_channel() as channel:
            assert channel.unary_unary(STATUS)(b"", timeout=DEADLINE)
        with (
            services.grpc_channel(options=TINY_LIMIT) as channel,
            pytest.raises(grpc.RpcError, match="RESOURCE_EXHAUSTED"),
        ):
            channel.unary_unary(STATUS)(b"", timeout=DEADLINE)


async def test_grpc_channel_async(server):
    async with (
        AsyncClient([server.endpoint]) as etcd,
        register(etcd, server.endpoint),
        etcd.services("web") as services,
    ):
        async with services.grpc_channel() as channel:
            assert await channel.unary_unary(STATUS)(b"", timeout=DEADLINE)
        async with services.grpc_channel(options=TINY_LIMIT) as channel:
            with pytest.raises(grpc.RpcError, match="RESOURCE_EXHAUSTED"):
                await channel.unary_unary(STATUS)(b"", timeout=DEADLINE)
