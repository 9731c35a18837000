"""Targets and channel selection for gRPC calls to discovered instances."""

import asyncio
import json
from collections import Counter
from typing import Any

import grpc
import pytest

from etcd_pinwheel import (
    AsyncServiceChannel,
    InvalidArgument,
)
from etcd_pinwheel.client.recipes.discovery.channel import (
    Arguments,
    CallRoute,
    PresentChannels,
    Routes,
    ServiceConfig,
    Target,
    Targets,
)
from etcd_pinwheel.client.recipes.discovery.instance import Instance

HOSTS = {
    "a": ["10.0.0.1"],
    "b": ["10.0.0.2", "10.0.0.3"],
    "six": ["fe80::1"],
    "::1": ["::1"],
    "gone": [],
}
READY = grpc.ChannelConnectivity.READY
CONNECTING = grpc.ChannelConnectivity.CONNECTING
FAILING = grpc.ChannelConnectivity.TRANSIENT_FAILURE
IDLE = grpc.ChannelConnectivity.IDLE


def look_up(host, port):
    return [(ip, port) for ip in HOSTS[host]]


class Channels:
    """Fake channels, named by their instances: "a" is direct, and "ab" is combined."""

    def __init__(self, config=None, **states):
        self.states, self.opened, self.closed, self.woken = states, [], [], set()
        config = ServiceConfig.of([("grpc.service_config", json.dumps(config or {}))])
        self.present = PresentChannels("web", self._open, self.closed.append, self._state, config)
        self.lead_to("".join(states))

    def _open(self, target):
        self.opened.append(target.addresses)
        return target.addresses

    def _state(self, name, try_to_connect):
        if try_to_connect:
            self.woken.add(name)
        return self.states.get(name, IDLE)

    def lead_to(self, names):
        self.present.lead_to(Routes([Target(each, None) for each in names], [Target(names, None)]))

    def call(self):
        use, _ = self.present.begin()
        self.present.end(use)
        return use.channel


@pytest.mark.parametrize(
    ("hosts", "target"),
    [
        ("", ""),
        ("gone", ""),
        ("a", "ipv4:10.0.0.1:80"),
        ("b a", "ipv4:10.0.0.1:80,10.0.0.2:80,10.0.0.3:80"),
        ("a six", "ipv6:[::ffff:10.0.0.1]:80,[fe80::1]:80"),
    ],
)
def test_targets(hosts: str, target: str) -> None:
    instances = [Instance(host, f"{host}:80") for host in hosts.split()]
    idle = Instance("idle", "10.9.9.9:80", weight=0)
    routes = Targets(None, (), None).of([*instances, idle], look_up)
    assert "".join(each.addresses for each in routes.combined) == target


def test_each_address_has_a_target_that_does_not_depend_on_the_others():
    instances = [Instance(str(n), f"{host}:80") for n, host in enumerate(["a", "a", "b", "six"])]
    assert [each.addresses for each in Targets(None, (), None).of(instances, look_up).direct] == [
        "ipv4:10.0.0.1:80",
        "ipv4:10.0.0.2:80",
        "ipv4:10.0.0.3:80",
        "ipv6:[fe80::1]:80",
    ]


@pytest.mark.parametrize(
    ("config", "channels"),
    [
        ({}, 2),
        ({"loadBalancingConfig": [{"round_robin": {}}, {"pick_first": {}}]}, 2),
        ({"loadBalancingPolicy": "ROUND_ROBIN"}, 2),
        ({"healthCheckConfig": {"serviceName": ""}, "methodConfig": [{"timeout": "1s"}]}, 2),
        ({"loadBalancingConfig": [{"weighted_round_robin": {}}, {"round_robin": {}}]}, 1),
        ({"loadBalancingPolicy": "pick_first"}, 1),
        ({"methodConfig": [{"timeout": "1s"}, {"retryPolicy": {}}]}, 1),
        ({"methodConfig": [{"hedgingPolicy": {}}]}, 1),
        ({"methodConfig": 7}, 1),
        ([], 1),
    ],
)
def test_a_service_config_that_spans_instances_keeps_them_in_one_channel(config, channels):
    targets = Targets(None, [("grpc.service_config", json.dumps(config))], None)
    assert len(targets.of([Instance("b", "b:80")], look_up).direct) == channels


def test_each_host_is_verified_separately() -> None:
    instances = [Instance(host, f"{host}:80") for host in ("a", "b", "gone", "[::1]")]
    credentials = grpc.ssl_channel_credentials()

    def authorities(
        credentials: grpc.ChannelCredentials | None, authority: str | None = None
    ) -> list[str | None]:
        targets = Targets(credentials, (), authority)
        found = targets.of(instances, look_up).combined
        return [dict(targets.options(each)).get("grpc.default_authority") for each in found]

    assert authorities(None) == [None]
    assert authorities(credentials) == ["a", "b", "[::1]"]
    assert authorities(credentials, "web.internal") == ["web.internal"]
    with pytest.raises(InvalidArgument, match="authority"):
        authorities(credentials, "")


@pytest.mark.parametrize(
    ("states", "used"),
    [
        ({"a": READY, "b": READY}, {"a": 3, "b": 3}),
        ({"a": READY, "b": FAILING, "c": READY}, {"a": 3, "c": 3}),
        ({"a": CONNECTING, "b": READY}, {"b": 6}),
        ({"a": CONNECTING, "b": FAILING}, {"ab": 6}),
        ({"a": FAILING, "b": FAILING}, {"ab": 6}),
        ({"a": FAILING}, {"a": 6}),
    ],
)
def test_calls_go_to_ready_channels_in_turn_or_else_to_the_combined_one(states, used):
    channels = Channels(**states)
    calls = []
    for _ in range(6):
        calls.append(channels.call())
        channels.present.state(False)  # must not take a turn
    assert Counter(calls) == used
    assert sorted(channels.opened) == sorted({*states, *used})


