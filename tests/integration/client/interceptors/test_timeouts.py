"""Infinite and invalid timeouts against real servers."""

import math
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import InvalidArgument
from etcd_pinwheel.server_stub.local import LocalMember

Connect = Callable[..., Any]


@pytest.mark.process
@pytest.mark.parametrize("seconds", [math.inf, 1e10, 2.0**70])
@pytest.mark.parametrize("whose", ["the call's", "the client's"])
def test_an_infinite_timeout_is_accepted(
    whose: str, seconds: float, server: LocalMember, connect: Connect
) -> None:
    settings = {"timeout": seconds}
    mine, theirs = (settings, {}) if whose == "the call's" else ({}, settings)
    etcd = connect([server.endpoint], **theirs)
    assert etcd.put("k", "v", **mine).revision
    assert etcd.get("k", **mine).value == b"v"
    granted = etcd.leases.grant(60, **mine)
    assert etcd.leases.keep_alive_once(granted, **mine) == 60
    with etcd.watch("k", **mine) as watch, etcd.lease(60, **mine) as lease:
        etcd.put("k", "w")
        assert watch.next_event(seconds).value == b"w"
        assert not lease.lost.is_set()
    assert etcd.maintenance.status(etcd.config.endpoints[0].url, **mine).leader
    assert sum(map(len, etcd.maintenance.snapshot_chunks(**mine))) > 0


@pytest.mark.process
@pytest.mark.parametrize("seconds", [-1, 0, -math.inf, math.nan])
@pytest.mark.parametrize(
    "call",
    [
        lambda etcd, seconds: etcd.get("k", timeout=seconds),
        lambda etcd, seconds: etcd.watch("k", timeout=seconds).open(),
        lambda etcd, seconds: etcd.lease(60, timeout=seconds).open(),
        lambda etcd, seconds: etcd.leases.keep_alive_once(1, timeout=seconds),
        lambda etcd, seconds: list(etcd.maintenance.snapshot_chunks(timeout=seconds)),
        lambda etcd, seconds: etcd.maintenance.move_leader(1, timeout=seconds),
        lambda etcd, seconds: etcd.maintenance.disarm(timeout=seconds),
    ],
)
def test_an_invalid_timeout_is_rejected(etcd: Any, call: Any, seconds: float) -> None:
    with pytest.raises(InvalidArgument, match="timeout"):
        call(etcd, seconds)
