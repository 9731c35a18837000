"""Simulated machines."""

import asyncio
import inspect
import math
from collections.abc import Callable, Coroutine
from contextvars import copy_context
from functools import partial
from typing import Any

from ...base import environment
from .blocking import ThreadFuture
from .disk import Disk
from .network_loop import NetworkLoop
from .process import HostProcess
from .threads import CALL_CHANCE
from .timeline import Kind


class SimulatedHost:
    """A machine on the simulated network that runs one process.

    The scenario runs on ``cluster.app``. To pause, kill or partition one instance of an
    application, give it a host from ``cluster.add_host``. A task belongs to the host of the code
    that created it, and so do a client's connections. Hosts can share Python objects.
    """

    def __init__(self, loop: NetworkLoop, name: str) -> None:
        self.name = name
        """The host's name in DNS and in the timeline."""
        self.address = loop.network.add_host(name)
        """The host's IP address."""
        self._loop = loop
        self._disk = Disk(loop, name)
        self._process = self._new_process()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name} at {self.address}>"

    @property
    def is_paused(self) -> bool:
        """Whether the process is frozen."""
        return self._process.is_paused

    def create_task[T](self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run a coroutine on this host.

        Args:
            coroutine: The work, such as an application's ``main()``.

        Returns:
            A task that any host can await or cancel.
        """
        return self._loop.create_task(coroutine, context=self._process.adopt(copy_context()))

    def submit[**P, T](
        self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs
    ) -> ThreadFuture[T]:
        """Run a function on a new simulated thread of this host.

        Args:
            function: A plain function, which may use the blocking ``Client``.
            *args: Its positional arguments.
            **kwargs: Its keyword arguments.

        Returns:
            A future whose ``result()`` waits in virtual time. Async code awaits it instead.

        Raises:
            TypeError: The function is async.
        """
        if not callable(function) or inspect.iscoroutinefunction(function):
            raise TypeError(
                f"function must be a plain function, or use create_task(); got {function!r}"
            )
        scheduler, context = self._loop.scheduler, self._process.adopt(copy_context())
        name, work = (
            name_of(function).rpartition("<locals>.")[2],
            partial(function, *args, **kwargs),
        )
        context.run(environment.is_simulated_work.set, True)
        future = ThreadFuture(scheduler, self._process, context, name, work)
        future._thread.wake()
        scheduler.preempt(CALL_CHANCE)
        return future

    def call[**P, T](self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Call a function on this host, as in ``host.call(AsyncClient, cluster.endpoints)``.

        Args:
            function: A plain function or a class.
            *args: Its positional arguments.
            **kwargs: Its keyword arguments.

        Returns:
            The function's result.
        """
        return self._process.adopt(copy_context()).run(function, *args, **kwargs)

    def pause(self) -> None:
        """Freeze the process, as SIGSTOP would. Its ports and connections stay open."""
        self._record("fault", "pause")
        self._process.is_paused = True

    def resume(self) -> None:
        """Resume a paused process."""
        if self.is_paused:
            self._record("fault", "resume")
            self._process.resume()

    def kill(self) -> None:
        """Kill the process, as SIGKILL would. New tasks on this host belong to a new process.

        Its connections close. Its tasks and threads neither continue nor clean up before the
        simulation ends, so do not wait for them.
        """
        self._record("fault", "kill")
        self._process.is_paused = True
        self._process.kill()
        self._process = self._new_process()

    def resources(self) -> list[str]:
        """List the process's threads, tasks, timers and sockets, to check for leaks.

        Returns:
            A description of each.
        """
        loop, process = self._loop, self._process
        tasks = [each for each in loop.tasks if each.process is process and not each.done()]
        timers = [each for each in loop.timers() if each.process is process]
        threads = [each for each in loop.scheduler.threads.values() if each.process is process]
        return [
            *(f"thread {each.thread.name}" for each in threads),
            *(f"task {name_of(each.get_coro())}" for each in tasks),
            *(f"timer {name_of(each.callback)}" for each in timers),
            *(f"socket on port {each.local[1]}" for each in process.sockets()),
        ]

    def _new_process(self) -> HostProcess:
        return HostProcess(self._loop, self.name, self.address, self._disk)

    def _record(self, kind: Kind, name: str, /, **fields: object) -> None:
        self._loop.timeline._add(kind, self.name, name, **fields)


def name_of(code: object) -> str:
    """Return the name of a function or a coroutine."""
    return getattr(code, "__qualname__", type(code).__name__)


def check_seconds(seconds: float) -> None:
    """Raise ``ValueError`` for an invalid delay."""
    if not (isinstance(seconds, int | float) and 0 <= seconds < math.inf):
        raise ValueError(f"seconds must be a finite number of at least 0; got {seconds!r}")
