"""The addresses that instances register on real servers."""

import os
import shutil
import subprocess
import sys
import warnings
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from etcd_pinwheel.client.aio.recipes import registration as registration_of_aio
from etcd_pinwheel.client.sync.recipes import registration
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.plugins.servers import BINARIES, QUICK
from tests.support.waiting import eventually

WAIT_SECONDS = 30.0


# With an etcd member on the same machine

OTHER_MACHINE = "http://10.77.0.2:2379"


@pytest.fixture
def routes(monkeypatch: pytest.MonkeyPatch) -> dict[str, str]:
    """Fake routes: the local address for each URL, defaulting to 127.0.0.1."""
    known: dict[str, str] = {}
    for module in (registration, registration_of_aio):
        monkeypatch.setattr(module, "own_host", lambda url: known.get(url, "127.0.0.1"))
    return known


@pytest.fixture
def advertising_member(server_kind: str) -> Iterator[LocalMember]:
    """Run a member that advertises a URL for other machines."""
    advertise = f"--advertise-client-urls={OTHER_MACHINE}"
    with LocalMember(QUICK, advertise, binary=BINARIES[server_kind]) as member:
        yield member


@pytest.mark.process
def test_address_is_detected_from_advertised_urls(
    advertising_member: LocalMember, connect: Callable[..., Any], routes: dict[str, str]
) -> None:
    routes[OTHER_MACHINE] = "10.77.0.1"
    etcd = connect([advertising_member.endpoint])
    with etcd.register("web", ":80", drain=0) as me, etcd.services("web") as web:
        assert me.instance.address == "10.77.0.1:80"
        assert list(web) == ["10.77.0.1:80"]
    advertising_member.kill()
    etcd = connect([advertising_member.endpoint], timeout=0.3)
    with etcd.register("web", ":80", id="1", drain=0) as me:
        assert me.instance.address == "127.0.0.1:80", "as far as known"
        advertising_member.start()
        eventually(lambda: me.registered, WAIT_SECONDS)
        assert (me.instance.address, me.instance.id) == ("10.77.0.1:80", "1")


@pytest.mark.process
def test_a_loopback_address_causes_a_warning(etcd: Any, routes: dict[str, str]) -> None:
    with pytest.warns(UserWarning, match=r"'web' is registered as 127\.0\.0\.1:80, which no other"):
        etcd.register("web", ":80", drain=0).open()
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        etcd.register("web", "127.0.0.1:80", drain=0).open()


# With a dedicated network interface

MACHINE = """
ip link set lo up && ip link add eth0 type veth peer name eth1 && ip link set eth1 up &&
ip addr add 10.77.0.1/24 dev eth0 && ip link set eth0 up && exec "$0" -c "$1"
"""
PROGRAM = """
from etcd_pinwheel import Client
from etcd_pinwheel.server_stub.local import LocalMember

with LocalMember("--advertise-client-urls=http://10.77.0.1:2379") as member:
    with Client(member.endpoint) as etcd, etcd.register("web", ":80", drain=0) as me:
        print(member.endpoint.rpartition(":")[0], me.instance.address)
"""


def has_networks() -> bool:
    """Return whether this user can create a private network namespace."""
    if shutil.which("unshare") is None or shutil.which("ip") is None or os.geteuid() != 0:
        return False
    server_kind = ["unshare", "-n", "ip", "link", "add", "eth0", "type", "veth"]
    return subprocess.run(server_kind, check=False, capture_output=True).returncode == 0


@pytest.mark.process
@pytest.mark.skipif(not has_networks(), reason="a dedicated interface requires root and unshare")
def test_machine_with_a_local_member_registers_its_interface() -> None:
    command = ["unshare", "-n", "sh", "-c", MACHINE, sys.executable, PROGRAM]
    done = subprocess.run(command, capture_output=True, text=True, timeout=90, check=False)
    assert done.stdout == "127.0.0.1 10.77.0.1:80\n", done.stderr
