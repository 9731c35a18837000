"""Simulated threads: real threads that take turns with the event loop, so that exactly one runs.

A thread runs until it waits for something simulated or is preempted. Its next turn is an ordinary
callback of the loop, so the seed determines the order, and pausing a host pauses its threads.

Preemption happens only where threads interact: at locks, sockets, thread starts and calls of the
client. Unlike function entries, these points do not depend on imports, caches or log handlers, so a
seed replays in a fresh process.
"""

import math
import threading
from collections.abc import Callable, Iterable
from contextlib import suppress
from contextvars import Context
from functools import partial
from threading import get_ident
from typing import Final, NoReturn

from ...base import environment
from ...base.environment import SimulationError
from ...base.ordered_set import OrderedSet
from .loop import Handle, Process, VirtualLoop
from .watchdog import STUCK_SECONDS, Watchdog, raise_in

__plumbing__ = True  # left out of the stacks in a simulation's failure report

PREEMPTION_SECONDS: Final = (0.00001, 0.02)
"""The range of a preemption. The longest lets another thread complete several calls."""
_LOCK_CHANCES: Final = (0.005, 0.02, 0.05)
"""The chance of preemption at a lock or a socket. Each seed picks one."""
CALL_CHANCE: Final = 0.25
"""The chance of preemption before a call of the client, and on each side of a thread's start."""
_MIN_WAIT_SECONDS: Final = 1e-6
"""A shorter wait could be lost to rounding, and be repeated forever."""
_MAX_IGNORED_EXITS: Final = 1000
_EXIT_SECONDS: Final = 0.1


class ThreadExit(BaseException):
    """The end of a thread that outlives its scenario, like the cancellation of a task."""


class Waiters(OrderedSet["SimulatedThread"]):
    """The threads that wait for a change to one object."""

    def wake(self) -> None:
        for thread in list(self):
            thread.wake()


class Scheduler:
    """The threads of one simulation."""

    def __init__(self, loop: VirtualLoop, stuck_seconds: float = STUCK_SECONDS) -> None:
        self.loop = loop
        self.stuck_seconds = stuck_seconds
        self.random = loop.new_random("threads")
        self.threads: dict[threading.Thread, SimulatedThread] = {}
        """The unfinished threads, oldest first."""
        self.unseen_errors: dict[SimulatedThread, BaseException] = {}
        """The exceptions of submitted functions that nothing has retrieved."""
        self.running: SimulatedThread | None = None
        self.turns = 0
        self.loop_thread = threading.current_thread()
        self._lock_chance = self.random.choice(_LOCK_CHANCES)
        self._by_ident: dict[int, SimulatedThread] = {}

    def current(self) -> SimulatedThread | None:
        """Return the calling thread, or None on the event loop and on real threads."""
        return self._by_ident.get(get_ident())

    def require(self, feature: str) -> SimulatedThread:
        """Return the calling thread. Raises ``SimulationError`` if it is not a simulated one."""
        if (thread := self.current()) is not None:
            return thread
        if self.loop.is_closed():
            raise SimulationError(f"{feature} belongs to a simulation that has ended")
        if get_ident() == self.loop_thread.ident:
            raise SimulationError(
                f"{feature} on the event loop cannot be simulated;"
                " use AsyncClient, or await cluster.submit(), also in place of asyncio.to_thread()"
            )
        raise SimulationError(
            f"{feature} on a real thread cannot be simulated; start the thread with"
            " cluster.submit(), or call a FastAPI `def` endpoint as a function"
        )

    def preempt(self, chance: float | None = None) -> None:
        """Suspend the calling thread for a moment, if the seed says so."""
        thread = self.current()
        if thread is None or not thread.is_preemptible:
            return
        if self.random.random() < (self._lock_chance if chance is None else chance):
            shortest, longest = PREEMPTION_SECONDS
            thread.suspend(shortest * (longest / shortest) ** self.random.random())

    def wait(
        self,
        is_ready: Callable[[], object],
        sources: Iterable[Waiters],
        seconds: float | None = None,
        *,
        is_interruptible: bool = True,
    ) -> bool:
        """Block the calling thread until a condition holds. Return False on timeout."""
        deadline = math.inf if seconds is None else self.loop.now + seconds
        while not is_ready():
            if self.loop.now >= deadline:
                return False
            thread = self.require("a blocking wait")
            if is_interruptible and thread.is_interrupted:
                thread.is_interrupted = False
                raise ThreadExit
            thread.suspend(deadline - self.loop.now, sources)
        return True

    def sleep(self, seconds: float) -> None:
        self.wait(bool, (), max(seconds, _MIN_WAIT_SECONDS))

    def join(self, thread: threading.Thread, seconds: float | None) -> None:
        if (simulated := self.threads.get(thread)) is not None:
            self.wait(lambda: thread not in self.threads, [simulated.joiners], seconds)

    def report(self, error: BaseException) -> None:
        """Fail the run with an exception that no caller can catch."""
        thread = self.current()
        if not (thread and thread.is_killed) and not isinstance(error, ThreadExit):
            context = {"message": "Exception in a simulated thread", "exception": error}
            self.loop.call_exception_handler(context)

    def kill_all(self) -> None:
        """End the remaining threads, one at a time."""
        for thread in list(self.threads.values()):
            thread.is_killed, thread.is_preemptible = True, False
            with suppress(SimulationError):  # a stuck thread must not keep the others alive
                thread.run_turn()


