"""The environment of the code on a simulated host."""

import errno
import socket
import threading
from collections.abc import Callable, Mapping
from typing import Any

from . import locks
from .disk import Disk, Worker
from .loop import Process
from .network_loop import NetworkLoop
from .polling import Poll, PolledSocket, Waker
from .sockets import ListeningSocket, Socket, StreamSocket
from .threads import CALL_CHANCE, SimulatedThread


class HostProcess(Process):
    """The process on a host, from its start until it is killed."""

    loop: NetworkLoop

    def __init__(self, loop: NetworkLoop, name: str, address: str, disk: Disk) -> None:
        super().__init__(loop, name)
        self.address = address
        self.is_killed = False
        self._scheduler = loop.scheduler
        self._disk = disk
        self._workers: list[Worker] = []

    def new_socket(self, family: int) -> Any:
        self._check_alive()
        if family != socket.AF_INET:
            raise OSError(errno.EAFNOSUPPORT, "only TCP over IPv4 can be simulated")
        if self.can_block:
            return PolledSocket(self._scheduler, self.loop.tcp, self)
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

    # Threads

    @property
    def can_block(self) -> bool:
        return self._scheduler.current() is not None

    @property
    def has_ended(self) -> bool:
        return self.loop.is_closed()

    def check_can_block(self) -> None:
        self._scheduler.require("the blocking Client")

    def before_call(self) -> None:
        self.check_can_block()
        self._scheduler.preempt(CALL_CHANCE)

    def start_thread(self, thread: threading.Thread, start: Callable[[], None]) -> None:
        SimulatedThread(self._scheduler, self, self.new_context(), thread, start).wake()
        self._scheduler.preempt(CALL_CHANCE)

    def join_thread(
        self, thread: threading.Thread, join: Callable[[float | None], None], seconds: float | None
    ) -> None:
        self._scheduler.join(thread, seconds)

    def report(self, error: BaseException) -> None:
        self._scheduler.report(error)

    def sleep(self, seconds: float) -> None:
        self._scheduler.sleep(seconds)

    def new_lock(self) -> Any:
        # The locks of an AsyncClient are never contended, and real ones are faster
        return locks.Lock(self._scheduler) if self.can_block else super().new_lock()

    def new_rlock(self) -> Any:
        return locks.RLock(self._scheduler) if self.can_block else super().new_rlock()

    def new_condition(self) -> Any:
        return locks.Condition(self._scheduler)

    def new_queue(self) -> Any:
        return locks.Queue(self._scheduler)

    def new_poll(self) -> Any:
        return Poll(self._scheduler)

    new_selector = new_poll

    def socket_pair(self) -> tuple[Any, Any]:
        waker = Waker(self._scheduler)
        return waker, waker

    def getaddrinfo(self, host: str, port: int) -> list[Any]:
        return self.loop.network.getaddrinfo(host, port)
