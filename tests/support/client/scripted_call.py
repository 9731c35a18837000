"""Drive one call through scripted responses, without sockets."""

from collections.abc import Callable
from typing import Any

from etcd_pinwheel.client.runtime.flow import AttemptFailed, Flow, Send
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import (
    PutResponse,
    RangeResponse,
    ResponseHeader,
)
from tests.support.client.harness import ClientHarness

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"

NOT_SENT = AttemptFailed(Code.UNAVAILABLE, "failed to connect to all addresses")
BROKEN = AttemptFailed(Code.UNAVAILABLE, "Stream removed (Socket closed)")
CUT_SHORT = AttemptFailed(Code.DEADLINE_EXCEEDED, "context deadline exceeded")


class ScriptedCallHarness(ClientHarness):
    """A round-robin client whose attempts take no time, and whose connections the test reports."""

    attempt_seconds = 0.0
    connect_seconds = None

    def __init__(self, *urls: str, **settings: Any) -> None:
        super().__init__("round_robin", *urls, seed=1, **settings)

    def run_flow(self, flow: Flow[Any], outcomes: Callable[[int, Send], Any]) -> Any:
        """Run a flow. ``outcomes`` also gets the number of attempts so far."""
        return super().run_flow(flow, lambda step: outcomes(len(self.sent), step))

    def assert_all_paid_back(self) -> None:
        views = self.channel.view().values()
        assert sum(view.calls for view in views) == len(self.sent)


OK = RangeResponse(header=ResponseHeader(cluster_id=7, revision=7))
DONE = PutResponse(header=ResponseHeader(cluster_id=7, revision=8))


def failing(first: int, failure: AttemptFailed, then: Any) -> Callable[[int, Send], Any]:
    return lambda count, _: failure if count <= first else then
