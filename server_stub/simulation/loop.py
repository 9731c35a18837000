"""An asyncio event loop in virtual time, on which several simulated processes run."""

import asyncio
import logging
import math
import sys
import warnings
from collections import deque
from collections.abc import AsyncGenerator, Callable, Iterator
from concurrent.futures import Executor
from contextlib import contextmanager
from contextvars import Context, ContextVar, copy_context
from datetime import UTC, datetime
from heapq import heappop, heappush
from itertools import count
from random import Random
from typing import Any, Final
from weakref import WeakKeyDictionary

from ...base import environment
from ...base.environment import Environment, SimulationError
from ...base.ordered_set import OrderedSet

EPOCH_SECONDS: Final = 1_767_225_600
"""The wall-clock time at which every simulation starts: 2026-01-01 00:00 UTC."""
_TICKS_PER_SECOND: Final = 2**30
"""Timers are rounded up to a power of two, so that the difference of two times is exact."""
_FREE_ITERATIONS: Final = 1000
_BUSY_ITERATION_SECONDS: Final = 2**-8
"""Code takes no virtual time, so a loop around ``sleep(0)`` would stop the clock. After
``_FREE_ITERATIONS`` without a moment of idleness, each iteration takes up to this long."""

_process: Final[ContextVar[Process]] = ContextVar("simulated_process")


class Process(Environment):
    """A group of tasks and callbacks that can be paused together.

    Each process has its own random numbers, so a change to one does not alter another's choices.
    """

    is_simulated = True

    def __init__(self, loop: VirtualLoop, name: str) -> None:
        self.loop = loop
        self.name = name
        self.random = loop.new_random(f"process {name}")
        self.is_paused = False
        self.postponed: list[Handle] = []
        """The callbacks that became due during a pause."""

    def monotonic(self) -> float:
        return self.loop.now

    def wall_time(self) -> float:
        return EPOCH_SECONDS + self.loop.elapsed_seconds

    def new_random(self) -> Random:
        return Random(self.random.getrandbits(64))

    def local_now(self) -> datetime:
        return datetime.fromtimestamp(self.wall_time(), UTC)

    def username(self) -> str:
        return "simulated"

    def hostname(self) -> str:
        return self.name

    def process_name(self) -> str:
        return f"{self.name} pid 1"

    def new_context(self) -> Context:
        return self.adopt(Context())

    def retain(self, value: object) -> None:
        self.loop.retained.append(value)

    def adopt(self, context: Context) -> Context:
        """Make the code that runs in a context belong to this process."""
        context.run(_process.set, self)
        return context

    def of_context(self) -> Process:
        """Return the process that has adopted the current context, or else this one."""
        return _process.get(self)

    def resume(self) -> None:
        """End a pause. As in asyncio, the process handles its I/O before its overdue timers."""
        self.is_paused = False
        self.loop.ready.extend(sorted(self.postponed, key=Handle.when))
        self.postponed.clear()


class Handle:
    """A scheduled callback, with the interface of ``asyncio.TimerHandle``."""

    __slots__ = ("__weakref__", "args", "callback", "context", "due", "process")

    callback: Callable[..., object] | None
    args: tuple[Any, ...]
    context: Context
    process: Process
    due: float

    def cancel(self) -> None:
        self.callback, self.args = None, ()

    def cancelled(self) -> bool:
        return self.callback is None

    def when(self) -> float:
        return self.due

    def get_context(self) -> Context:
        return self.context


class _Numbered:
    """A future whose hash is its serial number instead of its address.

    ``asyncio.wait``, task groups and applications keep futures in sets, and iterate over them.
    """

    def __init__(self, number: int, *args: Any, **kwargs: Any) -> None:
        self._number = number
        super().__init__(*args, **kwargs)

    def __hash__(self) -> int:
        return self._number


class Future(_Numbered, asyncio.Future[Any]):
    """A future with a reproducible hash."""


class Task(_Numbered, asyncio.Task[Any]):
    """A task with a reproducible hash."""

    process: Process

    @property
    def has_unseen_error(self) -> bool:
        """Whether the task has an exception that nothing has retrieved."""
        return self._log_traceback  # asyncio has no public way to ask without retrieving it