def test_without_a_ready_channel_calls_avoid_the_hosts_that_have_failed():
    channels = Channels(a=FAILING, b=CONNECTING)
    hosts = [Target("a", None), Target("b", None)]
    channels.present.lead_to(Routes(hosts, hosts))
    assert {channels.call() for _ in range(4)} == {"b"}


def test_clients_start_at_different_instances():
    assert {Channels(a=READY, b=READY).call() for _ in range(100)} == {"a", "b"}


def test_a_channel_closes_when_its_instance_has_left_and_its_calls_have_ended():
    channels = Channels(a=READY, b=FAILING, c=FAILING)
    use, _ = channels.present.begin()
    channels.lead_to("cd")
    assert (channels.opened, channels.closed) == (list("abcd"), ["b"])
    channels.present.end(use)
    assert channels.closed == ["b", "a"]


@pytest.mark.parametrize("event", ["call", "refresh", "change", "close"])
def test_the_combined_channel_closes_when_it_is_no_longer_needed(event):
    channels = Channels(a=FAILING, b=FAILING)
    channels.call()
    channels.lead_to("ab")
    assert not channels.closed
    if event in ("call", "refresh"):
        channels.states["a"] = READY
    {
        "call": channels.call,
        "refresh": lambda: channels.lead_to("ab"),
        "change": lambda: channels.lead_to("abc"),
        "close": channels.present.close,
    }[event]()
    assert channels.closed.count("ab") == 1


def test_nothing_connects_before_the_first_call_or_opens_after_close():
    channels = Channels(a=READY)
    channels.lead_to("ab")
    assert not channels.woken
    channels.call()
    channels.lead_to("abc")
    assert "c" in channels.woken
    channels.present.close()
    channels.lead_to("d")
    assert channels.opened == sorted(channels.closed) == list("abc")


@pytest.mark.parametrize(
    ("config", "states", "waits"),
    [
        (None, {"a": FAILING, "b": CONNECTING}, True),
        (None, {"a": FAILING, "b": FAILING}, False),
        (None, {"a": READY, "b": CONNECTING}, False),
        (None, {"a": CONNECTING}, False),
        ({"methodConfig": [{"timeout": "1s"}]}, {"a": CONNECTING, "b": CONNECTING}, False),
    ],
)
def test_a_call_waits_while_a_direct_channel_may_connect(config, states, waits):
    assert Channels(config, **states).present.is_connecting() is waits


@pytest.mark.parametrize(
    ("config", "arguments"),
    [
        (None, Arguments((b"",), {"wait_for_ready": True})),
        (None, Arguments((b"", None, (), None, True), {})),
        ({"methodConfig": [{"waitForReady": True}]}, Arguments((b"",), {})),
    ],
)
def test_wait_for_ready_never_waits_for_just_one_instance(config, arguments):
    channels = Channels(config, a=READY, b=FAILING)
    movable = CallRoute(channels.present, arguments, is_movable=True)
    assert movable.use.channel == "a"
    assert movable.arguments().get((4, "wait_for_ready")) is False
    channels.states["a"] = FAILING
    assert movable.move()
    assert (movable.use.channel, movable.arguments()) == ("ab", arguments)
    fixed = CallRoute(channels.present, arguments, is_movable=False)
    assert (fixed.use, fixed.arguments()) == (movable.use, arguments)


def test_after_a_call_that_cannot_move_all_calls_share_one_channel():
    channels = Channels(a=READY, b=FAILING)
    earlier, _ = channels.present.begin()
    use, is_direct = channels.present.begin(is_movable=False)
    assert (use.channel, is_direct, channels.closed) == ("ab", False, ["b"])
    channels.present.end(earlier)
    channels.lead_to("abc")
    assert "abc" not in channels.woken, "a change connects only once there is a call"
    assert channels.call() == "abc"
    assert (channels.opened, channels.closed) == (["a", "b", "ab", "abc"], ["b", "a"])


@pytest.mark.parametrize(
    ("state", "details", "is_unsent"),
    [
        (FAILING, "connections to all backends failing; last error: UNKNOWN: a: refused", True),
        (FAILING, "connections to all backends failing; last error: UNKNOWN: db: refused", False),
        (READY, "connections to all backends failing; last error: UNKNOWN: a: refused", False),
        (FAILING, "Socket closed: a: reset", False),
    ],
)
def test_only_a_call_that_was_certainly_not_sent_may_move(state, details, is_unsent):
    channels = Channels(a=READY, b=FAILING)
    route = CallRoute(channels.present, Arguments((b"",), {}), is_movable=True)
    channels.states["a"] = state
    assert route.was_not_sent(grpc.StatusCode.UNAVAILABLE, details) is is_unsent
    assert not route.was_not_sent(grpc.StatusCode.INTERNAL, details)


def test_a_call_may_be_dropped_after_its_loop() -> None:
    """This happens if ``asyncio.run`` returns after the last response but before the status."""

    async def begin() -> tuple[Any, Any]:
        channel = AsyncServiceChannel(None, "greeter", None, ())
        targets = [Target("127.0.0.1:1", None)]
        channel._present.lead_to(Routes(targets, targets))
        return channel._present, channel._present.begin()[0]

    present, call = asyncio.run(begin())
    present.lead_to(Routes())
    present.end(call)


def test_a_finalizer_may_end_a_call_during_a_change():
    channels = Channels(a=READY)
    use, _ = channels.present.begin()

    def open_and_collect(target):
        channels.present.end(use)
        return target.addresses

    channels.present._connect = open_and_collect
    channels.lead_to("b")
    assert channels.closed == ["a"]
