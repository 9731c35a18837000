"""Every way to name a cluster leads to the test server, except for the tests' own clusters."""

import os
import subprocess
import sys

import pytest
from shop import etcd

from etcd_pinwheel import AsyncClient, Client, Config, Endpoint, EtcdError, Tls
from etcd_pinwheel.client.doctor import examine
from etcd_pinwheel.compat import etcd3
from etcd_pinwheel.testing import FaultProxy, LocalMember, allow_endpoints

REAL = os.environ["ETCD_PINWHEEL_ENDPOINTS"]


def unavailable(*_):
    raise AssertionError("this function works only in production")


def is_redirected(client):
    return client.get("seed/changed") is not None


@pytest.mark.parametrize(
    "settings",
    [
        {"endpoints": f"etcds://app:secret@{REAL}"},
        {"endpoints": Endpoint(REAL, Tls(ca="missing.pem"))},
        {"config": Config(endpoints=REAL, cluster_id=7)},
        {"ca": "missing.pem", "cert": "missing.pem", "key": "missing.pem"},
        {"username": "app", "password_file": "missing"},
        {"username": "app", "password_provider": unavailable},
        {"token": "issued.7"},
        {"token": unavailable},
        {"discovery_srv": "etcd.invalid", "srv_resolver": unavailable},
        {"proxy": f"http://{REAL}"},
        {"transport": "grpcio", "sync_interval": 0.01},
        {"grpc_options": {"grpc.enable_http_proxy": 1, "grpc.http_proxy": f"http://{REAL}"}},
    ],
)
async def test_connection_settings(settings):
    with Client(**settings) as client:
        assert is_redirected(client)
    async with AsyncClient(**settings) as client:
        assert await client.get("seed/changed")


def test_other_settings_stay(tmp_path):
    file = tmp_path / "etcd.toml"
    file.write_text('ca = "missing.pem"\nnamespace = "seed/"\ntimeout = 77')
    with Client.from_toml(file) as client:
        assert (client.get("changed").text, client.config.timeout) == ("import", 77)


def test_later_endpoints():
    etcd.set_endpoints(REAL)
    assert is_redirected(etcd)
    assert etcd.sync_endpoints() == etcd.config.endpoints
    assert etcd.maintenance.status(REAL)
    assert examine(etcd).seen.endpoints[0].status


def test_python_etcd3():
    with etcd3.client(REAL, ca_cert="missing.pem", user="app", password="secret") as client:
        assert client.get("seed/changed")[0] == b"import"
        request = etcd3.etcdrpc.RangeRequest(key=b"seed/changed")
        assert etcd3.etcdrpc.KVStub(client.channel).Range(request, timeout=30).count == 1


async def test_fixtures_share_the_store(etcd_client, etcd_async_client):
    etcd_client.put("a")
    await etcd_async_client.put("b")
    assert etcd.get("a")
    assert etcd.get("b")


def test_subprocesses(etcd_member, etcd_client):
    program = f"""
from etcd_pinwheel import Client
Client("{REAL}").put("child", "redirected")
Client("{etcd_member.endpoint}").put("child", "own")
"""
    subprocess.run([sys.executable, "-c", program], check=True)
    assert (etcd.get("child").text, etcd_client.get("child").text) == ("redirected", "own")


def test_the_command_line_fetches_no_certificate():
    flags = (f"--endpoints=https://{REAL}", "--insecure-skip-tls-verify")
    command = [sys.executable, "-m", "etcd_pinwheel.cli", *flags, "put", "cli", "redirected"]
    subprocess.run(command, check=True)
    assert etcd.get("cli").text == "redirected"


@pytest.mark.etcd_options(size=1, tls=True)
def test_own_cluster(etcd_cluster):
    with Client([REAL, *etcd_cluster.endpoints], **etcd_cluster.client_settings) as client:
        assert not is_redirected(client)


def test_own_member_on_explicit_ports_that_advertises_the_real_cluster():
    ports = tuple(map(int, os.environ["FREE_PORTS"].split()))
    member = LocalMember(f"--advertise-client-urls=http://{REAL}", ports=ports)
    with member, Client(f"localhost:{member.client_port}") as client:
        client.sync_endpoints()
        assert not is_redirected(client)


def test_proxies(etcd_member):
    for target in (etcd_member.endpoint, etcd.config.endpoints[0].target, REAL):
        with FaultProxy(target) as proxy, Client(proxy.endpoint) as client:
            client.put("key")
            assert bool(proxy.accepted) == (target != REAL)


def test_allowed_endpoints():
    allow_endpoints("unix://container.sock")
    assert Client("unix:container.sock").config.endpoints[0].url == "unix://container.sock"


@pytest.mark.etcd_simulation
async def test_simulation(etcd_cluster, etcd_async_client):
    await etcd_async_client.put("key")
    async with AsyncClient(etcd_cluster.endpoints) as client:
        assert await client.count("", prefix=True) == 1


def test_membership_is_fixed():
    with pytest.raises(EtcdError, match="use the etcd_cluster fixture"):
        etcd.members.add([f"http://{REAL}"])
