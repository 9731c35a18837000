"""A signal handler that interrupts the main thread aborts one call and leaves no lock held."""

import faulthandler
import signal
import threading
import time
from collections.abc import Iterator
from functools import partial
from typing import Any

import pytest

from etcd_pinwheel.base.environment import REAL
from etcd_pinwheel.client.process.interrupts import (
    ShieldedGenerator,
    SignalDeferred,
    call_blocking,
    join,
    resumable_wait,
    shielded,
    undone_by,
    wait,
)
from etcd_pinwheel.client.process.jobs import Interrupted
from etcd_pinwheel.client.runtime.waiting import Condition, Event, call, sleep
from tests.support.client.time_limits import WAIT_SECONDS, TimeLimit, alarm, reach_limit

interrupt = partial(signal.raise_signal, signal.SIGINT)


@pytest.fixture
def only_ctrl_c() -> Iterator[None]:
    """Simulate an application without signal handlers. pytest-timeout sets one for SIGALRM."""
    before = [signal.signal(signal.SIGINT, signal.default_int_handler)]
    before.append(signal.signal(signal.SIGALRM, signal.SIG_DFL))
    yield
    assert signal.getsignal(signal.SIGINT) is signal.default_int_handler
    signal.signal(signal.SIGINT, before[0])
    signal.signal(signal.SIGALRM, before[1])


# With only Python's default SIGINT handler


@pytest.mark.usefixtures("only_ctrl_c")
def test_ctrl_c_ends_a_wait_at_once() -> None:
    reached: list[str] = []

    def work() -> None:
        wait(None, interrupt)
        reached.append("behind")

    with pytest.raises(KeyboardInterrupt):
        shielded(work)()
    assert reached == []


@pytest.mark.usefixtures("only_ctrl_c")
def test_ctrl_c_outside_a_wait_is_deferred() -> None:
    observed: list[str] = []

    def work() -> str:
        interrupt()
        observed.append("done")
        return "result"

    def program() -> None:
        observed.append(shielded(work)())
        threading.Event().wait(WAIT_SECONDS)

    with pytest.raises(KeyboardInterrupt):
        program()
    assert observed == ["done"]


@pytest.mark.usefixtures("only_ctrl_c")
def test_deferred_ctrl_c_ends_the_next_wait() -> None:
    def work() -> None:
        interrupt()
        sleep(WAIT_SECONDS)

    started = time.monotonic()
    with pytest.raises(KeyboardInterrupt):
        shielded(work)()
    assert time.monotonic() - started < WAIT_SECONDS


@pytest.mark.usefixtures("only_ctrl_c")
def test_ctrl_c_is_deferred_in_any_python_code_below_a_wait():
    """A library such as grpcio may hold a lock there."""
    observed = []

    def library():
        interrupt()
        observed.append("finished")

    with pytest.raises(KeyboardInterrupt):
        shielded(wait)(None, library)
    assert observed == ["finished"]


@pytest.mark.usefixtures("only_ctrl_c")
def test_ctrl_c_ends_a_join():
    ended = threading.Event()
    thread = threading.Thread(target=ended.wait)
    thread.start()

    def work():
        threading.Timer(0.05, interrupt).start()
        join(thread)

    with pytest.raises(KeyboardInterrupt):
        shielded(work)()
    ended.set()


@pytest.mark.usefixtures("only_ctrl_c")
def test_shields_can_be_nested() -> None:
    def work() -> None:
        call(shielded(interrupt))
        assert signal.getsignal(signal.SIGINT) is not signal.default_int_handler
        sleep(WAIT_SECONDS)

    with pytest.raises(KeyboardInterrupt):
        shielded(work)()


@pytest.mark.usefixtures("only_ctrl_c")
def test_other_threads_keep_the_handler_as_it_is() -> None:
    found: list[object] = []
    look = shielded(lambda: found.append(signal.getsignal(signal.SIGINT)))
    thread = threading.Thread(target=look)
    thread.start()
    thread.join()
    assert found == [signal.default_int_handler]


