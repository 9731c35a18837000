"""One run: a new cluster, several clients under the same load, and one fault.

All clients experience the same fault at the same time, each in its own process, so any difference
in their results comes from the clients.
"""

from __future__ import annotations

import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

from ...loadgen.stats import Call
from ...server_stub.local import FaultProxy, LocalCluster
from .clients import ROUND_ROBIN, ClientSpec
from .faults import Fault
from .job import Job
from .results import Missing, Outcome, Results
from .testbed import LEADER, LEARNER, Testbed
from .worker_process import WorkerFailed, WorkerProcess

KEY_PREFIX: Final = "benchmark/failover/"
WRITER_PREFIX: Final = f"{KEY_PREFIX}writer/"
WRITER_EVERY_MS: Final = 20.0
LEASE_TTL_SECONDS: Final = 5
START_DELAY_SECONDS: Final = 0.3
"""From BEGIN to the first request, so that all workers start together."""
AFTER_ROLLING_SECONDS: Final = 1.5
"""The duration of the load after a rolling fault has ended."""
ELECTION_SECONDS: Final = 4.0


def run_fault(
    fault: Fault,
    clients: Sequence[ClientSpec],
    *,
    binary: Path | None,
    repeat: int,
    every_ms: float,
) -> Results:
    """Run one fault on a new cluster, and stop every process before returning.

    A failure of the cluster or of a worker is not raised but returned in ``Results.missing``.
    """
    try:
        with (
            tempfile.TemporaryDirectory(
                prefix="failover-", ignore_cleanup_errors=True
            ) as directory,
            _testbed(fault, binary) as testbed,
        ):
            return _Run(fault, testbed, repeat, every_ms).measure(clients, Path(directory))
    except Exception as error:
        return not_measured(fault, clients, repeat, _reason(error))


def not_measured(fault: Fault, clients: Sequence[ClientSpec], repeat: int, reason: str) -> Results:
    """Return the results of a run that measured none of its clients."""
    return Results(missing=[Missing(fault.name, each.name, repeat, reason) for each in clients])


def _reason(error: Exception) -> str:
    """Describe an error in one line. A member's error ends with its log; keep the last line."""
    first, *log = str(error).strip().splitlines() or [type(error).__name__]
    return f"{first} {log[-1]}" if log else first


@contextmanager
def _testbed(fault: Fault, binary: Path | None) -> Iterator[Testbed]:
    with ExitStack() as stack:
        cluster = stack.enter_context(
            LocalCluster(
                processes=True,
                binary=binary,
                partitions=fault.needs_peer_proxies,
                environment={"PYTHONSAFEPATH": "1"},  # no imports from the working directory
            )
        )
        if fault.role == LEARNER:
            cluster.add_learner()
        testbed = Testbed(cluster, cluster[0])
        if fault.needs_client_proxies:
            testbed.proxies = {
                member.name: stack.enter_context(FaultProxy(member.endpoint)) for member in cluster
            }
        # A member's first metrics request imports modules. On a slow machine that can cause an
        # election, which must be over before the faulted member is chosen by its role.
        testbed.names()
        testbed.wait_until_healthy()
        if fault.prefill_mb:
            testbed.fill(fault.prefill_mb)
        testbed.faulted = testbed.member_with(fault.role)
        if fault.prepare is not None:
            fault.prepare(testbed)
        stack.callback(testbed.stop_stalling)
        yield testbed


@dataclass(frozen=True)
class _Timeline:
    """The actual times of a run's events, in seconds since the load began."""

    injected_at: float
    recovered_at: float
    seconds: float
    election_seconds: float | None


