"""Targets and channel selection for gRPC calls to discovered instances."""

from __future__ import annotations

import asyncio
from typing import Any

import grpc
import pytest

from etcd_pinwheel import (
    AsyncServiceChannel,
    InvalidArgument,
)
from etcd_pinwheel.client.recipes.discovery.channel import (
    PresentChannels,
    Target,
    Targets,
    target_of,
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
    found = target_of([*instances, idle], lambda host, port: [(ip, port) for ip in HOSTS[host]])
    assert found == target


def test_each_host_is_verified_separately() -> None:
    instances = [Instance(host, f"{host}:80") for host in ("a", "b", "gone", "[::1]")]
    credentials = grpc.ssl_channel_credentials()

    def authorities(
        credentials: grpc.ChannelCredentials | None, authority: str | None = None
    ) -> list[str | None]:
        targets = Targets(credentials, (), authority)
        found = targets.of(instances, lambda host, port: [(ip, port) for ip in HOSTS[host]])
        return [dict(targets.options(each)).get("grpc.default_authority") for each in found]

    assert authorities(None) == [None]
    assert authorities(credentials) == ["a", "b", "[::1]"]
    assert authorities(credentials, "web.internal") == ["web.internal"]
    with pytest.raises(InvalidArgument, match="authority"):
        authorities(credentials, "")


@pytest.mark.parametrize(
    ("states", "used"),
    [
        ({"a": READY, "b": READY}, "abab"),
        ({"a": READY, "b": FAILING}, "aaaa"),
        ({"a": CONNECTING, "b": FAILING}, "aaaa"),
        ({"a": CONNECTING, "b": READY}, "bbbb"),
        ({"a": FAILING, "b": FAILING}, "abab"),
    ],
)
def test_calls_go_to_connected_channels_in_turn(states: Any, used: str) -> None:
    closed: list[str] = []
    channels = PresentChannels("web", lambda to: to.addresses, closed.append, states.__getitem__)
    channels.lead_to([Target("b", None), Target("a", None)])
    uses = [channels.begin() for _ in used]
    assert "".join(use.channel for use in uses) == used
    channels.lead_to([Target("a", None)])
    for use in uses:
        channels.end(use)
    assert closed == (["b"] if "b" in states else []), "and what is still needed stays"


def test_a_call_may_be_dropped_after_its_loop() -> None:
    """This happens if ``asyncio.run`` returns after the last response but before the status."""

    async def begin() -> tuple[Any, Any]:
        channel = AsyncServiceChannel(None, "greeter", None, ())
        channel._present.lead_to([Target("127.0.0.1:1", None)])
        return channel._present, channel._present.begin()

    present, call = asyncio.run(begin())
    present.lead_to([])
    present.end(call)
