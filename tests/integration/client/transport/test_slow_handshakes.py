"""A member that accepts connections, but is too busy to complete their handshakes."""

import threading

import pytest

from etcd_pinwheel import CallError
from tests.support.client.forwarder import Forwarder
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.release_independent]


class BusyMember(Forwarder):
    def __init__(self, target):
        self.has_time = threading.Event()
        self.waiting = 0
        super().__init__(target)

    def _serve(self, client):
        self.waiting += 1
        self.has_time.wait()
        super()._serve(client)

    def close(self):
        self.has_time.set()
        super().close()


def test_a_late_handshake_may_finish(server, connect):
    def state():
        return etcd.endpoints[f"http://{busy.endpoint}"].state.value

    with BusyMember(server.endpoint) as busy:
        etcd = connect([server.endpoint, busy.endpoint], connect_timeout=3.0)
        etcd.put("k", "v", timeout=20)
        eventually(lambda: state() == "failing", 30)
        with pytest.raises(CallError):  # outlasts the backoff of a further attempt
            etcd.maintenance.status(busy.endpoint, timeout=1)
        assert busy.waiting == 1
        busy.has_time.set()
        eventually(lambda: state() == "ready", 30)
        etcd.close()
