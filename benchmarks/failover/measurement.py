"""The steps of a run: several clients under the same load, and a timeline of faults.

The clients of one cluster experience the same faults at the same time.
"""

import asyncio
import re
import sys
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from ...base import environment
from ...server_stub.faults import Fault, Kind
from ..loadgen.stats import SLOW_SECONDS, Call
from .clients import ROUND_ROBIN, ClientSpec
from .injector import Injector, select_members
from .job import Job
from .recording import Recording, stored_keys
from .results import Missing, Outcome, Results, Served
from .scenario import BASELINE_SECONDS, MAX_ROLLING_STEP_SECONDS, Via
from .testbed import DNS_NAME, HEALTHY_SECONDS, KEY_PREFIX, Testbed, Worker
from .validity import Leadership, starvation
from .worker_process import WorkerFailed

WRITER_PREFIX: Final = f"{KEY_PREFIX}writer/"
START_DELAY_SECONDS: Final = 0.3
"""From BEGIN to the first request, so that all workers start together."""
COUNT_SECONDS: Final = 1.0
"""The interval at which the members of a fleet's cluster report their RPCs."""
COUNT_AHEAD_SECONDS: Final = 0.1
"""One report is due this long before the first fault, which may silence the member."""
BACKLOG_SECONDS: Final = 120.0
"""The time limit for the work that a fleet leaves behind, such as abandoned logins."""
_ADDRESS: Final = re.compile(r"(?:\d+\.){3}\d+:\d+")


def _check_requests(calls: Sequence[Call], injected_at: float, *, has_faults: bool) -> None:
    """Raise WorkerFailed if the requests say nothing about the fault."""
    baseline = [call for call in calls if call.due < injected_at - SLOW_SECONDS]
    if has_faults and baseline and all(call.error for call in baseline):
        raise WorkerFailed(f"every request failed even before the fault ({baseline[0].error})")
    if all(call.ended <= injected_at for call in calls):
        raise WorkerFailed("no request met the fault; raise the rate or the duration")


