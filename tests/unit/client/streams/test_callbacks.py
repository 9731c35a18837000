"""Exceptions in callbacks are reported, and affect nothing else."""

import asyncio
import sys
import threading
from collections.abc import Callable
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest

from etcd_pinwheel.base.environment import REAL
from etcd_pinwheel.client.aio.claim import AsyncClaimLoss
from etcd_pinwheel.client.aio.drivers.pump import AsyncPump
from etcd_pinwheel.client.aio.lease import AsyncLeaseLoss
from etcd_pinwheel.client.lease.keep_alive import KeepAliveMachine
from etcd_pinwheel.client.lease.renewal import LossReason, Renewal
from etcd_pinwheel.client.runtime.timers import Timers
from etcd_pinwheel.client.sync.claim import ClaimLoss
from etcd_pinwheel.client.sync.drivers.pump import SyncPump
from etcd_pinwheel.client.sync.lease import LeaseLoss
from etcd_pinwheel.protos.etcdserverpb import LeaseKeepAliveResponse
from etcd_pinwheel.protos.rpcs import LEASE_LEASE_KEEP_ALIVE

WORLD: Any = SimpleNamespace(run=None, environment=REAL, has_outlived_loop=lambda: False)
CALL: Any = None
LONG_SECONDS = 60.0


class Machine(KeepAliveMachine):
    """A machine whose timer has a bug if it is ``wrong``."""

    wrong = False

    def _on_time(self, now: float) -> None:
        if self.wrong:
            raise KeyError("a bug")
        super()._on_time(now)


class ThreadsPump(SyncPump[Any, Any]):
    """A pump whose stream is opened by the test."""

    def __init__(self, machine: Machine, alarms: Timers) -> None:
        super().__init__(WORLD, CALL, LEASE_LEASE_KEEP_ALIVE, machine, alarms, ())

    def _start(self, *_: object) -> None:
        pass


class LoopPump(AsyncPump[Any, Any]):
    """A pump whose stream is opened by the test."""

    def __init__(self, machine: Machine) -> None:
        super().__init__(WORLD, CALL, LEASE_LEASE_KEEP_ALIVE, machine, ())

    def _start(self, *_: object) -> None:
        pass


@pytest.fixture
def reported(monkeypatch: pytest.MonkeyPatch) -> list[object]:
    """Exceptions that reach threading.excepthook."""
    seen: list[object] = []
    monkeypatch.setattr(threading, "excepthook", lambda args: seen.append(args.exc_value))
    return seen


def oops(*_: object) -> None:
    raise LookupError("oops")


def leave(*_: object) -> None:
    sys.exit("as one does when all is lost")


def lose_one_of_two(
    pump: SyncPump[Any, Any] | AsyncPump[Any, Any],
    machine: Machine,
    callback: Callable[[LossReason], object],
) -> tuple[list[object], Renewal]:
    """Let one of two leases expire; return what its callbacks got, and the other lease."""
    signal: Any = LeaseLoss if isinstance(pump, SyncPump) else AsyncLeaseLoss
    one, other = (Renewal.granted(lease_id, 10, 0.0) for lease_id in (1, 2))
    loss = signal(one, lambda: None)
    observed: list[object] = []
    loss.add_callback(callback)
    loss.add_callback(observed.append)
    pump.subscribe(one, loss.notify)
    for renewal in (one, other):
        pump.update(lambda now, renewal=renewal: machine.add(renewal, 0.0))
    pump.update(lambda now: machine.opened(0.0))
    pump.update(lambda now: machine.received(LeaseKeepAliveResponse(ID=1, TTL=0), 0.0))
    return observed, other


def test_a_callback_that_raises_affects_no_other_lease(reported: list[object]) -> None:
    machine = Machine(Random(1))
    pump = ThreadsPump(machine, SimpleNamespace(set=lambda *_: None))  # type: ignore[arg-type]
    observed, other = lose_one_of_two(pump, machine, oops)
    assert observed == [LossReason.EXPIRED], "the lease's next callback is called too"
    assert other.loss is None
    assert [type(error) for error in reported] == [LookupError]


async def test_a_callback_that_raises_affects_no_other_lease_in_asyncio() -> None:
    reports: list[dict[str, Any]] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, report: reports.append(report))
    machine = Machine(Random(1))
    pump = LoopPump(machine)
    observed, other = lose_one_of_two(pump, machine, oops)
    assert observed == [LossReason.EXPIRED]
    assert other.loss is None
    assert [type(report["exception"]) for report in reports] == [LookupError]
    pump.close(ConnectionError("the test is over"))


