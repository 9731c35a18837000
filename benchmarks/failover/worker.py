"""A worker process: one client with open-loop puts and gets, a watch and a lease.

Every put writes its own key once, so the key's version shows afterward whether the put was lost
or duplicated. Every get reads the newest acknowledged key, which detects stale reads. ``job.py``
describes the protocol with the parent.
"""

from __future__ import annotations

import asyncio
import os
import sys
import threading
import traceback
from dataclasses import replace
from pathlib import Path
from typing import Final

from ... import environment
from ...client.aio.client import AsyncClient
from ...client.aio.lease import AsyncLease
from ...client.aio.watch import AsyncWatch
from ...client.config import Config
from ...client.errors import EtcdError
from ...client.results import Header
from ...loadgen.open_loop import OpenLoop
from .job import AUDIT, BEGIN, DONE, READY, STOP, VALUE, Job
from .observe import EndpointStates, Sockets, collect_events
from .recording import (
    GET,
    PUT,
    SERIALIZABLE_GET,
    LeaseRecord,
    Recording,
    Stored,
    WatchEvent,
    stored_keys,
)

WARM_UP_SECONDS: Final = 1.0
"""Between the first request and the load, so that every connection is up."""
DRIFT: Final = 0.91
"""The interval of serializable gets relative to the other requests. With equal intervals, a
rotation over three members would send each kind of request to one member."""
CONNECT_SECONDS: Final = 10.0
OPEN_SECONDS: Final = 10.0
"""The timeout for creating the watch and the lease."""
SAMPLE_SECONDS: Final = 0.1
AUDIT_SECONDS: Final = 20.0
CATCH_UP_SECONDS: Final = 15.0
"""The time limit for the watch to deliver its backlog once the cluster is healthy again."""


class Load:
    """The requests and streams of one client, and what they have recorded so far."""

    def __init__(self, etcd: AsyncClient, job: Job, *, is_reference: bool = False) -> None:
        self.loops = self._loops(job, is_reference) if job.every_ms else []
        self.watched: list[WatchEvent] = []
        self.watch_error = ""
        self.lease = LeaseRecord()
        self.stale_reads = 0
        self.backward_reads: list[float] = []
        self.began = environment.monotonic()
        self._etcd = etcd
        self._job = job
        self._acknowledged = -1
        """The number of the newest acknowledged put."""
        self._revision = 0
        """The highest revision that a response has had."""

    def _loops(self, job: Job, is_reference: bool) -> list[OpenLoop]:
        """Return a loop for each kind of request, evenly spaced within the interval."""
        requests = {PUT: self._put}
        if job.reads:
            requests[GET] = self._get
        if job.reads_serializably:
            requests[SERIALIZABLE_GET] = self._get_serializably
        every_seconds, offset = job.every_ms / 1000, (job.phase + is_reference) / 2
        return [
            OpenLoop(
                call,
                every_seconds=every_seconds * (DRIFT if kind == SERIALIZABLE_GET else 1),
                first_seconds=every_seconds * (index + offset) / len(requests),
                kind=kind,
                failures=EtcdError,
            )
            for index, (kind, call) in enumerate(requests.items())
        ]

    def now(self) -> float:
        return environment.monotonic() - self.began

    def _key(self, number: int) -> str:
        return f"{self._job.prefix}{number:08}"

    async def _put(self, number: int) -> str:
        result = await self._etcd.put(self._key(number), VALUE)
        self._acknowledged = max(self._acknowledged, number)
        return self._served(result.header)

    async def _get(self, number: int) -> str:
        newest = self._acknowledged
        result = await self._etcd.range(self._key(max(newest, 0)))
        self.stale_reads += newest >= 0 and not result.kvs
        return self._served(result.header)

    async def _get_serializably(self, number: int) -> str:
        seen, began = self._revision, self.now()
        result = await self._etcd.range(self._key(max(self._acknowledged, 0)), serializable=True)
        if result.header.revision < seen:
            self.backward_reads.append(began)
        return self._served(result.header)

    def _served(self, header: Header) -> str:
        """Record a response's revision, and return the member that sent it."""
        self._revision = max(self._revision, header.revision)
        return f"{header.member_id:x}"

    async def warm_up(self) -> list[asyncio.Task[None]]:
        """Connect to all endpoints and open the streams, on the pinned endpoint if there is one."""
        tasks = await self.open_streams() if self._job.pin else []
        if self._job.pin:
            self._etcd.set_endpoints(self._job.endpoints)
        await asyncio.sleep(WARM_UP_SECONDS)
        return tasks or await self.open_streams()

    async def open_streams(self) -> list[asyncio.Task[None]]:
        """Open the watch and the lease, and return the tasks that record them until cancelled."""
        job, tasks = self._job, []
        if job.watch_prefix:
            watch = self._etcd.watch(
                job.watch_prefix,
                prefix=True,
                require_leader=job.require_leader,
                timeout=OPEN_SECONDS,
            )
            await watch.open()
            tasks.append(asyncio.create_task(self._record_events(watch)))
        if job.lease_ttl:
            grant = await self._etcd.leases.grant(job.lease_ttl, timeout=OPEN_SECONDS)
            lease = await self._etcd.leases.keep_alive(grant.id).open()
            self.lease = LeaseRecord(lease.ttl)
            tasks.append(asyncio.create_task(self._record_loss(lease)))
        return tasks

    async def _record_events(self, watch: AsyncWatch) -> None:
        try:
            async for event in watch:
                number = int(event.key.removeprefix(self._job.watch_prefix.encode()))
                self.watched.append(WatchEvent(self.now(), number, event.revision))
        except EtcdError as error:
            self.watch_error = str(error).splitlines()[0]

    async def _record_loss(self, lease: AsyncLease) -> None:
        await lease.lost.wait()
        self.lease = LeaseRecord(lease.ttl, self.now(), str(lease.lost.reason))

    async def catch_up(self, stored: dict[int, Stored]) -> None:
        """Wait until the watch has delivered every key in the store."""
        deadline = environment.monotonic() + CATCH_UP_SECONDS
        while environment.monotonic() < deadline and not self.watch_error:
            if {event.number for event in self.watched} >= stored.keys():
                return
            await asyncio.sleep(0.05)