class _Run:
    def __init__(self, fault: Fault, testbed: Testbed, repeat: int, every_ms: float) -> None:
        self._fault = fault
        self._testbed = testbed
        self._repeat = repeat
        self._every_ms = every_ms
        self._names = testbed.names()

    def measure(self, clients: Sequence[ClientSpec], directory: Path) -> Results:
        with ExitStack() as stack:

            def start(client: ClientSpec, job: Job) -> WorkerProcess:
                own = Path(tempfile.mkdtemp(dir=directory))
                return stack.enter_context(closing(WorkerProcess(client, job, own)))

            workers = [
                start(each, self._job(each, number, len(clients)))
                for number, each in enumerate(clients)
            ]
            writers = [] if self._fault.has_requests else [start(ROUND_ROBIN, self._writer_job())]
            timeline = self._inject_under_load([*workers, *writers])
            puts: list[Call] = []
            for writer in writers:
                writer.audit()
                puts += writer.recording().calls
            for worker in workers:
                worker.audit()
            results = Results()
            for worker in workers:
                try:
                    results.outcomes.append(self._outcome(worker, timeline, puts))
                except WorkerFailed as error:
                    results.add(
                        not_measured(self._fault, [worker.client], self._repeat, str(error))
                    )
            return results

    def _inject_under_load(self, workers: Sequence[WorkerProcess]) -> _Timeline:
        fault, testbed = self._fault, self._testbed
        for worker in workers:
            worker.wait_until_ready()
        began = time.monotonic() + START_DELAY_SECONDS
        for worker in workers:
            worker.begin(began)

        def sleep_until(seconds: float) -> float:
            time.sleep(max(0.0, began + seconds - time.monotonic()))
            return time.monotonic() - began

        injected_at = sleep_until(fault.inject_at)
        if fault.inject is not None:
            fault.inject(testbed)
        recovered_at, seconds, election = time.monotonic() - began, fault.seconds, None
        if fault.role == LEADER:
            election = testbed.time_election(began + injected_at, ELECTION_SECONDS)
        if fault.is_rolling:
            seconds = min(seconds, sleep_until(recovered_at + AFTER_ROLLING_SECONDS))
            for worker in workers:
                worker.stop()
        if fault.recover_at is not None:
            recovered_at = sleep_until(fault.recover_at)
            if fault.recover is not None:
                fault.recover(testbed)
        for worker in workers:
            worker.wait_until_done()
        if fault.recover_at is None and fault.recover is not None:
            recovered_at = seconds
            fault.recover(testbed)
        testbed.wait_until_healthy()
        return _Timeline(injected_at, recovered_at, seconds, election)

    def _outcome(self, worker: WorkerProcess, timeline: _Timeline, puts: Sequence[Call]) -> Outcome:
        recording = worker.recording()
        if worker.client.command:  # other projects' workers do not read their keys back
            recording = replace(recording, stored=self._testbed.stored(worker.job.prefix))
        outcome = Outcome(
            fault=self._fault.name,
            client=worker.client.name,
            repeat=self._repeat,
            injected_at=timeline.injected_at,
            recovered_at=timeline.recovered_at,
            seconds=timeline.seconds,
            faulted=self._testbed.faulted.name,
            members=[member.name for member in self._testbed.cluster],
            recording=recording.renamed(lambda alias: self._names.get(alias, alias)),
            election_seconds=timeline.election_seconds,
            watched_puts=puts,
        )
        baseline = [call for call in recording.calls if call.due < timeline.injected_at]
        if self._fault.inject is not None and baseline and all(call.error for call in baseline):
            raise WorkerFailed(f"every request failed even before the fault ({baseline[0].error})")
        return outcome

    def _job(self, client: ClientSpec, number: int, clients: int) -> Job:
        fault, endpoints = self._fault, self._testbed.endpoints
        prefix = f"{KEY_PREFIX}{number}/"
        # With a reference client, the two together send the usual rate
        every_ms = self._every_ms * (2 if fault.compares_members else 1)
        job = Job(
            endpoints,
            prefix,
            fault.seconds,
            every_ms if fault.has_requests else 0.0,
            settings=client.settings,
            import_path=sys.path,
            pin=endpoints[0] if client.pins or not fault.has_requests else "",
            reads=client.reads,
            reads_serializably=fault.reads_serializably,
            compares_members=fault.compares_members,
            phase=number / clients if fault.compares_members else 0.0,
        )
        if not fault.has_streams or client.command:
            return job
        return replace(
            job,
            watch_prefix=prefix if fault.has_requests else WRITER_PREFIX,
            require_leader=client.require_leader,
            lease_ttl=LEASE_TTL_SECONDS,
        )

    def _writer_job(self) -> Job:
        """Return the job that writes, through healthy members, what watch-only clients watch."""
        return Job(
            self._testbed.endpoints[1:],
            WRITER_PREFIX,
            self._fault.seconds,
            WRITER_EVERY_MS,
            settings=ROUND_ROBIN.settings,
            reads=False,
        )