def test_a_callback_that_raises_system_exit_ends_no_thread(reported: list[object]) -> None:
    """SystemExit would end a thread that other leases need, not the application."""
    machine = Machine(Random(1))
    pump = ThreadsPump(machine, SimpleNamespace(set=lambda *_: None))  # type: ignore[arg-type]
    outcome: list[tuple[list[object], Renewal]] = []
    thread = threading.Thread(target=lambda: outcome.append(lose_one_of_two(pump, machine, leave)))
    thread.start()
    thread.join()
    [(observed, other)] = outcome
    assert observed == [LossReason.EXPIRED]
    assert other.loss is None
    assert [type(error) for error in reported] == [SystemExit]


@pytest.mark.parametrize("signal", [ClaimLoss, AsyncClaimLoss])
def test_all_callbacks_of_a_lost_entry_are_called(signal: Any, reported: list[object]) -> None:
    observed: list[object] = []
    claim = signal(b"k", LeaseLoss(Renewal(1, 10), lambda: None), lambda: None)
    claim.add_callback(oops)
    claim.add_callback(observed.append)
    claim.end(LossReason.DELETED)
    assert observed == [LossReason.DELETED]
    assert [type(error) for error in reported] == [LookupError]


def test_a_callback_called_at_once_is_reported_too(reported: list[object]) -> None:
    renewal = Renewal(1, 10, loss=LossReason.EXPIRED)
    loss = LeaseLoss(renewal, lambda: None)
    loss.notify()
    loss.add_callback(oops)
    assert [type(error) for error in reported] == [LookupError]


def test_a_subscriber_that_raises_does_not_stop_the_next(reported: list[object]) -> None:
    machine = Machine(Random(1))
    pump = ThreadsPump(machine, SimpleNamespace(set=lambda *_: None))  # type: ignore[arg-type]
    first, second = (Renewal.granted(lease_id, 10, 0.0) for lease_id in (1, 2))
    woken: list[object] = []
    pump.subscribe(first, oops)
    pump.subscribe(second, lambda: woken.append(second))
    for renewal in (first, second):
        pump.update(lambda now, renewal=renewal: machine.add(renewal, 0.0))  # type: ignore[misc]
    pump.close(ConnectionError("gone"))
    assert woken == [second]
    assert [type(error) for error in reported] == [LookupError]


def test_a_timer_that_raises_does_not_stop_the_next(reported: list[object]) -> None:
    alarms = Timers(lambda: 1.0)
    rung = threading.Event()
    alarms.set(oops, 0.0)
    alarms.set(rung.set, 0.5)
    assert rung.wait(LONG_SECONDS)
    alarms.join()
    assert [type(error) for error in reported] == [LookupError]


def test_timers_without_a_thread_fire_once_there_is_one(monkeypatch: pytest.MonkeyPatch) -> None:
    def no_thread(_: threading.Thread) -> None:
        raise RuntimeError("can't start new thread")

    alarms = Timers(lambda: 1.0)
    early, late = threading.Event(), threading.Event()
    with monkeypatch.context() as patch:
        patch.setattr(threading.Thread, "start", no_thread)
        with pytest.raises(RuntimeError):
            alarms.set(early.set, 0.0)
    alarms.set(late.set, 0.5)
    assert early.wait(LONG_SECONDS)
    assert late.wait(LONG_SECONDS)
    alarms.join()


def test_a_bug_in_the_state_machine_ends_its_leases(reported: list[object]) -> None:
    """A bug must not leave leases that look alive."""
    machine = Machine(Random(1))
    alarms = Timers()
    pump = ThreadsPump(machine, alarms)
    renewal = Renewal.granted(1, 10, -10.0)
    lost = threading.Event()
    pump.subscribe(renewal, lost.set)
    machine.wrong = True
    pump.update(lambda now: machine.add(renewal, now))
    assert lost.wait(LONG_SECONDS)
    alarms.join()
    assert renewal.loss is LossReason.CLOSED
    assert isinstance(renewal.cause, KeyError)
    assert reported == [renewal.cause]


async def test_a_bug_in_the_state_machine_ends_its_async_leases() -> None:
    reports: list[dict[str, Any]] = []
    asyncio.get_running_loop().set_exception_handler(lambda _, report: reports.append(report))
    machine = Machine(Random(1))
    pump = LoopPump(machine)
    renewal = Renewal.granted(1, 10, -10.0)
    lost = asyncio.Event()
    pump.subscribe(renewal, lost.set)
    machine.wrong = True
    pump.update(lambda now: machine.add(renewal, now))
    async with asyncio.timeout(LONG_SECONDS):
        await lost.wait()
    assert renewal.loss is LossReason.CLOSED
    assert isinstance(renewal.cause, KeyError)
    assert [report["exception"] for report in reports] == [renewal.cause]
