"""The ``retry`` argument of each write, when the response to an applied write is lost."""

import socket
from contextlib import closing, suppress

import pytest

from etcd_pinwheel import OutcomeUnknown, Txn, put
from tests.support.contract import DEADLINE, contents
from tests.support.tcp_server import TcpServer
from tests.support.waiting import eventually

WRITES = {
    "put": lambda etcd, retry: etcd.put("k", "v", retry=retry),
    "delete": lambda etcd, retry: etcd.delete("k", retry=retry),
    "delete_prefix": lambda etcd, retry: etcd.delete_prefix("k", retry=retry),
    "commit": lambda etcd, retry: etcd.commit(Txn().then(put("k", "v")), retry=retry),
    "txn": lambda etcd, retry: etcd.txn().then(put("k", "v")).commit(retry=retry),
    "transact": lambda etcd, retry: etcd.transact(
        lambda txn: txn.put("k", "v"), isolation="read_committed", retry=retry
    ),
}


class LossyProxy(TcpServer):
    """A proxy that can drop responses while it still forwards requests."""

    def __init__(self, target):
        self._target = target
        self._clients = set()
        self._muted = set()
        super().__init__(self._serve)

    def drop_responses(self):
        self._muted = self._clients
        self._clients = set()

    def disconnect(self):
        for client in self._muted:
            with suppress(OSError):  # The client may have abandoned a slow connection attempt.
                client.shutdown(socket.SHUT_RDWR)

    def _serve(self, client):
        self._clients.add(client)
        self.relay(client, self.connect(self._target), self._copy)

    def _copy(self, source, target):
        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(65536):
            if target not in self._muted:
                target.sendall(data)


@pytest.fixture
def lossy(server):
    with closing(LossyProxy(server.endpoint)) as proxy:
        yield proxy


@pytest.mark.parametrize("name", WRITES)
def test_lost_response(lossy, connect, direct, background, name):
    def is_applied_twice(retry):
        # A new client each time: grpcio may report the previous disconnect late, and the write
        # would then move to a new connection, whose responses the proxy does not drop.
        etcd = connect([f"127.0.0.1:{lossy.port}"], balancer="round_robin")
        etcd.put("k", "before", retry=retry)
        lossy.drop_responses()
        result = background(WRITES[name], etcd, retry)
        eventually(lambda: contents(direct, "k") != {"k": "before"})
        direct.put("k", "from another client")
        lossy.disconnect()
        result.result(DEADLINE)
        return contents(direct, "k") != {"k": "from another client"}

    with pytest.raises(OutcomeUnknown):
        is_applied_twice("safe")
    assert is_applied_twice("at_least_once")
    assert not is_applied_twice("exactly_once")


def test_only_exactly_once_writes_a_marker(connect, server):
    etcd = connect([server.endpoint], exactly_once_prefix="markers/")
    etcd.update("k", lambda _: "v", retry="at_least_once")
    assert etcd.count("markers/", prefix=True) == 0
    revision = etcd.put("k", "v", retry="exactly_once").revision
    assert [kv.mod_revision for kv in etcd.get_prefix("markers/")] == [revision]