class Parent:
    """The parent process, at the other end of stdin and stdout."""

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self.begins_at: asyncio.Future[float] = self._loop.create_future()
        self.stopped = asyncio.Event()
        self.may_audit = asyncio.Event()
        # A custom policy that prints must not corrupt the protocol.
        self._stdout, sys.stdout = sys.stdout, sys.stderr
        # On Windows, a pending read of standard input blocks the loading of extension modules.
        commands = os.dup(sys.stdin.fileno())
        with open(os.devnull, "rb") as empty:
            os.dup2(empty.fileno(), sys.stdin.fileno())
        threading.Thread(target=self._listen, args=[commands], daemon=True).start()

    def send(self, word: str) -> None:
        print(word, file=self._stdout, flush=True)

    def _listen(self, descriptor: int) -> None:
        with open(descriptor, "rb", buffering=0) as commands:
            for line in commands:
                word, _, when = line.decode().strip().partition(" ")
                self._loop.call_soon_threadsafe(self._receive, word, when)
        os._exit(1)  # the parent was killed

    def _receive(self, word: str, when: str) -> None:
        if word == BEGIN:
            self.begins_at.set_result(float(when))
        elif word == STOP:
            self.stopped.set()
        elif word == AUDIT:
            self.may_audit.set()


async def connect(job: Job) -> AsyncClient:
    """Return a connected client. To make it pin an endpoint, it gets only that one for now."""
    etcd = AsyncClient(job.pin or job.endpoints, config=Config(**job.settings))
    await etcd.get(job.prefix, serializable=True, timeout=CONNECT_SECONDS)
    return etcd


async def connect_reference(job: Job) -> tuple[AsyncClient, Load]:
    """Return a client that sends the same requests to each member in turn, and its load."""
    prefix = f"{job.prefix.rstrip('/')}-reference/"
    job = replace(job, prefix=prefix, pin="", settings={"balancer": "round_robin"})
    etcd = await connect(job)
    return etcd, Load(etcd, job, is_reference=True)


async def read_back(job: Job, prefix: str) -> dict[int, Stored]:
    """Read the keys under a prefix with a new client, independently of the one under test."""
    async with AsyncClient(job.endpoints, config=Config(timeout=AUDIT_SECONDS)) as etcd:
        return stored_keys(prefix, await etcd.range(prefix, prefix=True, keys_only=True))


async def sample(sockets: Sockets, states: EndpointStates) -> None:
    while True:
        sockets.sample()
        states.sample()
        await asyncio.sleep(SAMPLE_SECONDS)


async def work(job: Job) -> None:
    parent = Parent()
    events = collect_events()
    etcd = await connect(job)
    load = Load(etcd, job)
    direct, reference = await connect_reference(job) if job.compares_members else (None, None)
    reference_loops = reference.loops if reference else []
    tasks = await load.warm_up()
    parent.send(READY)
    load.began = await parent.begins_at
    sockets, states = Sockets(etcd, job.endpoints, load.now), EndpointStates(etcd, load.now)
    sampling = asyncio.create_task(sample(sockets, states))
    await asyncio.sleep(load.began - environment.monotonic())
    if load.loops:
        await asyncio.gather(
            *(
                each.run(load.began, job.seconds, parent.stopped)
                for each in [*load.loops, *reference_loops]
            )
        )
    else:
        await asyncio.sleep(job.seconds)
    parent.send(DONE)
    await parent.may_audit.wait()
    sampling.cancel()
    stored = await read_back(job, job.watch_prefix or job.prefix)
    if job.watch_prefix:
        await load.catch_up(stored)
    for task in tasks:
        task.cancel()
    Recording(
        calls=[call for loop in load.loops for call in loop.calls],
        began=load.began,
        stored=stored,
        watched=load.watched if job.watch_prefix else None,
        watch_error=load.watch_error,
        lease=load.lease,
        sockets=sockets.samples,
        client_events=[replace(each, at=each.at - load.began) for each in events],
        endpoint_states=states.changes,
        stale_reads=load.stale_reads,
        backward_reads=load.backward_reads,
        reference_calls=[call for loop in reference_loops for call in loop.calls],
        latest_start=max((loop.late_seconds for loop in load.loops), default=0.0),
    ).save(Path(job.recording))
    for client in filter(None, (etcd, direct)):
        await client.close()


def main() -> None:
    job = Job.load(Path(sys.argv[1]))
    sys.path += [entry for entry in job.import_path if entry not in sys.path]
    try:
        asyncio.run(work(job))
    except Exception as errors:
        # The parent reports the last line of stderr, so end with the cause itself.
        error: BaseException = errors
        while isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        traceback.print_exception(error)
        print(
            f"{type(error).__name__}: {' '.join(str(error).split())}", file=sys.stderr, flush=True
        )
        os._exit(1)


if __name__ == "__main__":
    main()
