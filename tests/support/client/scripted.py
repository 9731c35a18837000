"""A scripted balancer and runtime that record their calls."""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

import pytest
from grpc_health.v1.health_pb2 import HealthCheckResponse

from etcd_pinwheel.balancers.api import Action, Consistency, EndpointStatus, Event, Failure
from etcd_pinwheel.client.channel.checks.health import HEALTH_CHECK
from etcd_pinwheel.client.runtime.flow import Flow, Send
from etcd_pinwheel.protos.etcdserverpb import RangeResponse, StatusResponse
from etcd_pinwheel.protos.rpcs import KV_RANGE, MAINTENANCE_STATUS
from tests.support.client.harness import StubRuntime

A, B = "http://a:2379", "http://b:2379"


class Scripted:
    """A balancer that returns the actions that the test sets, and records its events."""

    def __init__(self) -> None:
        self.told: list[Event] = []
        self.paid: list[tuple[str, Failure | None]] = []
        self.actions: dict[type[Event], list[Action]] = {}
        self.actions_when_done: list[Action] = []
        self.next: str | None = A

    def update(self, event: Event, now: float) -> Sequence[Action]:
        self.told.append(event)
        return self.actions.pop(type(event), [])

    def pick(self, need: Consistency, now: float, tried: Sequence[str] = ()) -> str | None:
        return self.next

    def done(
        self, endpoint: str, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        self.paid.append((endpoint, failure))
        actions, self.actions_when_done = self.actions_when_done, []
        return actions

    def standings(self, now: float) -> Mapping[str, EndpointStatus]:
        return {A: EndpointStatus(True, True), B: EndpointStatus(False, False)}


class Runtime(StubRuntime):
    """A runtime that responds to probes immediately."""

    def spawn(self, flow: Flow[Any], then: Callable[[Any], None]) -> None:
        step = next(flow)
        assert isinstance(step, Send)
        if step.rpc is KV_RANGE:
            self.did.append(("brief probe", step.subchannel.endpoint.url))
            with pytest.raises(StopIteration) as answered:
                flow.send(RangeResponse())
            then(answered.value.value)
            return
        if not step.subchannel.info.is_learner:
            assert step.rpc is HEALTH_CHECK
            step = flow.send(HealthCheckResponse(status=HealthCheckResponse.SERVING))
        assert isinstance(step, Send)
        assert step.rpc is MAINTENANCE_STATUS
        assert step.subchannel.handle is not None
        assert step.subchannel.is_busy
        self.did.append(("probe", step.subchannel.endpoint.url))
        with pytest.raises(StopIteration) as stop:
            flow.send(StatusResponse(leader=0, raftTerm=4, isLearner=True))
        then(stop.value.value)
