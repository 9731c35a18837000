"""Simulated machines."""

from __future__ import annotations

import asyncio
import errno
import math
import socket
from collections.abc import Callable, Coroutine, Mapping
from contextvars import copy_context
from typing import Any, ParamSpec, TypeVar

from .disk import Disk, Worker
from .loop import Process
from .network_loop import NetworkLoop
from .sockets import ListeningSocket, Socket, StreamSocket
from .timeline import Kind

P = ParamSpec("P")
T = TypeVar("T")


class HostProcess(Process):
    """The process on a host, from its start until it is killed."""

    loop: NetworkLoop

    def __init__(self, loop: NetworkLoop, name: str, address: str, disk: Disk) -> None:
        super().__init__(loop, name)
        self.address = address
        self.is_killed = False
        self._disk = disk
        self._workers: list[Worker] = []

    def new_socket(self, family: int) -> Any:
        self._check_alive()
        if family != socket.AF_INET:
            raise OSError(errno.EAFNOSUPPORT, "only TCP over IPv4 can be simulated")
        return StreamSocket(self.loop.tcp, self)

    def listen(self, address: tuple[Any, ...], **options: Any) -> Any:
        self._check_alive()
        return ListeningSocket(self.loop.tcp, self, address[1])

    def new_executor(self, workers: int, name: str) -> Worker:
        self._workers.append(Worker(self, self._disk))
        return self._workers[-1]

    def fsync(self, descriptor: int, *, data_only: bool = False) -> None:
        self._disk.fsyncs += 1

    def record(self, event: str, fields: Mapping[str, object]) -> None:
        self.loop.timeline._add("client", self.name, event, **fields)

    def sockets(self) -> list[Socket]:
        return [each for each in self.loop.tcp.sockets if each.process is self]

    def kill(self) -> None:
        """Close the sockets and allow no more. Whatever still runs has no effect on others."""
        self.is_killed = True
        for each in self.sockets():
            each.close()
        for worker in self._workers:
            self.new_context().run(worker.detach)

    def _check_alive(self) -> None:
        if self.is_killed:
            raise OSError(errno.ENETDOWN, "the process was killed")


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

    def create_task(self, coroutine: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Run a coroutine on this host.

        Args:
            coroutine: The work, such as an application's ``main()``.

        Returns:
            A task that any host can await or cancel.
        """
        return self._loop.create_task(coroutine, context=self._process.adopt(copy_context()))

    def call(self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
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

        Its connections close. Its tasks neither continue nor clean up before the simulation ends,
        so do not await them.
        """
        self._record("fault", "kill")
        self._process.is_paused = True
        self._process.kill()
        self._process = self._new_process()

    def resources(self) -> list[str]:
        """List the process's tasks, timers and sockets, to check for leaks.

        Returns:
            A description of each.
        """
        loop, process = self._loop, self._process
        tasks = [each for each in loop.tasks if each.process is process and not each.done()]
        timers = [each for each in loop.timers() if each.process is process]
        return [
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
