"""The choice of lease clock on each platform."""

import sys
import time
from types import SimpleNamespace
from typing import Any

import pytest

from etcd_pinwheel import AsyncClient, Client
from etcd_pinwheel.client.lease import opening as lease
from etcd_pinwheel.client.lease.renewal import Renewal
from etcd_pinwheel.client.process.clock import clock_that_counts_sleep, sleep_aware_clock
from etcd_pinwheel.client.sync.drivers.core import SyncCore
from etcd_pinwheel.client.sync.lease import LeaseLoss
from etcd_pinwheel.protos.etcdserverpb import LeaseGrantResponse, LeaseTimeToLiveResponse
from tests.support.client.harness import A, ClientHarness
from tests.support.plugins.skips import not_applicable


def platform_clocks(*names: str) -> Any:
    """Return a fake ``time`` module that has these clocks."""
    return SimpleNamespace(
        perf_counter=lambda: "perf_counter",
        clock_gettime=lambda name: name,
        **{n: n for n in names},
    )


@pytest.mark.parametrize(
    ("platform", "clocks", "chosen"),
    [
        ("linux", ["CLOCK_MONOTONIC", "CLOCK_MONOTONIC_RAW", "CLOCK_BOOTTIME"], "CLOCK_BOOTTIME"),
        ("darwin", ["CLOCK_MONOTONIC", "CLOCK_MONOTONIC_RAW"], "CLOCK_MONOTONIC_RAW"),
        ("win32", [], "perf_counter"),
        ("freebsd14", ["CLOCK_MONOTONIC"], "CLOCK_MONOTONIC"),
    ],
)
def test_the_clock_counts_sleep_where_there_is_one(
    platform: str, clocks: list[str], chosen: str
) -> None:
    assert sleep_aware_clock(platform, platform_clocks(*clocks))() == chosen


@not_applicable(sys.platform != "linux", "of Linux")
def test_linux_uses_the_boottime_clock() -> None:
    before = time.clock_gettime(time.CLOCK_BOOTTIME)
    assert before <= clock_that_counts_sleep() <= time.clock_gettime(time.CLOCK_BOOTTIME)


@pytest.mark.parametrize("api", [Client, AsyncClient])
def test_all_lease_timers_use_the_sleep_aware_clock(api: type[Client | AsyncClient]) -> None:
    core = api()._core
    _, pump = core.for_leases()
    assert pump._clock is clock_that_counts_sleep
    assert LeaseLoss(Renewal(1, None), lambda: None)._clock is clock_that_counts_sleep
    if isinstance(core, SyncCore):
        assert core._timers._clock is clock_that_counts_sleep


@pytest.mark.parametrize(
    ("make", "response"),
    [
        (lease.lease, LeaseGrantResponse(ID=1, TTL=10)),
        (lease.keep_alive, LeaseTimeToLiveResponse(ID=1, TTL=10, grantedTTL=10)),
    ],
)
def test_a_lease_deadline_starts_at_the_request(make: Any, response: Any) -> None:
    harness = ClientHarness("round_robin", A)
    before = clock_that_counts_sleep()
    _, renewal = harness.run_flow(make(harness.call, 1)(), lambda _: response)
    assert before + 10 <= renewal.deadline <= clock_that_counts_sleep() + 10
