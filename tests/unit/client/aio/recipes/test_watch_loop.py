"""The background loop behind settings, watch caches, mirrors and presences, without I/O."""

import threading
from collections.abc import Callable, Iterator
from types import SimpleNamespace
from typing import Any

import pytest

from etcd_pinwheel import ClientClosed, EtcdError
from etcd_pinwheel.client.runtime.background import Background
from etcd_pinwheel.client.runtime.waiting import sleep
from etcd_pinwheel.client.sync.recipes import watch_loop
from etcd_pinwheel.client.sync.recipes.watch_loop import WatchLoop
from tests.support.virtual_time import time_from
from tests.support.waiting import eventually

WAIT_SECONDS = 30.0
NOW = 0.0


class FakeCore:
    """A fake client core that only starts threads."""

    is_forked = False

    def start(self, work: Callable[[], None]) -> Background:
        return Background(work, set())


@pytest.fixture
def backoff(monkeypatch: pytest.MonkeyPatch) -> list[float]:
    """Record the loop's sleeps instead of sleeping."""
    taken: list[float] = []
    monkeypatch.setattr(watch_loop, "sleep", taken.append)
    return taken


def following(steps: Iterator[Any], reported: list[str] | None = None) -> WatchLoop:
    """Return a loop that runs one step per iteration: an error to raise or a function."""

    def follow() -> None:
        step = next(steps, loop.end)
        if isinstance(step, Exception):
            raise step
        step()

    errors = [] if reported is None else reported
    loop = WatchLoop(FakeCore(), follow, 0.1, lambda error: errors.append(str(error)))
    return loop


def test_backoff_grows_until_a_pass_succeeds(backoff: list[float]) -> None:
    reported: list[str] = []
    failures = [EtcdError(str(number)) for number in range(10)]
    loop = following(iter([*failures, lambda: loop.backoff.reset(), EtcdError("again")]), reported)
    loop.run()
    assert reported == [*map(str, range(10)), "again"]
    *growing, after_success, at_end = backoff
    longest = [min(0.1 * 2**number, 10) for number in range(10)]
    assert all(most / 2 <= each <= most for each, most in zip(growing, longest, strict=True))
    assert after_success <= 0.1
    assert at_end == 0


def test_the_loop_ends_with_its_client(backoff: list[float]) -> None:
    reported: list[str] = []
    loop = following(iter([ClientClosed()]), reported)
    loop.run()
    assert loop.is_over
    assert loop.error is None
    assert reported == backoff == []


def test_any_exception_is_reported_and_retried(backoff):
    reported = []
    following(iter([ZeroDivisionError("a bug"), ClientClosed()]), reported).run()
    assert (reported, len(backoff)) == (["a bug"], 1)


def test_no_wakeup_is_missed() -> None:
    loop = following(iter([]))
    loop.wake()
    loop.wake()
    loop.wait_for_wake(WAIT_SECONDS)
    assert not loop._is_woken, "both at once"


@pytest.mark.parametrize(
    ("seen", "deadline", "last"), [([0, "", "x"], WAIT_SECONDS, "x"), ([0], NOW, 0)]
)
def test_calls_wait_for_the_first_result(
    seen: list[Any], deadline: float, last: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    loop = following(iter([]))
    monkeypatch.setattr(loop.condition, "wait", lambda seconds: None)
    looks = iter(seen)
    with time_from(lambda: NOW):
        assert loop.until(lambda: next(looks), deadline) == last
        loop.end()
        assert loop.until(lambda: "", WAIT_SECONDS) == ""


def test_the_loops_watches_end_with_it() -> None:
    stopped: list[str] = []
    loop = following(iter([]))
    loop.watches += [SimpleNamespace(stop=lambda name=name: stopped.append(name)) for name in "ab"]
    loop.run()
    assert stopped == ["a", "b"]
    assert loop.watches == []


def test_closing_does_not_interrupt_cleanup() -> None:
    """This holds even if close() arrives while the loop is busy and not interruptible."""
    begun, proceed, is_clean = threading.Event(), threading.Event(), threading.Event()
    loop = following(iter([lambda: (begun.set(), proceed.wait(WAIT_SECONDS))]))

    def work() -> None:
        try:
            loop.run()
        finally:
            sleep(0)  # as when a lease is revoked
            is_clean.set()

    loop.start(work)
    assert begun.wait(WAIT_SECONDS)
    closing = threading.Thread(target=loop.close)
    closing.start()
    eventually(lambda: loop.is_over, WAIT_SECONDS)
    proceed.set()
    closing.join(WAIT_SECONDS)
    assert is_clean.is_set()


def test_closing_interrupts_work_in_progress(monkeypatch: pytest.MonkeyPatch) -> None:
    """Otherwise the worker could start its cleanup and be interrupted during it."""
    loop = following(iter([]))
    seen: list[tuple[str, bool]] = []
    worker = SimpleNamespace(
        interrupt=lambda: seen.append(("interrupted", loop.is_over)),
        stop=lambda: seen.append(("awaited", loop.is_over)),
    )
    monkeypatch.setattr(FakeCore, "start", lambda self, work: worker)
    loop.start(loop.run)
    loop.close()
    assert seen == [("interrupted", False), ("awaited", True)]