class VirtualLoop(asyncio.AbstractEventLoop):
    """An event loop that jumps to its next timer instead of sleeping. It has no I/O.

    Callbacks run in asyncio's order. An exception in a callback is raised to the loop's caller.
    """

    def __init__(self, seed: int = 0, start: float = 0.0) -> None:
        self.seed = seed
        self.now = self._start = start
        self.has_spun = False
        """Whether a busy loop has had to move the clock."""
        self.ready: deque[Handle] = deque()
        self.tasks: OrderedSet[Task] = OrderedSet()
        """The unfinished tasks, oldest first."""
        self.failed_tasks: list[Task] = []
        self.retained: list[object] = []
        self._timers: list[tuple[float, int, Handle]] = []
        self._numbers = count(1)
        self._streams: dict[str, int] = {}
        self._generators = WeakKeyDictionary[AsyncGenerator[Any, Any], None]()
        self._exception_handler: Any = None
        self._failure: BaseException | None = None
        self.ignores_failures = False
        """Whether the run has failed. Another failure must not stop its cleanup."""
        self._is_running = self._is_stopping = self._is_closed = False
        self.kernel = Process(self, "kernel")
        """The process of everything that belongs to no other. It is never paused."""
        self.kernel_context = self.kernel.new_context()

    @property
    def elapsed_seconds(self) -> float:
        return self.now - self._start

    def new_random(self, purpose: str) -> Random:
        """Create a generator that is independent of those for other purposes."""
        number = self._streams[purpose] = self._streams.get(purpose, 0) + 1
        return Random(f"{self.seed} {purpose} {number}")

    def current_process(self) -> Process:
        return _process.get(self.kernel)

    def timers(self) -> list[Handle]:
        """Return the pending timers, earliest first."""
        return [handle for _, _, handle in sorted(self._timers) if not handle.cancelled()]

    # Running

    def run_for(self, seconds: float, until: asyncio.Future[Any] | None = None) -> None:
        """Run for some virtual time, or until a future is done or :meth:`stop` is called."""
        __tracebackhide__ = True
        end, busy_iterations = _rounded(self.now + seconds), 0
        ready, timers = self.ready, self._timers
        with self._running():
            while not (self._is_stopping or (until is not None and until.done())):
                while timers and timers[0][2].callback is None:
                    heappop(timers)
                due = timers[0][0] if timers else math.inf
                if ready or due <= self.now:
                    busy_iterations += 1
                    if busy_iterations > _FREE_ITERATIONS:
                        self.has_spun = True
                        if self.now >= end:
                            break
                        step = min(self.now + _BUSY_ITERATION_SECONDS, end)
                        self.now = due if self.now < due < step else step
                elif not self._can_advance_to(min(due, end)):
                    continue
                elif due > end:
                    self.now = end
                    break
                elif due == math.inf:
                    raise SimulationError("every task is waiting, and no timer is set")
                else:
                    self.now, busy_iterations = due, 0
                while timers and timers[0][0] <= self.now:
                    ready.append(heappop(timers)[2])
                self._run_ready()
        failure, self._failure = self._failure, None
        if failure is not None:
            raise failure

    def _can_advance_to(self, moment: float) -> bool:
        """Return whether the idle loop may jump to a moment."""
        return True

    def _run_ready(self) -> None:
        __tracebackhide__ = True
        ready = self.ready
        for _ in range(len(ready)):
            handle = ready.popleft()
            if (callback := handle.callback) is None:
                continue
            if handle.process.is_paused:
                handle.process.postponed.append(handle)
                continue
            try:
                handle.context.run(callback, *handle.args)
            except asyncio.CancelledError:  # a done callback may read a canceled task's result
                pass
            except Exception as error:
                message = f"Exception in callback {callback!r}"
                self.call_exception_handler({"message": message, "exception": error})

    @contextmanager
    def _running(self) -> Iterator[None]:
        reject_running_loop()
        hooks = sys.get_asyncgen_hooks()
        try:
            sys.set_asyncgen_hooks(self._generators.setdefault, self._finalize_generator)
            asyncio._set_running_loop(self)  # asyncio exports this for other event loops
            self._is_running = True
            with environment.simulated(self.current_process):
                yield
        finally:
            self._is_running = self._is_stopping = False
            asyncio._set_running_loop(None)
            sys.set_asyncgen_hooks(*hooks)

    def run_until_complete(self, future: Any) -> Any:
        task = asyncio.ensure_future(future, loop=self)
        self.run_for(math.inf, until=task)
        return task.result()

    def stop(self) -> None:
        self._is_stopping = True

    def fail(self, error: BaseException) -> None:
        """Stop, and raise the first such error to the loop's caller."""
        if self.ignores_failures:
            return
        if self._failure is None:
            self._failure = error
        self.stop()

    def is_running(self) -> bool:
        return self._is_running

    def is_closed(self) -> bool:
        return self._is_closed

    def close(self) -> None:
        self._is_closed = True
        for each in (self.ready, self._timers, self.tasks, self.failed_tasks, self.retained):
            each.clear()

    def _finalize_generator(self, generator: AsyncGenerator[Any, Any]) -> None:
        if not self._is_closed:
            self.call_soon(self.create_task, generator.aclose())

    async def shutdown_asyncgens(self) -> None:
        closing = [generator.aclose() for generator in self._generators]
        await asyncio.gather(*closing, return_exceptions=True)

    # Scheduling

    def time(self) -> float:
        return self.now

    def call_soon[*Ts](
        self, callback: Callable[[*Ts], object], *args: *Ts, context: Context | None = None
    ) -> Any:
        handle = self._new_handle(-math.inf, callback, args, context)
        self.ready.append(handle)
        return handle

    def call_soon_threadsafe[*Ts](
        self, callback: Callable[[*Ts], object], *args: *Ts, context: Context | None = None
    ) -> Any:
        if self._is_running and not environment.current().is_simulated:
            self._on_real_thread()
        return self.call_soon(callback, *args, context=context)

    def _on_real_thread(self) -> None:
        text = "a real thread called into the simulation, so the seed cannot replay this run"
        self.call_soon(warnings.warn, RuntimeWarning(text))

    def call_at[*Ts](
        self,
        when: float,
        callback: Callable[[*Ts], object],
        *args: *Ts,
        context: Context | None = None,
    ) -> Any:
        handle = self._new_handle(_rounded(when), callback, args, context)
        heappush(self._timers, (handle.due, next(self._numbers), handle))
        return handle

    def call_later[*Ts](
        self,
        delay: float,
        callback: Callable[[*Ts], object],
        *args: *Ts,
        context: Context | None = None,
    ) -> Any:
        return self.call_at(self.now + delay, callback, *args, context=context)

    def _new_handle(
        self, due: float, callback: Any, args: tuple[Any, ...], context: Context | None
    ) -> Handle:
        if self._is_closed:
            raise RuntimeError("Event loop is closed")
        handle = Handle()
        handle.due, handle.callback, handle.args = due, callback, args
        handle.context = context = copy_context() if context is None else context
        handle.process = context.get(_process) or self._process_of(context)
        return handle

    def _process_of(self, context: Context) -> Process:
        """Return the process of a context. An empty context joins the current process."""
        return context.get(_process) or self.current_process().adopt(context)[_process]

    def create_future(self) -> asyncio.Future[Any]:
        return Future(next(self._numbers), loop=self)

    def create_task(
        self, coro: Any, *, name: str | None = None, context: Context | None = None, **options: Any
    ) -> asyncio.Task[Any]:
        context = copy_context() if context is None else context
        number, process = next(self._numbers), self._process_of(context)
        name = name or f"Task-{number}"
        task = Task(number, coro, loop=self, name=name, context=context, **options)
        task.process = process
        self.tasks.add(task)
        task.add_done_callback(self._on_task_done, context=self.kernel_context)
        return task

    def _on_task_done(self, task: Task) -> None:
        self.tasks.discard(task)
        if task.has_unseen_error:
            self.failed_tasks.append(task)

    def get_task_factory(self) -> None:
        return None

    def run_in_executor[*Ts](
        self, executor: Executor | None, func: Callable[[*Ts], object], *args: *Ts
    ) -> Any:
        """Call a function on this thread, because no seed determines when another thread runs."""

        async def call() -> Any:
            return func(*args)

        return self.create_task(call())

    def set_default_executor(self, executor: Any) -> None:
        """Do nothing, because this loop uses no executor."""

    def add_signal_handler[*Ts](
        self, sig: int, callback: Callable[[*Ts], object], *args: *Ts
    ) -> None:
        """Do nothing, because a simulated process receives no signals."""

    def remove_signal_handler(self, sig: int) -> bool:
        return False

    # Errors

    def get_debug(self) -> bool:
        return False

    def set_debug(self, enabled: bool) -> None:
        """Do nothing, because this loop has no debug mode."""

    def get_exception_handler(self) -> Any:
        return self._exception_handler

    def set_exception_handler(self, handler: Any) -> None:
        self._exception_handler = handler

    def call_exception_handler(self, context: dict[str, Any]) -> None:
        if self._exception_handler is None:
            self.default_exception_handler(context)
        else:
            self._exception_handler(self, context)

    def default_exception_handler(self, context: dict[str, Any]) -> None:
        error = context.get("exception")
        # A forgotten future is reported by the garbage collector, at no reproducible moment. A
        # server's handler that fails on a broken connection is a normal result of a fault.
        is_routine = "future" in context or ("transport" in context and isinstance(error, OSError))
        if error is None or is_routine or self._is_closed:
            logging.getLogger("asyncio").error("%s", context["message"], exc_info=error)
        else:
            self.fail(error)


def reject_running_loop() -> None:
    """Raise ``SimulationError`` if this thread already runs an event loop."""
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return
    raise SimulationError(
        "a simulation cannot start inside a running event loop; start it from a plain function,"
        " or mark the async test with etcd_simulation"
    )


def _rounded(moment: float) -> float:
    ticks = moment * _TICKS_PER_SECOND
    return math.ceil(ticks) / _TICKS_PER_SECOND if math.isfinite(ticks) else moment
