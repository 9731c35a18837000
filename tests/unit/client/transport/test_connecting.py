"""Address ordering, keepalive and transport selection."""

import math
import select
import socket
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import Config, ConfigError, Endpoint, NotSent
from etcd_pinwheel.client.runtime.addresses import interleaved
from etcd_pinwheel.client.transport.http2.keep_alive import KeepAlive, KeepAliveAction, PingThrottle
from etcd_pinwheel.client.transport.http2.setup import connection_setup
from etcd_pinwheel.client.transport.selection import select_transport
from etcd_pinwheel.http2.client import GoAway
from etcd_pinwheel.http2.frames import ErrorCode

Connect = Callable[..., Any]


# Addresses


def test_address_families_alternate() -> None:
    six, four = socket.AF_INET6, socket.AF_INET
    found = [
        (six, 1, 6, "", "a"),
        (six, 1, 6, "", "b"),
        (four, 1, 6, "", "c"),
        (six, 1, 6, "", "a"),
    ]
    assert interleaved(found) == [(six, "a"), (four, "c"), (six, "b")]
    assert interleaved([]) == []


# Keep-alive


def test_a_silent_server_is_pinged_and_then_disconnected() -> None:
    pings = KeepAlive(10.0, 5.0)
    assert pings.check(0.0, received_at=0.0, busy_since=None) == (KeepAliveAction.WAIT, 10.0)
    assert pings.check(12.0, received_at=0.0, busy_since=9.0) == (KeepAliveAction.WAIT, 19.0)
    assert pings.check(19.0, received_at=12.0, busy_since=9.0) == (KeepAliveAction.WAIT, 22.0)
    assert pings.check(22.0, received_at=12.0, busy_since=9.0) == (KeepAliveAction.PING, 27.0)
    assert pings.check(24.0, received_at=12.0, busy_since=9.0) == (KeepAliveAction.WAIT, 27.0)
    assert pings.check(27.0, received_at=25.0, busy_since=9.0) == (KeepAliveAction.WAIT, 35.0)
    assert pings.check(35.0, received_at=25.0, busy_since=9.0) == (KeepAliveAction.PING, 40.0)
    assert pings.check(40.0, received_at=25.0, busy_since=9.0) == (KeepAliveAction.DEAD, 40.0)


def test_a_server_that_falls_silent_under_load_is_pinged_soon() -> None:
    """etcd does not count a ping that follows a response."""
    pings = KeepAlive(10.0, 5.0)
    assert pings.check(3.0, 3.0, 0.0, is_free=True) == (KeepAliveAction.WAIT, 3.25)
    assert pings.check(3.25, 3.0, 0.0, is_free=True) == (KeepAliveAction.PING, 8.25)
    assert pings.check(8.25, 3.5, 0.0, is_free=False) == (KeepAliveAction.WAIT, 13.5)
    assert pings.check(13.5, 13.4, None, is_free=True) == (KeepAliveAction.WAIT, 13.75)
    assert pings.check(13.75, 13.4, None, is_free=True) == (KeepAliveAction.WAIT, 23.75)
    assert KeepAlive(None, 5.0).check(9.0, 0.0, 0.0, is_free=True) == (
        KeepAliveAction.WAIT,
        math.inf,
    )


def test_a_connection_without_calls_is_not_pinged() -> None:
    pings = KeepAlive(10.0, 5.0)
    assert [pings.check(now, 0.0, None)[0] for now in (10.0, 20.0, 30.0)] == [
        KeepAliveAction.WAIT
    ] * 3


def test_too_many_pings_doubles_the_interval(logged: list[dict[str, Any]]) -> None:
    throttle = PingThrottle()
    assert throttle.seconds("a", 10.0) == 10.0
    throttle.on_goaway("a", GoAway(0, ErrorCode.NO_ERROR, "restarting"))
    assert throttle.seconds("a", 10.0) == 10.0
    throttle.on_goaway("a", GoAway(0, ErrorCode.ENHANCE_YOUR_CALM, "too_many_pings"))
    assert (throttle.seconds("a", 10.0), throttle.seconds("b", 10.0)) == (20.0, 10.0)
    assert throttle.seconds("a", None) is None
    assert [line["event"] for line in logged] == ["pings_refused"]


# Transport selection


def test_auto_selects_http2_unless_grpcio_is_needed(connect: Connect, transport: str) -> None:
    client = connect(["127.0.0.1:1"], timeout=0.1)
    with pytest.raises(NotSent):
        client.get("k")
    assert {each.transport for each in client.endpoints.values()} == {transport}
    client = connect(["127.0.0.1:1"], timeout=0.1, transport="auto", grpc_options={"grpc.a": 1})
    with pytest.raises(NotSent):
        client.get("k")
    assert {each.transport for each in client.endpoints.values()} == {"grpcio"}


def test_where_sockets_cannot_be_polled_grpcio_is_used(monkeypatch: pytest.MonkeyPatch) -> None:
    """Windows has no poll."""
    monkeypatch.delattr(select, "poll")
    assert select_transport(Config()) == "grpcio"
    with pytest.raises(ConfigError, match="must be 'grpcio' or 'auto' on this platform"):
        select_transport(Config(transport="http2"))


def test_grpc_options_require_grpcio() -> None:
    with pytest.raises(ConfigError, match="grpc_options"):
        Config(transport="http2", grpc_options={"grpc.a": 1})
    with pytest.raises(ConfigError, match="transport"):
        Config(transport="carrier pigeon")  # type: ignore[arg-type]


@pytest.mark.parametrize("url", ["", "ftp://a", "http://", "http://a:b:c@d:e", "http://a/path", 5])
def test_an_invalid_proxy_is_rejected(url: Any) -> None:
    with pytest.raises(ConfigError) as caught:
        Config(proxy=url)
    assert caught.value.field == "proxy"
    assert "a:b" not in str(caught.value)


def test_the_settings_show_no_secret() -> None:
    config = Config(proxy="http://me:secret@proxy:3128")
    assert "secret" not in repr(config)
    assert "secret" not in repr(connection_setup(config, Endpoint("a")))