class Measurement:
    """The measurement of one scenario on a live or simulated testbed."""

    def __init__(self, testbed: Testbed, repeat: int) -> None:
        self.leadership = Leadership()
        self._testbed, self._scenario, self._repeat = testbed, testbed.scenario, repeat
        self._members = list(testbed.members)
        """The first one is the first to fail. Clients that use a single member start on it."""
        self._seconds = self._scenario.load_seconds(MAX_ROLLING_STEP_SECONDS)
        """The duration of the load. It is an upper bound until rolling operations have ended."""
        self._served: list[Served] = []
        self._names = {testbed.load_balancer: "load balancer", "": ""}
        for name, member_id in testbed.ids.items():
            self._names |= {testbed.endpoint(name): name, f"{member_id:x}": name}

    async def measure(self, clients: Sequence[ClientSpec]) -> Results:
        testbed = self._testbed
        await self._prepare()
        workers = [
            testbed.start_worker(each, self._job(each, number, len(clients)))
            for number, each in enumerate(clients)
        ]
        writers = []
        if not self._scenario.has_requests:
            writers.append(testbed.start_worker(ROUND_ROBIN, self._writer_job()))
        injector = await self._inject_under_load([*workers, *writers])
        is_fleet = self._scenario.is_fleet
        await testbed.wait_until_healthy(BACKLOG_SECONDS if is_fleet else HEALTHY_SECONDS)
        for worker in (*workers, *writers):
            worker.audit()
        writer = await testbed.call(writers[0].recording) if writers else None
        results = Results()
        for worker in workers:
            try:
                results.outcomes.append(await self._outcome(worker, injector, writer))
            except WorkerFailed as error:
                run = self._scenario.name, worker.client.name, self._repeat
                results.missing.append(Missing(*run, str(error), error.traceback))
        return results

    async def _prepare(self) -> None:
        testbed, scenario = self._testbed, self._scenario
        await testbed.provision()
        self.leadership.expected = leader = await testbed.wait_until_healthy()
        testbed.spread_over_zones(leader)
        fault = min(scenario.faults, key=lambda each: each.at, default=Fault(Kind.PAUSE))
        first = select_members(fault, testbed.voters, leader)[0]
        if scenario.cluster.learner and not scenario.faults:
            first = self._members[-1]
        self._members.sort(key=lambda name: name != first)
        if testbed.load_balancer:  # otherwise, chance would decide which clients meet the fault
            testbed.set_backends(self._members if scenario.is_fleet else [first])

    async def _inject_under_load(self, workers: Sequence[Worker]) -> Injector:
        testbed, scenario = self._testbed, self._scenario
        for worker in workers:
            await testbed.call(worker.wait_until_ready)
        if testbed.load_balancer:
            testbed.set_backends(self._members)
        self.leadership.at_start = await testbed.leader([self.leadership.expected])
        began = environment.monotonic() + START_DELAY_SECONDS
        for worker in workers:
            worker.begin(began)
        injector = Injector(testbed, self.leadership.expected, began)
        async with asyncio.TaskGroup() as tasks:
            faults = [(each, tasks.create_task(injector.inject(each))) for each in scenario.faults]
            counting = []
            if scenario.is_fleet:
                counting = [tasks.create_task(self._count(n, injector)) for n in self._members]
            else:
                tasks.create_task(injector.follow_leader())
            rolling = [task for fault, task in faults if fault.kind.is_rolling]
            if rolling and scenario.workload.duration is None:
                await asyncio.wait(rolling)
                left = scenario.load_seconds(0) - injector.now
                await asyncio.sleep(max(scenario.recovery_seconds, left))
                self._seconds = min(self._seconds, injector.now)
                for worker in workers:
                    worker.stop()
            for worker in workers:
                await testbed.call(worker.wait_until_done)
            self.leadership.at_end = await injector.find_leader()
            self.leadership.ended = injector.now
            injector.load_finished.set()
            for task in counting:
                task.cancel()
        return injector

    async def _count(self, member: str, injector: Injector) -> None:
        """Record the RPCs that a member starts, until canceled."""
        first_fault = min((fault.at for fault in self._scenario.faults), default=0.0)
        rpcs, logins = await self._testbed.started_rpcs(member)
        await asyncio.sleep(-injector.now)
        while True:
            await asyncio.sleep((first_fault - COUNT_AHEAD_SECONDS - injector.now) % COUNT_SECONDS)
            asked = injector.now
            new_rpcs, new_logins = await self._testbed.started_rpcs(member)
            # A member that was paused has done the work only now.
            at = asked if injector.now - asked < COUNT_SECONDS else injector.now
            self._served.append(Served(at, new_rpcs - rpcs, new_logins - logins))
            rpcs, logins = new_rpcs, new_logins
            await asyncio.sleep(COUNT_AHEAD_SECONDS)  # a timer may have fired early

    async def _outcome(
        self, worker: Worker, injector: Injector, writer: Recording | None
    ) -> Outcome:
        recording = await self._testbed.call(worker.recording)
        if worker.client.command:  # other projects' workers do not read their keys back
            async with self._testbed.admin() as etcd:
                keys = await etcd.range(worker.job.prefix, prefix=True, keys_only=True)
            recording = replace(recording, stored=stored_keys(worker.job.prefix, keys))
        if writer:  # only its requests can show that the run is invalid
            recording = replace(recording, latest_start=writer.latest_start, terms=writer.terms)
        injections, seconds = injector.injections, self._seconds
        # Without a fault, the whole load counts, except for the time to learn the zones' latencies.
        warm_up = min(BASELINE_SECONDS, seconds / 2) if self._scenario.cluster.zones else 0.0
        injected_at = injections[0].began if injections else warm_up
        # A sustained fault is repaired after the last request, which may end just before the load
        is_sustained = any(fault.is_sustained for fault in self._scenario.faults)
        repairs = [] if is_sustained else [each.ended for each in injections]
        if not (writer or starvation(recording)):
            _check_requests(recording.calls, injected_at, has_faults=bool(injections))
        return Outcome(
            fault=self._scenario.name,
            client=worker.client.name,
            repeat=self._repeat,
            injected_at=injected_at,
            recovered_at=min(seconds, max(repairs, default=seconds)),
            seconds=seconds,
            faulted=self._members[0],
            members=list(self._testbed.members),
            recording=recording.renamed(self._member_name),
            election_seconds=injector.election_seconds,
            watched_puts=writer.calls if writer else (),
            injections=injections,
            leader_changes=injector.leader_changes,
            served=self._served,
        )

    def _member_name(self, alias: str) -> str:
        """Translate a member ID or a URL that appears in a recording."""
        address = _ADDRESS.search(alias)
        return self._names.get(address[0] if address else alias, alias)

    def _base_job(self, prefix: str, client: ClientSpec) -> Job:
        members = [self._testbed.endpoint(name) for name in self._members]
        return Job(
            members,
            prefix,
            self._seconds,
            every_ms=0.0,
            members=members,
            value_size=self._scenario.workload.value_size,
            settings=client.settings,
            access=self._testbed.access,
            import_path=sys.path,
            clients=self._scenario.workload.clients,
        )

    def _job(self, client: ClientSpec, number: int, clients: int) -> Job:
        scenario, workload = self._scenario, self._scenario.workload
        job = self._base_job(f"{KEY_PREFIX}{number}/", client)
        if scenario.cluster.via is Via.DNS:
            job = replace(job, endpoints=[f"{DNS_NAME}:2379"], dns_name=DNS_NAME)
        elif self._testbed.load_balancer:
            job = replace(job, endpoints=[self._testbed.load_balancer])
        elif (client.pins or scenario.tests_streams) and not scenario.is_fleet:
            job = replace(job, pin=job.members[0])
        if scenario.has_requests:
            share = 0.5 if workload.compare_members else 1.0  # the reference client sends the rest
            job = replace(
                job,
                every_ms=workload.interval_ms(share * workload.write_ratio),
                get_every_ms=workload.interval_ms(share * (1 - workload.write_ratio)),
                reads_serializably=workload.serializable_reads,
                compares_members=workload.compare_members,
                phase=number / clients if workload.compare_members else 0.0,
            )
        if not scenario.has_streams or (client.command and not scenario.is_fleet):
            return job
        return replace(
            job,
            watch_prefix=job.prefix if scenario.has_requests else WRITER_PREFIX,
            require_leader=client.require_leader,
            lease_ttl=workload.lease_ttl,
        )

    def _writer_job(self) -> Job:
        """Return the job that writes, through healthy members, what watch-only clients watch."""
        job = self._base_job(WRITER_PREFIX, ROUND_ROBIN)
        endpoints = job.members[1:] or job.members
        return replace(job, endpoints=endpoints, every_ms=self._scenario.workload.interval_ms(1))