# With application signal handlers


def test_the_main_thread_does_the_work(on_alarm):
    on_alarm(reach_limit)
    assert shielded(threading.current_thread)() is threading.main_thread()
    with pytest.raises(ZeroDivisionError):
        shielded(lambda: 1 / 0)()


def test_a_raising_handler_aborts_the_wait_and_runs_cleanup(on_alarm: Any) -> None:
    on_alarm(reach_limit)
    observed: list[str] = []

    def work() -> None:
        try:
            signal.pthread_kill(main, signal.SIGALRM)
            sleep(WAIT_SECONDS)
        except Interrupted:
            sleep(0.001)
            observed.append("cleaned up")
            raise

    main = threading.get_ident()
    with pytest.raises(TimeLimit):
        shielded(work)()
    assert observed == ["cleaned up"]


def test_the_client_cannot_swallow_a_handlers_exception(on_alarm):
    on_alarm(reach_limit)

    def work():
        try:
            call_blocking(alarm)
        except Interrupted:
            raise OSError("the cleanup failed") from None

    with pytest.raises(TimeLimit):
        shielded(work)()


def test_a_second_signal_does_not_wait_for_cleanup(on_alarm):
    on_alarm(reach_limit)
    observed = []

    def work():
        try:
            call_blocking(alarm)
        finally:
            alarm()
            observed.append("still shielded")
            sleep(WAIT_SECONDS)
            observed.append("slept")

    with pytest.raises(TimeLimit):
        shielded(work)()
    assert observed == ["still shielded"]


def test_a_handler_can_call_shielded_code(on_alarm: Any) -> None:
    """This works even though the interrupted code holds the lock that the handler needs."""
    lock, changed, answers = threading.Lock(), Event(), []

    def answer() -> None:
        with lock:
            answers.append("from the handler")
        changed.set()

    on_alarm(shielded(answer))
    main = threading.get_ident()

    def work() -> bool:
        with lock:
            signal.pthread_kill(main, signal.SIGALRM)
        return changed.wait(WAIT_SECONDS)

    assert shielded(work)()
    assert answers == ["from the handler"]


def test_an_undelivered_result_is_rolled_back(on_alarm: Any) -> None:
    on_alarm(reach_limit)

    waiting = [1, 2]

    class Queue:
        @undone_by(lambda queue, item: waiting.insert(0, item))
        def get(self) -> int:
            item = waiting.pop(0)
            alarm()
            return item

    with pytest.raises(TimeLimit):
        Queue().get()
    assert waiting == [1, 2]


@pytest.mark.usefixtures("only_ctrl_c")
def test_a_result_lost_to_ctrl_c_is_rolled_back(monkeypatch: pytest.MonkeyPatch) -> None:
    waiting, set_handler, interrupts = [1, 2], signal.signal, [interrupt]

    class Queue:
        @undone_by(lambda queue, item: waiting.insert(0, item))
        def get(self) -> int:
            return waiting.pop(0)

    def set_and_interrupt(number: int, handler: Any) -> Any:
        previous = set_handler(number, handler)
        if handler is signal.default_int_handler and waiting == [2] and interrupts:
            interrupts.pop()()
        return previous

    monkeypatch.setattr(
        "etcd_pinwheel.client.process.signal_shield._set_handler", set_and_interrupt
    )
    with pytest.raises(KeyboardInterrupt):
        Queue().get()
    assert waiting == [1, 2]


def test_a_generator_runs_shielded(on_alarm: Any) -> None:
    on_alarm(reach_limit)
    observed: list[str] = []

    def steps() -> Iterator[Any]:
        try:
            yield signal.getsignal(signal.SIGALRM)
            yield 2
        finally:
            observed.append("closed")

    generator = ShieldedGenerator(steps(), REAL)  # type: ignore[arg-type]
    assert next(generator) is not signal.getsignal(signal.SIGALRM)
    generator.close()
    assert observed == ["closed"]
    assert list(generator) == []


