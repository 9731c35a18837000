"""Each transport keeps a late request running, and can cancel it."""

from dataclasses import replace

import pytest

from etcd_pinwheel import Interceptor
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.server_stub.local import FaultProxy
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

IMPATIENT = replace(BUILT_IN["health_aware"], first_attempt_share=0.005)


@pytest.mark.parametrize("method", ["get", "get_prefix"])
@pytest.mark.parametrize("winner", [1, 2])
def test_either_attempt_of_a_race_can_win(server, connect, winner, method):
    class StallLoser(Interceptor):
        per_attempt = True

        def before(self, call):
            if call.request.key == b"raced":
                used.append(proxies[call.endpoint])
                used[-1].stall()
                if call.attempt == 2:
                    used[winner - 1].heal()

        def after(self, call, response, error):
            if call.request.key == b"raced":
                ends[call.attempt] = type(error).__name__ if error else "OK"

    used, ends = [], {}
    with FaultProxy(server.endpoint) as one, FaultProxy(server.endpoint) as other:
        proxies = {f"http://{each.endpoint}": each for each in (one, other)}
        client = connect(list(proxies), balancer=IMPATIENT, timeout=30, interceptors=[StallLoser()])
        client.get("k")
        eventually(
            lambda: all(each.status.connected for each in client.endpoints.values()),
            message="connected",
        )
        getattr(client, method)("raced")
        assert ends == {winner: "OK", 3 - winner: "AttemptCancelled"}
