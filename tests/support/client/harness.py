"""A client whose runtime and clock the test controls, without sockets."""

import math
import weakref
from collections.abc import Callable, Sequence
from copy import copy
from random import Random
from typing import Any

from etcd_pinwheel.balancers.api import PickInfo, RequestKind
from etcd_pinwheel.client.balancing import policy_of
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.channel.plaintext import PlaintextGuard
from etcd_pinwheel.client.channel.subchannel import Subchannel
from etcd_pinwheel.client.channel.targets import reach
from etcd_pinwheel.client.config import Config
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
    wrap_steps,
)
from etcd_pinwheel.client.runtime.in_flight import InFlight
from etcd_pinwheel.protos.rpcs import KV_PUT, KV_RANGE, KV_TXN

A, B, C = "http://a:2379", "http://b:2379", "http://c:2379"
READ = PickInfo(RequestKind.LINEARIZABLE_READ, is_small=True)


def run_flow(flow: Flow[Any], execute: Callable[[Any], Any]) -> Any:
    """Run a flow and return its result. ``execute`` returns or raises the outcome of each step."""

    def at_once(step: Step) -> Flow[Any]:
        yield from ()
        return execute(step)

    try:
        next(wrap_steps(flow, at_once))
    except StopIteration as stop:
        return stop.value


def reach_now(channel, url):
    """Return the subchannel for a targeted call that does not wait."""
    return run_flow(reach(channel, url, -math.inf), None)


def answer_checks(flow: Flow[Any], then: Callable[[Any], None]) -> bool:
    """Pass a cluster ID check or a quorum check at once. Drop any other flow, and return False."""
    step = next(flow)
    rpc = getattr(step, "rpc", None)
    is_quorum_check = rpc is KV_RANGE and REQUIRE_LEADER[0] not in (step.metadata or ())
    if rpc is not KV_TXN and not is_quorum_check:
        flow.close()
        return False
    try:
        flow.send(step.rpc.reply())
    except StopIteration as stop:
        then(stop.value)
    return True


class StubRuntime:
    """A runtime that records a channel's actions. It never connects or responds to a probe."""

    transport_name = "scripted"

    def __init__(self) -> None:
        self.did: list[tuple[str, str]] = []
        self.open_links: list[Subchannel] = []
        self.wake_time = math.inf
        self.wake: Callable[[], None] | None = None

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[Any]) -> None:
        self.did.append(("open", subchannel.url))
        self.open_links.append(subchannel)
        subchannel.handle = object()

    def close(self, subchannel: Subchannel) -> None:
        self.did.append(("close", subchannel.url))
        self.open_links.remove(subchannel)
        subchannel.handle = None

    def wake_at(self, moment: float, wake: Callable[[], None]) -> None:
        self.did.append(("wake_at", str(moment)))
        self.wake_time, self.wake = moment, wake

    def spawn(self, flow: Flow[Any], then: Callable[[Any], None]) -> None:
        answer_checks(flow, then)

    def fire_timer(self) -> None:
        self.wake_time = math.inf
        self.wake()

    def connect(self, channel: Channel) -> None:
        """Report the open subchannels as ready, in order."""
        for subchannel in list(self.open_links):
            if subchannel in self.open_links:  # the balancer may close the rest
                channel.pool.subchannel_changed(subchannel, ConnectivityState.READY, "")


class ClientHarness:
    """A client of one policy. The endpoints in ``ready``, or else all, are connected."""

    attempt_seconds = 0.01
    connect_seconds: float | None = 0.1
    """How long a call waits until the requested endpoints connect. With None, they never do."""

    def __init__(
        self,
        policy: Any,
        *urls: str,
        seed: int = 0,
        ready: Sequence[str] | None = None,
        runtime: StubRuntime | None = None,
        **settings: Any,
    ) -> None:
        self.now = 1000.0
        chosen = policy_of(policy)
        self.runtime = runtime or StubRuntime()
        self.balancer = chosen.build(Random(seed), settings.pop("balancer_options", {}))
        own = {name: settings.pop(name, None) for name in ("cluster_id", "credentials")}
        self.channel = Channel(self.balancer, self.runtime, lambda: self.now, **own)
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
            plaintext_guard=PlaintextGuard(Config()),
            first_attempt_share=chosen.first_attempt_share,
            clock=lambda: self.now,
            **settings,
        )
        self.sent: list[Send] = []
        self.pauses: list[float] = []
        if ready is None:
            self.runtime.connect(self.channel)
        for url in ready or ():
            self.say(url, ConnectivityState.READY)

    @property
    def sent_to(self) -> list[str]:
        """The endpoint of each attempt."""
        return [step.subchannel.url for step in self.sent]

    def say(self, url: str, state: ConnectivityState, reason: str = "") -> None:
        """Report the state of an endpoint's connection."""
        self.channel.pool.subchannel_changed(self.channel.pool.current[url], state, reason)

    def get(self, timeout: float | None = None) -> Flow[Any]:
        return self.call.invoke(KV_RANGE, KV_RANGE.request(key=b"k"), timeout)

    def put(self, timeout: float | None = None) -> Flow[Any]:
        return self.call.invoke(KV_PUT, KV_PUT.request(key=b"k"), timeout)

    def run_flow(self, flow: Flow[Any], answer: Callable[[Send], Any]) -> Any:
        """Run a flow. ``answer`` returns the response of each Send, or its exception."""
        return run_flow(flow, lambda step: self._do(step, answer))

    def script(self, flow: Flow[Any], *outcomes: Any) -> Any:
        """Run a flow whose attempts have these outcomes. The last one repeats."""
        first = len(self.sent) + 1
        return self.run_flow(
            flow, lambda _: outcomes[min(len(self.sent) - first, len(outcomes) - 1)]
        )

    def time_out(self, send: Send, failure: AttemptFailed) -> Any:
        """Return the outcome of a Send that fails only when its timeout expires."""
        if send.overdue_after is None or send.overdue_after >= send.timeout_seconds:
            self.now += send.timeout_seconds
            return failure
        request = InFlight(lambda: None)
        request.ends_at, request.result = self.now + send.timeout_seconds, lambda: copy(failure)
        self.now += send.overdue_after
        return request

    def _await_requests(self, requests: Sequence[InFlight], seconds: float | None) -> None:
        first = min(requests, key=lambda each: each.ends_at)
        self.now = first.ends_at if seconds is None else min(first.ends_at, self.now + seconds)
        if self.now == first.ends_at:
            first.end(first.result)

    def _do(self, step: Step, answer: Callable[[Send], Any]) -> Any:
        match step:
            case Sleep(seconds):
                self.pauses.append(seconds)
                self.now += seconds
            case AwaitChange(_, seconds, requests) if requests:
                self._await_requests(requests, seconds)
            case AwaitChange(_, seconds) if self.connect_seconds is None:
                self.now += seconds
            case AwaitChange():
                self.now += self.connect_seconds
                self.runtime.connect(self.channel)
            case Send():
                self.sent.append(step)
                self.now += self.attempt_seconds
                outcome = answer(step)
                if isinstance(outcome, BaseException):
                    raise copy(outcome) if isinstance(outcome, AttemptFailed) else outcome
                return outcome
        return None
