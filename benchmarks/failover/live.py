"""The testbed for real time. Members and workers are processes."""

import asyncio
import os
import re
import shutil
import ssl
import sys
import tempfile
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import ExitStack, closing
from functools import partial
from http.client import HTTPException
from pathlib import Path
from typing import Final, cast
from urllib.request import HTTPSHandler, ProxyHandler, build_opener

from ...server_stub.faults import Kind
from ...server_stub.local import AnyMember, FaultProxy, LocalCluster, LocalMember
from ...server_stub.local.load_balancer import LoadBalancer
from ...server_stub.local.loop_thread import LoopThread
from ...server_stub.local.member_faults import LocalFaults
from . import slow_disk_server
from .clients import ClientSpec
from .fleet_processes import FleetProcesses
from .job import Job
from .measurement import Measurement
from .results import Results
from .scenario import Scenario, Via
from .testbed import HEALTHY_SECONDS, PASSWORD, POLL_SECONDS, ROOT, Slow, Testbed, Worker
from .validity import without_invalid
from .worker_process import WorkerProcess

METRICS_SECONDS: Final = 2.0
MEMBER_NICENESS: Final = 15
"""For the members that serve a fleet. Real clients do not wait for etcd's threads to get a CPU."""
_MAX_THREADS: Final = 64
_IS_LEADER: Final = re.compile(rb"^etcd_server_is_leader 1", re.MULTILINE)
_STARTED: Final = re.compile(
    rb'^grpc_server_started_total\{[^}]*grpc_method="(\w+)"[^}]*\} (\S+)', re.MULTILINE
)


def run_live(
    scenario: Scenario, clients: Sequence[ClientSpec], *, binary: Path | None, repeat: int
) -> Results:
    """Run a scenario on a new cluster, and stop every process before returning."""
    with ExitStack() as stack, closing(LoopThread("failover")) as loop:
        run = Measurement(LiveTestbed(scenario, binary, stack), repeat)
        measuring = loop.spawn(run.measure(clients))
        while not measuring.done():
            wait([measuring], 0.2)  # on Windows, Ctrl-C does not interrupt a wait
        return without_invalid(measuring.result(), scenario, run.leadership)


