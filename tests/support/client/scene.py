"""A client whose runtime and clock the test controls, without sockets."""

from __future__ import annotations

import weakref
from collections.abc import Callable
from copy import copy
from random import Random
from typing import Any

from etcd_pinwheel.balancers.api import PickInfo, RequestKind
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.channel.channel import Channel, Subchannel
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.endpoints import Endpoint
from etcd_pinwheel.client.error_handler.backoff import Backoff
from etcd_pinwheel.client.error_handler.retry_policy import to_retry_policy
from etcd_pinwheel.client.interceptors import CallOptions
from etcd_pinwheel.client.interceptors.caller import Caller
from etcd_pinwheel.client.runtime.flow import (
    REQUIRE_LEADER,
    AttemptFailed,
    AwaitChange,
    Flow,
    Send,
    Sleep,
    Step,
)
from etcd_pinwheel.protos.rpcs import KV_RANGE, KV_TXN

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"
READ = PickInfo(RequestKind.LINEARIZABLE_READ, is_small=True)


def answer_checks(flow: Flow[Any], then: Callable[[Any], None]) -> bool:
    """Pass a cluster ID check or a quorum check at once. Drop any other flow, and return False."""
    step = next(flow)
    is_quorum_check = step.rpc is KV_RANGE and REQUIRE_LEADER[0] not in (step.metadata or ())
    if step.rpc is not KV_TXN and not is_quorum_check:
        flow.close()
        return False
    try:
        flow.send(step.rpc.reply())
    except StopIteration as stop:
        then(stop.value)
    return True


class IdleWorld:
    """A runtime that opens no connections and never responds to a probe."""

    def __init__(self) -> None:
        self.open_links: list[Subchannel] = []

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[Any]) -> None:
        self.open_links.append(subchannel)
        subchannel.handle = object()

    def close(self, subchannel: Subchannel) -> None:
        self.open_links.remove(subchannel)
        subchannel.handle = None

    def wake_at(self, moment: float, wake: Callable[[], None]) -> None: ...

    def spawn(self, flow: Flow[Any], then: Callable[[Any], None]) -> None:
        answer_checks(flow, then)


class Scene:
    """A client of one policy, all of whose endpoints are connected."""

    def __init__(self, policy: str, *urls: str, seed: int = 0, **settings: Any) -> None:
        self.now = 1000.0
        chosen = BUILT_IN[policy]
        self.runtime = IdleWorld()
        self.channel = Channel(chosen.balancer(Random(seed), {}), self.runtime, lambda: self.now)
        self.channel.set_endpoints(map(Endpoint, urls))
        self.call = Caller(
            self.channel,
            chosen.table,
            chosen.retry_rule(Backoff(Random(seed))),
            CallOptions(
                settings.pop("timeout_seconds", 5.0),
                settings.pop("retry", "safe"),
                to_retry_policy(settings.pop("retry_policy", None)),
            ),
            first_attempt_share=chosen.first_attempt_share,
            clock=lambda: self.now,
            **settings,
        )
        self.sent: list[Send] = []
        self.attempt_seconds = 0.01
        self.bring_up()

    def bring_up(self) -> None:
        """Connect every endpoint that the balancer has requested."""
        for subchannel in list(self.runtime.open_links):
            self.channel.subchannel_changed(subchannel, ConnectivityState.READY, "")

    def play(self, flow: Flow[Any], answer: Callable[[Send], Any]) -> Any:
        """Run a flow. ``answer`` returns the response of each Send, or its exception."""
        try:
            step = next(flow)
            while True:
                outcome = self._do(step, answer)
                if isinstance(outcome, AttemptFailed):
                    step = flow.throw(copy(outcome))
                elif isinstance(outcome, BaseException):
                    step = flow.throw(outcome)
                else:
                    step = flow.send(outcome)
        except StopIteration as stop:
            return stop.value

    def script(self, flow: Flow[Any], *outcomes: Any) -> Any:
        """Run a flow whose attempts have these outcomes. The last one repeats."""
        first = len(self.sent) + 1
        return self.play(flow, lambda _: outcomes[min(len(self.sent) - first, len(outcomes) - 1)])

    def _do(self, step: Step, answer: Callable[[Send], Any]) -> Any:
        match step:
            case Sleep(seconds):
                self.now += seconds
            case AwaitChange():
                self.now += 0.1
                self.bring_up()
            case Send():
                self.sent.append(step)
                self.now += self.attempt_seconds
                return answer(step)
        return None
