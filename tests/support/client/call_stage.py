"""Drive one call through scripted responses, without sockets."""

from __future__ import annotations

import weakref
from collections.abc import Callable, Sequence
from random import Random
from typing import Any

from etcd_pinwheel.balancers.round_robin import RoundRobin
from etcd_pinwheel.client.channel.channel import Channel, Subchannel
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.error_handler.backoff import Backoff, QuorumBackoff
from etcd_pinwheel.client.error_handler.decision import ROUND_ROBIN_TABLE
from etcd_pinwheel.client.interceptors import CallOptions
from etcd_pinwheel.client.interceptors.caller import Caller
from etcd_pinwheel.client.runtime.flow import AttemptFailed, AwaitChange, Flow, Send, Sleep, Step
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import (
    PutRequest,
    PutResponse,
    RangeRequest,
    RangeResponse,
    ResponseHeader,
)
from etcd_pinwheel.protos.rpcs import KV_PUT, KV_RANGE

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"

NOT_SENT = AttemptFailed(Code.UNAVAILABLE, "failed to connect to all addresses")
BROKEN = AttemptFailed(Code.UNAVAILABLE, "Stream removed (Socket closed)")
CUT_SHORT = AttemptFailed(Code.DEADLINE_EXCEEDED, "context deadline exceeded")


class NoWorld:
    """A runtime that records opens and closes without connecting."""

    def __init__(self) -> None:
        self.opened: list[str] = []
        self.closed: list[str] = []

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[Any]) -> None:
        self.opened.append(subchannel.endpoint.url)
        subchannel.handle = object()

    def close(self, subchannel: Subchannel) -> None:
        self.closed.append(subchannel.endpoint.url)
        subchannel.handle = None

    def wake_at(self, moment: float, wake: Callable[[], None]) -> None: ...

    def spawn(self, flow: Flow[Any], then: Callable[[Any], None]) -> None:
        raise NotImplementedError


class Stage:
    """A client's core, with the test as its runtime."""

    def __init__(self, *urls: str, ready: Sequence[str] | None = None) -> None:
        self.now = 1000.0
        self.runtime = NoWorld()
        self.channel = Channel(RoundRobin(Random(1)), self.runtime, lambda: self.now)
        self.channel.set_endpoints(map(Endpoint, urls))
        for url in urls if ready is None else ready:
            self.say(url, ConnectivityState.READY)
        self.call = Caller(
            self.channel,
            ROUND_ROBIN_TABLE,
            QuorumBackoff(Backoff(Random(1))),
            CallOptions(5.0),
            clock=lambda: self.now,
        )
        self.sent: list[str] = []
        self.pauses: list[float] = []

    def say(self, url: str, state: ConnectivityState, reason: str = "") -> None:
        self.channel.subchannel_changed(self.channel.subchannel(url), state, reason)

    def play(self, flow: Flow[Any], outcomes: Callable[[int, Send], Any]) -> Any:
        """Run a flow. ``outcomes`` returns the response of each Send, or its exception."""
        try:
            step: Step = next(flow)
            while True:
                try:
                    outcome = self._do(step, outcomes)
                except AttemptFailed as failed:
                    step = flow.throw(failed)
                else:
                    step = flow.send(outcome)
        except StopIteration as stop:
            return stop.value

    def _do(self, step: Step, outcomes: Callable[[int, Send], Any]) -> Any:
        match step:
            case Sleep(seconds):
                self.pauses.append(seconds)
                self.now += seconds
            case AwaitChange(_, seconds):
                assert seconds is not None
                self.now += seconds
            case Send():
                self.sent.append(step.subchannel.endpoint.url)
                outcome = outcomes(len(self.sent), step)
                if isinstance(outcome, AttemptFailed):
                    raise AttemptFailed(outcome.code, outcome.text)
                return outcome
        return None

    def get(self, timeout: float | None = None) -> Flow[RangeResponse]:
        return self.call.invoke(KV_RANGE, RangeRequest(key=b"k"), timeout)

    def put(self, timeout: float | None = None) -> Flow[PutResponse]:
        return self.call.invoke(KV_PUT, PutRequest(key=b"k"), timeout)

    def assert_all_paid_back(self) -> None:
        views = self.channel.view().values()
        assert sum(view.calls for view in views) == len(self.sent)


OK = RangeResponse(header=ResponseHeader(revision=7))
DONE = PutResponse(header=ResponseHeader(revision=8))


def failing(first: int, failure: AttemptFailed, then: Any) -> Callable[[int, Send], Any]:
    return lambda count, _: failure if count <= first else then
