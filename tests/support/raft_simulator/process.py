"""A member's operating system process: its clock, its threads, pauses and death."""

from collections import deque
from collections.abc import Callable
from concurrent.futures import Executor, Future
from functools import partial
from typing import TYPE_CHECKING, Any

from etcd_pinwheel.server_stub.simulation.loop import Process
from etcd_pinwheel.server_stub.storage.wal import WalFailed

if TYPE_CHECKING:
    from .member import Member

_JOB_SECONDS = 0.002
"""The mean duration of a job in the default executor, such as the export of a snapshot."""


class PowerCut(Exception):
    """Unwinds the stack of a member that has just crashed."""


class MemberProcess(Process):
    """The environment of the server's code, from a member's start until its crash."""

    def __init__(self, member: Member) -> None:
        super().__init__(member.world.clock, member.name)
        self.member = member
        self.is_alive = True
        self.workers: list[Worker] = []
        self._pauses = 0
        self._busy_until = 0.0

    def monotonic(self) -> float:
        return self.member.local_clock.at(max(self.loop.now, self._busy_until))

    def fsync(self, descriptor: int, *, data_only: bool = False) -> None:
        """Do nothing. :mod:`.disk` tracks the WAL's fsyncs, and other files are durable at once."""

    def new_executor(self, workers: int, name: str) -> Worker:
        """Create a thread whose jobs each take as long as an fsync."""
        self.workers.append(Worker(self, lambda: self.member.disk_seconds))
        return self.workers[-1]

    def new_thread(self) -> Worker:
        """Create a thread for one job of the default executor."""
        return Worker(self, lambda: _JOB_SECONDS)

    def run(self, callback: Callable[..., object], *arguments: Any) -> None:
        """Run a callback of this process, and then check the rules."""
        try:
            callback(*arguments)
        except PowerCut:
            return
        if self.is_alive:
            self.member.check()

    def pause(self) -> None:
        """Postpone all callbacks until each pause has had its :meth:`resume`."""
        self._pauses += 1
        self.is_paused = True

    def resume(self) -> None:
        self._pauses -= 1
        if not self._pauses:
            super().resume()

    def block(self, seconds: float) -> None:
        """Make the current callback take time, in which the process does nothing else."""
        self._busy_until = max(self.loop.now, self._busy_until) + seconds
        self.pause()
        self.member.world.clock.after(self._busy_until - self.loop.now, self.resume)

    def kill(self) -> None:
        """Run no more callbacks, so that no cleanup code can repair the disk."""
        self.is_alive = False
        self.pause()

    def release(self) -> None:
        """Run the callbacks again after a run, so that the canceled tasks can end."""
        super().resume()


class Worker(Executor):
    """A thread whose jobs take virtual time. A job has no effect until that time has passed."""

    def __init__(self, process: MemberProcess, mean_seconds: Callable[[], float]) -> None:
        self._process = process
        self._mean_seconds = mean_seconds
        self._jobs: deque[tuple[Future[Any], Callable[[], object]]] = deque()
        self._timer: Any = None
        self._is_running = False

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        future = _Job(self)
        self._jobs.append((future, partial(fn, *args, **kwargs)))
        if len(self._jobs) == 1:
            self._schedule()
        return future

    def finish_job(self) -> None:
        """Run the current job now, if there is one. Only a failure of the WAL is expected."""
        if not self._jobs or self._is_running:
            return
        self._timer.cancel()
        future, job = self._jobs.popleft()
        if self._jobs:
            self._schedule()
        if future.set_running_or_notify_cancel():
            self._is_running = True  # a crash inside the job must not start the next one
            try:
                future.set_result(job())
            except Exception as error:
                future.set_exception(error)
                if not isinstance(error, WalFailed):
                    raise
            finally:
                self._is_running = False

    def _schedule(self) -> None:
        process = self._process
        seconds = self._mean_seconds() * (0.5 + process.member.world.random.random())
        self._timer = process.loop.call_later(seconds, self.finish_job)


class _Job(Future[Any]):
    """A future that runs its job for a caller that blocks, because no time can pass meanwhile."""

    def __init__(self, worker: Worker) -> None:
        super().__init__()
        self._worker = worker

    def result(self, timeout: float | None = None) -> Any:
        while not self.done():
            self._worker.finish_job()
        return super().result()
