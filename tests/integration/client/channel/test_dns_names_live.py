"""Endpoints that are DNS names."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from etcd_pinwheel import NotSent
from etcd_pinwheel.benchmarks.failover.dns_stub import dns_record
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.certificates import sign
from tests.support.client.forwarder import Forwarder
from tests.support.paths import ROOT
from tests.support.plugins.servers import BINARIES, QUICK

pytestmark = pytest.mark.process

NAME = "etcd.test"
MOUNT = 'mount --bind "$0" /etc/hosts && exec "$@"'


def has_namespaces() -> bool:
    """Whether this user may have mounts that no other process sees."""
    if shutil.which("unshare") is None or os.geteuid() != 0:
        return False
    return (
        subprocess.run(["unshare", "-m", "true"], check=False, capture_output=True).returncode == 0
    )


@pytest.mark.slow
@pytest.mark.skipif(not has_namespaces(), reason="a private hosts file needs root and unshare")
def test_a_dns_name_fails_over_to_another_member(api: str, tmp_path: Path) -> None:
    hosts = tmp_path / "hosts"
    hosts.touch()
    program = [sys.executable, "-m", "tests.support.client.hosts_file_program"]
    with (
        LocalMember(QUICK, binary=BINARIES["etcd"]) as first,
        LocalMember(QUICK, "--initial-cluster-token=other", binary=BINARIES["etcd"]) as second,
    ):
        command = ["unshare", "-m", "sh", "-c", MOUNT, str(hosts), *program]
        done = subprocess.run(
            [*command, api, first.endpoint, second.endpoint],
            cwd=ROOT,
            capture_output=True,
            text=True,
            timeout=90,
            check=False,
        )
    assert done.stdout.splitlines() == [
        "moved True",
        "members 1 connections each 1",
        "and then the other True",
    ], done.stderr


def test_each_address_is_verified_against_the_name(connect, tmp_path):
    ca = sign(tmp_path, "ca")
    own = sign(tmp_path, "member", ca, dns=NAME)
    flags = f"--cert-file={own.certificate_file}", f"--key-file={own.key_file}"
    hosts = ["127.0.0.2", "127.0.0.3"]
    with (
        LocalMember(QUICK, *flags, binary=BINARIES["etcd"], client_scheme="https") as member,
        Forwarder(member.endpoint, hosts[0]) as first,
        Forwarder(member.endpoint, hosts[1], first.port),
        dns_record(NAME, hosts),
        dns_record("other.test", hosts),
    ):
        url, other = (f"https://{name}:{first.port}" for name in (NAME, "other.test"))
        etcd = connect(url, ca=ca.certificate_file, timeout=20)
        etcd.put("k", "v")
        views = etcd.endpoints[url].addresses
        assert list(views) == [f"{host}:{first.port}" for host in hosts]
        assert all(etcd.maintenance.status(each.url).leader for each in views.values())
        first.forget()
        assert [etcd.get("k").text for _ in range(4)] == ["v"] * 4

        assert connect(other, ca=ca.certificate_file, server_name=NAME, timeout=20).get("k")
        with pytest.raises(NotSent, match=r"certificate is not for 'other\.test'"):
            connect(other, ca=ca.certificate_file, timeout=20).maintenance.status(other)


HUNG_RESOLVER = """
import asyncio, contextlib, socket, threading
from etcd_pinwheel import AsyncClient, Client, NotSent

socket.getaddrinfo = lambda *args, **options: threading.Event().wait()

async def main():
    with contextlib.suppress(NotSent):
        async with AsyncClient("etcd.test") as etcd:
            await etcd.get("k", timeout=0.1)

asyncio.run(main())
with contextlib.suppress(NotSent), Client("etcd.test") as etcd:
    etcd.get("k", timeout=0.1)
"""


def test_a_hung_resolver_blocks_neither_closing_nor_the_exit(transport):
    subprocess.run([sys.executable, "-c", HUNG_RESOLVER], timeout=60, check=True)