class LiveTestbed(Testbed):
    """A local cluster with the proxies that a scenario needs. Closing ``stack`` stops them."""

    def __init__(self, scenario: Scenario, binary: Path | None, stack: ExitStack) -> None:
        self._stack = stack
        # The threads are joined last, because they wait for the processes.
        self._threads = stack.enter_context(ThreadPoolExecutor(_MAX_THREADS))
        directory = tempfile.TemporaryDirectory(prefix="failover-", ignore_cleanup_errors=True)
        self._directory = Path(stack.enter_context(directory))
        self._cluster = cluster = self._start_cluster(scenario, binary)
        self._members = {member.name: member for member in cluster}
        self._started = defaultdict[str, dict[int, tuple[int, int]]](dict)
        """The RPCs and logins of each member, by process ID."""
        ids = {member.name: member.status(HEALTHY_SECONDS).member_id for member in cluster}
        # The certificate does not list the DNS name.
        tls = (
            {**cluster.client_settings, "server_name": "localhost"} if scenario.cluster.tls else {}
        )
        self._proxies = {
            member.name: stack.enter_context(FaultProxy(member.endpoint))
            for member in cluster
            if scenario.cluster.zones or scenario.has(Kind.BLACK_HOLE)
        }
        super().__init__(scenario, LocalFaults(cluster, self._proxies, self._slow_disk), ids, tls)
        if scenario.cluster.via is Via.LOAD_BALANCER:
            self._balancer = stack.enter_context(closing(LoadBalancer()))
            self.load_balancer = self._balancer.endpoint
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        if ca := cluster.client_settings.get("ca"):
            context.load_verify_locations(ca)
        # The empty ProxyHandler ignores http_proxy.
        self._http = build_opener(ProxyHandler({}), HTTPSHandler(context=context))
        # A member's first metrics request imports modules. On a slow machine that can cause an
        # election, which must be over before members are chosen by their roles.
        wait([self._threads.submit(self._is_leader, name, HEALTHY_SECONDS) for name in ids])

    def _start_cluster(self, scenario: Scenario, binary: Path | None) -> LocalCluster:
        cluster = LocalCluster(
            size=scenario.cluster.members,
            tls=scenario.cluster.tls,
            processes=True,
            binary=binary,
            partitions=bool(scenario.cluster.zones) or scenario.has(Kind.PARTITION, Kind.DELAY),
            environment={"PYTHONSAFEPATH": "1"},  # no imports from the working directory
        )
        self._stack.callback(cluster.close)
        for member in cluster:
            assert isinstance(member, LocalMember)
            if scenario.has(Kind.SLOW_DISK):
                self._slow_disk(member, 0.0)
                path = str(self._directory / member.name)
                member.command = [sys.executable, "-m", slow_disk_server.__name__, path]
            if scenario.is_fleet and os.name == "posix" and (nice := shutil.which("nice")):
                member.command = [nice, "-n", str(MEMBER_NICENESS), *member.command]
        cluster.start().log_in(ROOT, PASSWORD)
        if scenario.cluster.learner:
            cluster.add_learner()
        return cluster

    def endpoint(self, member: str) -> str:
        return (self._proxies.get(member) or self.members[member]).endpoint

    async def call[T](self, function: Callable[[], Slow[T]]) -> T:
        return cast("T", await asyncio.wrap_future(self._threads.submit(function)))

    def start_worker(self, client: ClientSpec, job: Job) -> Worker:
        if job.clients > 1 and not client.command:
            return FleetProcesses(client, job, self._start_process)
        return self._start_process(client, job)

    def _start_process(self, client: ClientSpec, job: Job) -> WorkerProcess:
        directory = Path(tempfile.mkdtemp(dir=self._directory))
        return self._stack.enter_context(closing(WorkerProcess(client, job, directory)))

    def set_backends(self, members: Sequence[str]) -> None:
        self._balancer.backends = [self.endpoint(name) for name in members]

    async def leader(self, among: Collection[str]) -> str | None:
        for name in among:
            if self.is_ready(name) and await self.call(partial(self._is_leader, name)):
                return name
        return None

    def _is_leader(self, member: str, timeout_seconds: float = METRICS_SECONDS) -> bool:
        """Read a member's role from its metrics. A status request could need a quorum to log in."""
        return _IS_LEADER.search(self._metrics(member, timeout_seconds)) is not None

    def _metrics(self, member: str, timeout_seconds: float) -> bytes:
        """Return a member's metrics, or nothing if it does not respond."""
        url = f"{self._members[member].client_url}/metrics"
        try:
            with self._http.open(url, timeout=timeout_seconds) as response:
                return bytes(response.read())
        except OSError, HTTPException:
            return b""

    async def started_rpcs(self, member: str) -> tuple[int, int]:
        process, by_process = self._members[member], self._started[member]
        assert isinstance(process, LocalMember)
        pid = process.pid
        # A short timeout would add connections for a member that is already overloaded.
        page = await self.call(partial(self._metrics, member, HEALTHY_SECONDS))
        counts = {method: int(float(count)) for method, count in _STARTED.findall(page)}
        if counts and pid == process.pid:
            by_process[pid] = sum(counts.values()), counts.get(b"Authenticate", 0)
        return sum(n for n, _ in by_process.values()), sum(n for _, n in by_process.values())

    def is_ready(self, member: str) -> bool:
        return self._members[member].is_alive and self._members[member].is_ready_in(0)

    async def wait_until_healthy(self, seconds: float = HEALTHY_SECONDS) -> str:
        deadline = time.monotonic() + seconds
        while time.monotonic() < deadline:
            for member in self._cluster:
                if not member.is_alive:
                    raise member.startup_error("exited")
            if all(map(self.is_ready, self.members)):
                statuses = await self.call(self._cluster.statuses)
                votes = [status.leader_id for status in statuses.values()]
                for name, member_id in self.ids.items():
                    if votes.count(member_id) == len(self.members):
                        return name
            await asyncio.sleep(2 * POLL_SECONDS)
        raise TimeoutError(f"the cluster was not healthy after {seconds:g} s")

    def delay_clients(self, member: str, seconds: float) -> None:
        self._proxies[member].delay(seconds)

    def _slow_disk(self, member: AnyMember, seconds: float) -> None:
        (self._directory / member.name).write_text(str(seconds))
