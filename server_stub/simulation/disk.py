"""Disk timing. The files are real, but an fsync takes only virtual time."""

from collections import deque
from collections.abc import Callable
from concurrent.futures import Executor, Future
from functools import partial
from typing import Any, Final

from ...base.ordered_set import OrderedSet
from .loop import Handle, Process, VirtualLoop

FSYNC_SECONDS: Final = (0.0005, 0.0015)
"""The range of a healthy disk's latency."""


class Disk:
    """The disk of one host."""

    def __init__(self, loop: VirtualLoop, name: str) -> None:
        self._random = loop.new_random(f"disk {name}")
        self.delay_seconds = 0.0
        self.fsyncs = 0
        self.waiting: OrderedSet[Worker] = OrderedSet()

    def latency_seconds(self) -> float:
        return self.delay_seconds + self._random.uniform(*FSYNC_SECONDS)

    def set_delay(self, seconds: float) -> None:
        """Add time to each fsync, including those in progress."""
        self.delay_seconds = seconds
        for worker in self.waiting:
            worker.schedule_completion()


class Worker(Executor):
    """A simulated thread. It runs a job at once, and reports the result after the job's fsyncs.

    A job that was written but not yet reported therefore survives a kill, as it would in the
    operating system's page cache.
    """

    def __init__(self, process: Process, disk: Disk) -> None:
        self._loop = process.loop
        self._context = process.new_context()
        self._disk: Disk | None = disk
        self._jobs: deque[tuple[Future[Any], Callable[[], object]]] = deque()
        self._report: Callable[[], None] | None = None
        """Sets the result of the job that is waiting for the disk."""
        self._started_at = 0.0
        self._fsyncs = 0
        self._timer: Handle | None = None

    def submit(self, fn: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        future = _Job(self)
        self._jobs.append((future, partial(fn, *args, **kwargs)))
        self._run_jobs()
        return future

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        self.drain()

    def drain(self) -> None:
        """Complete all jobs now, for a caller that blocks."""
        while self._report is not None:
            self._complete()

    def detach(self) -> None:
        """Stop waiting for the disk, so that a killed process can release its files."""
        self.drain()
        self._disk = None

    def schedule_completion(self) -> None:
        assert self._disk is not None
        if self._timer is not None:
            self._timer.cancel()
        done_at = self._started_at + self._fsyncs * self._disk.latency_seconds()
        self._timer = self._loop.call_at(done_at, self._complete, context=self._context)

    def _run_jobs(self) -> None:
        while self._jobs and self._report is None:
            future, job = self._jobs.popleft()
            if not future.set_running_or_notify_cancel():
                continue
            disk = self._disk
            before = disk.fsyncs if disk else 0
            try:
                report = partial(future.set_result, job())
            except Exception as error:
                report = partial(future.set_exception, error)
            if disk is None or disk.fsyncs == before:
                report()
            else:
                self._report, self._fsyncs = report, disk.fsyncs - before
                self._started_at = self._loop.now
                disk.waiting.add(self)
                self.schedule_completion()

    def _complete(self) -> None:
        report, self._report = self._report, None
        if report and self._timer and self._disk:
            self._timer.cancel()
            self._disk.waiting.discard(self)
            report()
            self._run_jobs()


class _Job(Future[Any]):
    """A future that never blocks, because virtual time could not advance meanwhile."""

    def __init__(self, worker: Worker) -> None:
        super().__init__()
        self._worker = worker

    def result(self, timeout: float | None = None) -> Any:
        if not self.done():
            self._worker.drain()
        return super().result(0)