class SimulatedThread:
    """The scheduling state of a thread. Creating it starts the thread, which awaits its turn.

    Args:
        scheduler: The simulation's threads.
        process: The process that the thread belongs to.
        context: The thread's context variables.
        thread: A thread that has not been started.
        start: Its original ``start`` method.
    """

    def __init__(
        self,
        scheduler: Scheduler,
        process: Process,
        context: Context,
        thread: threading.Thread,
        start: Callable[[], None],
    ) -> None:
        if (parent := scheduler.current()) is not None and parent.is_killed:
            parent._exit()
        if scheduler.loop.is_closed():
            raise SimulationError("cannot start a thread in a simulation that has ended")
        self.process, self.thread = process, thread
        self.joiners = Waiters()
        self.is_preemptible = True
        self.is_application = False
        """Whether the scenario started the thread, as opposed to a client."""
        self.is_interrupted = False
        """Whether the next interruptible wait raises ``ThreadExit``."""
        self.is_killed: bool = False
        """Whether every wait raises ``ThreadExit``."""
        self._scheduler = scheduler
        self._turn_context = process.new_context()
        self._next_turn: Handle | None = None
        self._turn_begins, self._turn_ends = _locked(), _locked()
        self._watchdog = Watchdog(scheduler.stuck_seconds)
        self._has_ended = False
        self._exits = 0
        vars(thread)["run"] = partial(context.run, partial(self._main, thread.run))
        start()
        scheduler.threads[thread] = self

    def __str__(self) -> str:
        return f"{self.thread.name} on {self.process.name}"

    def wake(self) -> None:
        """Schedule the thread's next turn now, in place of its timeout."""
        if self._next_turn is not None:
            self._next_turn.cancel()
        if not self.is_killed:
            loop = self._scheduler.loop
            self._next_turn = loop.call_soon_threadsafe(self.run_turn, context=self._turn_context)

    def interrupt(self) -> None:
        """Make the thread unwind, like Ctrl-C. Its cleanup can still use the cluster."""
        self.is_interrupted = True
        self.wake()

    # On the event loop

    def run_turn(self) -> None:
        """Let the thread run until it waits or ends. Raises ``SimulationError`` if it is stuck."""
        __tracebackhide__ = True
        scheduler = self._scheduler
        if self.thread not in scheduler.threads:
            return
        if self._next_turn is not None:  # it may have been called directly
            self._next_turn.cancel()
        try:
            scheduler.running = self
            scheduler.turns += 1
            self._turn_begins.release()
            self._watchdog.await_turn_end(self._turn_ends, self.thread, self, scheduler.loop.now)
        except BaseException:  # includes Ctrl-C
            self._abandon()
            raise
        finally:
            scheduler.running = None
        if self._has_ended:
            if self._exits < _MAX_IGNORED_EXITS:  # makes is_alive() reproducible
                threading.Thread.join(self.thread, scheduler.stuck_seconds)
            del scheduler.threads[self.thread]
            self.joiners.wake()

    def _abandon(self) -> None:
        """Give up on a thread in the middle of its turn. It exits if it ever continues."""
        self.is_killed, self.is_preemptible = True, False
        del self._scheduler.threads[self.thread]
        if not self._turn_ends.acquire(timeout=_EXIT_SECONDS):
            raise_in(self.thread, ThreadExit)
        with suppress(RuntimeError):
            self._turn_begins.release()
        threading.Thread.join(self.thread, _EXIT_SECONDS)

    # On the thread

    def suspend(self, seconds: float, sources: Iterable[Waiters] = ()) -> None:
        """End the turn. The next begins after some virtual time, or when a source wakes it."""
        if self.is_killed:
            self._exit()
        if seconds < math.inf:
            self._next_turn = self._scheduler.loop.call_later(
                max(seconds, _MIN_WAIT_SECONDS), self.run_turn, context=self._turn_context
            )
        for waiters in sources:
            waiters.add(self)
        self._turn_ends.release()
        self._await_turn()
        for waiters in sources:
            waiters.discard(self)
        if self.is_killed:
            self._exit()

    def _await_turn(self) -> None:
        scheduler = self._scheduler
        if not self.is_application:
            self._turn_begins.acquire()
        elif error := self._watchdog.await_turn(
            self._turn_begins,
            scheduler.loop_thread,
            lambda: object() if scheduler.running else (scheduler.turns, scheduler.loop.now),
        ):  # the loop may be waiting for a real lock, which this thread releases by unwinding
            self.is_killed, self.is_preemptible = True, False
            scheduler.loop.fail(error)

    def _exit(self) -> NoReturn:
        self._exits += 1
        if self._exits >= _MAX_IGNORED_EXITS:  # a loop around a bare `except:` would spin forever
            self._end()
            _locked().acquire()
        raise ThreadExit

    def _end(self) -> None:
        self._has_ended = True
        with suppress(RuntimeError):  # nobody waits for an abandoned thread
            self._turn_ends.release()

    def _main(self, run: Callable[[], None]) -> None:
        scheduler = self._scheduler
        del vars(self.thread)["run"]
        self._turn_begins.acquire()
        scheduler._by_ident[get_ident()] = self
        try:
            with environment.simulated(self.process.of_context):
                if not self.is_killed:
                    scheduler.preempt(CALL_CHANCE)
                    run()
        except BaseException as error:
            error.add_note(f"This error ended the thread {self}.")
            scheduler.report(error)
        finally:
            del scheduler._by_ident[get_ident()]
            self._end()


def _locked() -> threading.Lock:
    lock = threading.Lock()
    lock.acquire()
    return lock
