"""The blocking client while a tracing library, a mock or a subclass wraps its public methods."""

from unittest import mock

import pytest

from etcd_pinwheel import Client, Lease
from tests.support.client.wrapping import wrap_public_methods
from tests.support.contract import DEADLINE, TTL


@pytest.fixture
def api():
    return "sync"


def test_a_spy_sees_the_lease_of_a_lock(etcd):
    spying = mock.patch.object(Lease, "open", autospec=True, side_effect=Lease.open)
    with spying as spy, etcd.lock("door"):
        assert spy.call_count == 1


def test_recipes_work_with_every_public_method_wrapped(server, monkeypatch):
    called = wrap_public_methods(monkeypatch)
    with Client(server.endpoint) as etcd:
        etcd.queue("q").put("job")
        etcd.releases("app").publish({"size": 1})
        with (
            etcd.lock("door"),
            etcd.queue("q").take(ttl=TTL) as job,
            etcd.register("web", "127.0.0.1:80", drain=0),
            etcd.services("web") as instances,
            etcd.settings("app") as settings,
            etcd.election("e").observe() as leaders,
        ):
            assert not etcd.lock("door").acquire(timeout=0.01)
            assert instances.wait_for(len, timeout=DEADLINE) == settings.current["size"] == 1
            assert leaders.next_leader(DEADLINE) is None
            assert etcd.once("task", lambda _: etcd.counter("n").add(1))
            job.done()
    assert {"Lease.open", "Watch.open", "KV.commit"} <= called
