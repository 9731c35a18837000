"""The threads that check and release the blocking client's claims."""

from contextvars import ContextVar
from unittest.mock import patch

import pytest

from etcd_pinwheel import Client
from tests.support.client.interceptors import interceptor
from tests.support.waiting import eventually

pytestmark = [pytest.mark.process, pytest.mark.release_independent]

request_id = ContextVar("request_id")


@pytest.mark.timing
@pytest.mark.parametrize("name", ["http2", "grpcio"])
def test_claims_are_checked_in_their_context_without_new_threads(server, name):
    checks = []

    def after(call, response, error):
        if call.is_internal and response and call.rpc.name == "Range":
            checks.append(request_id.get())

    with Client(server.endpoint, transport=name, interceptors=[interceptor(after=after)]) as etcd:
        locks = []
        for each in "ab":
            request_id.set(each)
            locks.append(etcd.lock(each, ttl=4).open())
        etcd.leases.keep_alive_once(etcd.leases.grant(4).id)  # both streams have their threads
        etcd.watch("k").open()
        with patch("threading.Thread.start", side_effect=RuntimeError("can't start new thread")):
            eventually(lambda: min(map(checks.count, "ab")) >= 4, 30)
            assert not any(lock.lost for lock in locks)


def test_closing_releases_everything_in_the_callers_context(server):
    def before(call):
        call.metadata["x-request-id"] = request_id.get()

    request_id.set("r")
    etcd = Client(server.endpoint, interceptors=[interceptor(before=before)])
    ids = {etcd.lease(100).open().id for _ in range(8)}
    etcd.close(timeout=30)
    with Client(server.endpoint) as other:
        assert ids.isdisjoint(other.leases.list())