def test_a_generator_closes_after_losing_an_item(on_alarm: Any) -> None:
    on_alarm(reach_limit)

    def steps() -> Iterator[int]:
        yield 1
        alarm()
        yield 2
        yield 3

    generator = ShieldedGenerator(steps(), REAL)  # type: ignore[arg-type]
    assert next(generator) == 1
    with pytest.raises(TimeLimit):
        next(generator)
    assert list(generator) == []


def test_a_handler_sees_and_may_change_the_real_handlers(on_alarm):
    seen = []
    on_alarm(lambda: seen.append(signal.signal(signal.SIGALRM, signal.SIG_IGN)))
    handler = signal.getsignal(signal.SIGALRM)
    shielded(call_blocking)(alarm)
    assert seen == [handler]
    assert signal.getsignal(signal.SIGALRM) is signal.SIG_IGN


def test_a_handler_that_is_installed_during_a_call_stays_and_can_chain(on_alarm):
    on_alarm(reach_limit)
    previous = shielded(signal.signal)(signal.SIGALRM, signal.SIG_IGN)
    assert signal.getsignal(signal.SIGALRM) is signal.SIG_IGN
    with pytest.raises(TimeLimit):
        previous(signal.SIGALRM, None)


@pytest.mark.usefixtures("only_ctrl_c")
def test_every_deferred_handler_runs_although_the_first_raises(on_alarm):
    observed = []
    on_alarm(lambda: observed.append("alarm"))
    with pytest.raises(KeyboardInterrupt):
        shielded(lambda: (interrupt(), alarm()))()
    assert observed == ["alarm"]


def test_only_a_resumable_wait_in_c_is_aborted(on_alarm):
    """An exception inside gevent's wait would leave its timer running."""
    handled = []
    on_alarm(lambda: handled.append(True))
    shielded(resumable_wait)(None, alarm)
    with pytest.raises(SignalDeferred):
        shielded(resumable_wait)(None, signal.raise_signal, signal.SIGALRM)
    assert handled == [True, True]


def test_restoring_keeps_a_change_that_a_handler_has_just_made(on_alarm, monkeypatch):
    on_alarm(lambda: signal.signal(signal.SIGALRM, signal.SIG_IGN))
    original = signal.getsignal(signal.SIGALRM)

    def set_handler(number, handler):
        if handler is original:
            alarm()
        return signal.signal(number, handler)

    monkeypatch.setattr("etcd_pinwheel.client.process.signal_shield._set_handler", set_handler)
    shielded(lambda: None)()
    assert signal.getsignal(signal.SIGALRM) is signal.SIG_IGN


def test_a_native_handler_stays_during_and_after_a_call(on_alarm, tmp_path):
    """It is part of the kernel's action for the signal, like the flag of ``siginterrupt``."""
    on_alarm(reach_limit)
    with (tmp_path / "stacks").open("w") as stacks:
        faulthandler.register(signal.SIGALRM, stacks, all_threads=False)
        try:
            shielded(alarm)()
            alarm()
        finally:
            faulthandler.unregister(signal.SIGALRM)
    assert (tmp_path / "stacks").read_text().count("Stack (") == 2


# Synchronization primitives


def test_notify_all_wakes_every_waiter() -> None:
    lock, observed = threading.Lock(), threading.Semaphore(0)
    changed = Condition(lock)
    waiting: list[int] = []

    def listen() -> None:
        with changed:
            waiting.append(1)
            assert changed.wait(WAIT_SECONDS)
        observed.release()

    threads = [threading.Thread(target=listen) for _ in range(3)]
    for thread in threads:
        thread.start()
    while True:
        with changed:
            if len(waiting) == len(threads):
                changed.notify_all()
                break
    for thread in threads:
        thread.join()
        assert observed.acquire(timeout=WAIT_SECONDS)
    with changed:
        assert not changed.wait(0)
    assert not lock.locked()


def test_an_event_stays_set() -> None:
    event = Event()
    assert not event.wait(0)
    assert not event.is_set()
    event.set()
    assert event.wait(float("inf"))
    assert event.is_set()
