"""A fleet that is divided among worker processes, because one Python process uses one core."""

import os
from collections.abc import Callable, Sequence
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from dataclasses import replace
from math import ceil
from typing import Final

from .clients import ClientSpec
from .job import Job
from .recording import FleetRecord, Recording
from .worker_process import WorkerProcess

CLIENTS_PER_PROCESS: Final = 50
PROCESSES_PER_CORE: Final = 2
"""Members that hash passwords keep several threads busy, and would starve a single process."""


class FleetProcesses:
    """The processes of a fleet, which act as one worker."""

    def __init__(
        self, client: ClientSpec, job: Job, start: Callable[[ClientSpec, Job], WorkerProcess]
    ) -> None:
        self.client, self.job = client, job
        limit = PROCESSES_PER_CORE * (os.cpu_count() or 1)
        count = min(ceil(job.clients / CLIENTS_PER_PROCESS), limit)
        self._workers = [start(client, replace(job, worker=n, workers=count)) for n in range(count)]

    def wait_until_ready(self) -> None:
        for worker in self._workers:
            worker.wait_until_ready()

    def begin(self, at: float) -> None:
        for worker in self._workers:
            worker.begin(at)

    def stop(self) -> None:
        for worker in self._workers:
            worker.stop()

    def wait_until_done(self) -> None:
        """Wait for all processes. One that fails or falls behind ends the load of the others."""
        with ThreadPoolExecutor(len(self._workers)) as threads:
            waits = [threads.submit(worker.wait_until_done) for worker in self._workers]
            wait(waits, return_when=FIRST_COMPLETED)
            self.stop()

    def audit(self) -> None:
        for worker in self._workers:
            worker.audit()

    def recording(self) -> Recording:
        return merged([worker.recording() for worker in self._workers])


def merged(parts: Sequence[Recording]) -> Recording:
    """Combine the recordings of a fleet's workers, each of which has read all keys back."""
    fleets = [part.fleet for part in parts if part.fleet]
    events = [event for part in parts for event in part.watched or ()]
    return replace(
        parts[0],
        calls=[call for part in parts for call in part.calls],
        watched=None if parts[0].watched is None else events,
        watch_error=max(part.watch_error for part in parts),
        stale_reads=sum(part.stale_reads for part in parts),
        latest_start=max(part.latest_start for part in parts),
        late_starts=sum(part.late_starts for part in parts),
        fleet=FleetRecord(
            parts[0].clients,
            sorted(at for fleet in fleets for at in fleet.lost_leases),
            sorted(at for fleet in fleets for at in fleet.connections or ()) or None,
        ),
    )
