"""The I/O of a bulk operation in the blocking client: a thread for each batch in flight."""

from contextlib import suppress
from functools import partial
from queue import Empty, SimpleQueue

from ...operations.batching import Batch
from ...operations.bulk import Operation, Outcome
from ...operations.bulk_input import BulkInput
from ...process.interrupts import join, max_wait_seconds, wait
from ...process.jobs import Job
from ...process.threads import ClientThread
from ...runtime.background import STOP_SECONDS
from .core import SyncCore


class SyncBatchSender:
    """Consumes the input of one bulk operation, and sends its batches concurrently.

    Threads start on demand and end with the operation. All methods except ``fill`` must be called
    from :func:`.shielded` code.
    """

    def __init__(self, core: SyncCore, source: BulkInput) -> None:
        source.open(allow_async=False)
        self._core = core
        self._source = source
        self._jobs: dict[Job, Batch] = {}
        self._threads: list[ClientThread] = []
        self._pending: SimpleQueue[Job | None] = core.runtime.environment.new_queue()
        self._wakeups: SimpleQueue[None] = core.runtime.environment.new_queue()

    def fill(self) -> None:
        """Consume the input for the next batch."""
        self._source.fill()

    def send(self, operation: Operation) -> Outcome:
        """Send a batch from the calling thread."""
        try:
            return self._core.execute(operation)
        except Exception as error:
            return error

    def start(self, batch: Batch, operation: Operation) -> None:
        """Send a batch from another thread, which inherits the caller's context."""
        job = Job(partial(self._core.execute, operation))
        self._jobs[job] = batch
        if len(self._threads) < len(self._jobs):
            thread = ClientThread(self._serve, "bulk")
            with suppress(RuntimeError):  # at the thread limit, or in an atexit handler
                thread.start()
                self._threads.append(thread)
        if self._threads:
            self._pending.put(job)
        else:
            job.result = self.send(operation)
            self._finish(job)

    def _serve(self) -> None:
        while (job := self._pending.get()) is not None:
            if not job.abandoned:
                job.run()
                self._finish(job)

    def _finish(self, job: Job) -> None:
        job.done.release()
        self._wakeups.put(None)

    def wait(self) -> None:
        """Wait until a batch has ended. It may also return earlier."""
        with suppress(Empty):
            wait(partial(self._wakeups.put, None), self._wakeups.get, timeout=max_wait_seconds())

    def ended(self) -> list[tuple[Batch, Outcome]]:
        """Remove and return the batches that have ended, except for those that were canceled."""
        while not self._wakeups.empty():
            self._wakeups.get()
        outcomes = []
        for job in [job for job in self._jobs if not job.done.locked()]:
            if job.error is None:
                outcomes.append((self._jobs.pop(job), job.result))
            elif isinstance(job.error, Exception):
                outcomes.append((self._jobs.pop(job), job.error))
            elif not job.abandoned:  # such as SystemExit from an interceptor
                job.abandoned = True
                raise job.error
        return outcomes

    def stop(self) -> None:
        """Cancel the batches in flight and end the threads. No batch makes another attempt."""
        are_interruptible = [job.interrupt() for job in self._jobs]
        for _ in self._threads:
            self._pending.put(None)
        if all(are_interruptible):  # otherwise one is in an application function that may block
            for thread in self._threads:
                join(thread, STOP_SECONDS)
