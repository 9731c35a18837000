"""Watch progress for users who may not call Status, which some etcd versions restrict to root."""

import socket
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from etcd_pinwheel import PermissionDenied
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.real_etcds import since
from tests.support.secured.etcds import ALICE, Secured, secured
from tests.support.secured.newer_status import guarded_status
from tests.support.tcp_server import TcpServer
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, since("3.6")]  # older versions respond out of order

Connect = Callable[..., Any]
WAIT_SECONDS = 20.0


class Port(TcpServer):
    """One port for two servers, as etcd's: ``pages`` serves HTTP/1, ``calls`` HTTP/2."""

    def __init__(self, pages: str, calls: str) -> None:
        self._targets = {b"G": pages, b"P": calls}
        self.pages_read = 0
        super().__init__(self._route)
        self.endpoint = f"127.0.0.1:{self.port}"

    def _route(self, client: socket.socket) -> None:
        if first := client.recv(1, socket.MSG_PEEK):
            self.pages_read += first == b"G"
            self.relay(client, self.connect(self._targets[first]))


@pytest.fixture(scope="module")
def etcd() -> Iterator[Secured]:
    with secured() as etcd:
        yield etcd


@pytest.fixture
def port(etcd: Secured) -> Iterator[Port]:
    """The port of an etcd that restricts Status to root."""
    with guarded_status(etcd.endpoints[0], for_root_alone=True) as (front, _):
        port = Port(pages=etcd.endpoints[0], calls=front)
        yield port
        port.close()


def test_the_version_is_read_over_http(etcd: Secured, port: Port, connect: Connect) -> None:
    alice = connect([port.endpoint], **ALICE)
    with pytest.raises(PermissionDenied):
        alice.maintenance.status(port.endpoint)
    with alice.watch("a", prefix=True) as watch:
        for number in range(5):  # none of them is hers
            etcd.ctl("put", "other", str(number))
        latest = alice.range("a").revision
        watch.request_progress()
        batch = watch.next_batch(timeout=WAIT_SECONDS)
        assert batch.is_progress
        assert batch.revision == latest
    assert port.pages_read == 1


def test_a_mirror_that_measures_its_lag_reads_the_version_over_http(
    etcd: Secured, port: Port, connect: Connect
) -> None:
    with LocalMember() as there:
        copy, alice = connect([there.endpoint]), connect([port.endpoint], **ALICE)
        with alice.make_mirror(copy, prefix="a") as mirror:
            etcd.ctl("put", "a", "mirrored")
            mirror.sync(timeout=WAIT_SECONDS)
            assert copy.get("a").value == b"mirrored"
            etcd.ctl("put", "other", "last")
            latest = alice.range("a").revision
            eventually(lambda: mirror.revision >= latest, message="progress")
    assert port.pages_read
