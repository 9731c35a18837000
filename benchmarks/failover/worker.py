"""A worker: one client with open-loop puts and gets, a watch and a lease.

Every put writes its own key once, so the key's version shows afterward whether the put was lost
or duplicated. Every get reads the newest acknowledged key, which detects stale reads. ``job.py``
describes the protocol with the parent.
"""

import asyncio
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from dataclasses import replace
from functools import partial
from traceback import format_exception
from typing import Final

from ...base import environment
from ...client.aio.client import AsyncClient
from ...client.aio.lease import AsyncLease
from ...client.aio.watch import AsyncWatch
from ...client.config import Config
from ...client.errors import EtcdError
from ...client.results import Header
from ..loadgen.open_loop import OpenLoop
from .job import DONE, READY, Job
from .observe import EndpointStates, Sockets
from .recording import (
    GET,
    PUT,
    SERIALIZABLE_GET,
    LeaseRecord,
    Recording,
    Stored,
    WatchEvent,
    sender,
    stored_keys,
)
from .validity import MAX_LATE_SHARE, max_late_seconds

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
    """The requests and streams of a worker's clients, and what they have recorded so far."""

    def __init__(
        self, clients: Mapping[int, AsyncClient], job: Job, *, is_reference: bool = False
    ) -> None:
        self.loops = self._loops(job, is_reference)
        self.watched: list[WatchEvent] = []
        self.watch_error = ""
        self.leases: dict[int, LeaseRecord] = {}
        self.stale_reads = 0
        self.backward_reads: list[float] = []
        self.terms: dict[int, tuple[float, float]] = {}
        self.began = environment.monotonic()
        self._clients = clients
        self._job = job
        self._value = b"v" * job.value_size
        self._acknowledged = -1
        """The number of the newest acknowledged put."""
        self._revision = 0
        """The highest revision that a response has had."""

    def _loops(self, job: Job, is_reference: bool) -> list[OpenLoop]:
        """Return a loop for each kind of request, evenly spaced within the shortest interval."""
        serializable_ms = job.reads_serializably * DRIFT * (job.get_every_ms or job.every_ms)
        kinds = (
            (PUT, self._put, job.every_ms),
            (GET, self._get, job.get_every_ms),
            (SERIALIZABLE_GET, self._get_serializably, serializable_ms),
        )
        requests = [(kind, call, every_ms) for kind, call, every_ms in kinds if every_ms]
        shortest_ms = min(filter(None, (job.every_ms, job.get_every_ms)), default=0.0)
        offset = (job.phase + is_reference) / 2
        return [
            OpenLoop(
                call,
                every_seconds=every_ms / 1000,
                first_seconds=shortest_ms / 1000 * (index + offset) / len(requests),
                kind=kind,
                failures=EtcdError,
                selects=partial(self._is_own, kind),
            )
            for index, (kind, call, every_ms) in enumerate(requests)
        ]

    def _is_own(self, kind: str, number: int) -> bool:
        return sender(kind, number, self._job.clients) in self._job.own_clients

    def now(self) -> float:
        return environment.monotonic() - self.began

    def _key(self, number: int) -> str:
        """Return the key of a put. -1 stands for a key that is neither watched nor audited."""
        prefix, folder = self._job.prefix, self._folder(sender(PUT, number, self._job.clients))
        return f"{prefix}{folder}{number:08}" if number >= 0 else f"{prefix.rstrip('/')}-initial"

    def _folder(self, client: int) -> str:
        """Return the part of a key that lets a fleet's client watch only its own puts."""
        return f"{client}/" if self._job.clients > 1 else ""

    def _sender(self, kind: str, number: int) -> AsyncClient:
        return self._clients[sender(kind, number, self._job.clients)]

    async def _put(self, number: int) -> str:
        began = self.now()
        result = await self._sender(PUT, number).put(self._key(number), self._value)
        self._acknowledged = max(self._acknowledged, number)
        self._record_term(result.header, began)
        return self._served(result.header)

    async def _get(self, number: int) -> str:
        newest, began = self._acknowledged, self.now()
        result = await self._sender(GET, number).range(self._key(newest))
        self.stale_reads += newest >= 0 and not result.kvs
        self._record_term(result.header, began)
        return self._served(result.header)

    async def _get_serializably(self, number: int) -> str:
        seen, began = self._revision, self.now()
        etcd = self._sender(SERIALIZABLE_GET, number)
        result = await etcd.range(self._key(self._acknowledged), serializable=True)
        if result.header.revision < seen:
            self.backward_reads.append(began)
        return self._served(result.header)

    def _record_term(self, header: Header, began: float) -> None:
        first, last = self.terms.get(header.raft_term, (self.now(), began))
        self.terms[header.raft_term] = first, max(last, began)

    def _served(self, header: Header) -> str:
        """Record a response's revision, and return the member that sent it."""
        self._revision = max(self._revision, header.revision)
        return f"{header.member_id:x}"

    async def write_initial_key(self) -> None:
        """Give the gets a value to return if there are no puts."""
        if self._job.get_every_ms and not self._job.every_ms and 0 in self._clients:
            await self._clients[0].put(self._key(-1), self._value, timeout=OPEN_SECONDS)

    async def warm_up(self, group: asyncio.TaskGroup) -> list[asyncio.Task[None]]:
        """Connect to all endpoints and open the streams, on the pinned endpoint if there is one."""
        await self.write_initial_key()
        tasks = await self.open_streams(group) if self._job.pin else []
        if self._job.pin:
            self._clients[0].set_endpoints(self._job.endpoints)
        await asyncio.sleep(WARM_UP_SECONDS)
        return tasks or await self.open_streams(group)

    async def open_streams(
        self, group: asyncio.TaskGroup, client: int = 0
    ) -> list[asyncio.Task[None]]:
        """Open the watch and the lease, and return the tasks that record them until cancelled."""
        job, etcd, tasks = self._job, self._clients[client], []
        if job.watch_prefix:
            watch = etcd.watch(
                job.watch_prefix + self._folder(client),
                prefix=True,
                require_leader=job.require_leader,
                timeout=OPEN_SECONDS,
            )
            await watch.open()
            tasks.append(group.create_task(self._record_events(watch)))
        if job.lease_ttl:
            grant = await etcd.leases.grant(job.lease_ttl, timeout=OPEN_SECONDS)
            lease = await etcd.leases.keep_alive(grant.id).open()
            self.leases[client] = LeaseRecord(lease.ttl)
            tasks.append(group.create_task(self._record_loss(client, lease)))
        return tasks

    async def _record_events(self, watch: AsyncWatch) -> None:
        try:
            async for event in watch:
                number = int(event.key.rpartition(b"/")[2])
                self.watched.append(WatchEvent(self.now(), number, event.revision))
        except EtcdError as error:
            self.watch_error = str(error).splitlines()[0]

    async def _record_loss(self, client: int, lease: AsyncLease) -> None:
        await lease.lost.wait()
        self.leases[client] = LeaseRecord(lease.ttl, self.now(), str(lease.lost.reason))

    async def catch_up(self, stored: dict[int, Stored]) -> None:
        """Wait until the watch has delivered every key in the store."""
        deadline = environment.monotonic() + CATCH_UP_SECONDS
        while environment.monotonic() < deadline and not self.watch_error:
            if {event.number for event in self.watched} >= stored.keys():
                return
            await asyncio.sleep(0.05)

    def recording(self) -> Recording:
        """Return what the requests and the watches have recorded."""
        return Recording(
            calls=[call for loop in self.loops for call in loop.calls],
            began=self.began,
            watched=self.watched if self._job.watch_prefix else None,
            watch_error=self.watch_error,
            stale_reads=self.stale_reads,
            backward_reads=self.backward_reads,
            latest_start=max((loop.late_seconds for loop in self.loops), default=0.0),
            late_starts=sum(loop.late_starts for loop in self.loops),
            terms=self.terms,
        )


class Control:
    """The worker's side of the protocol in ``job.py``."""

    def __init__(self, send: Callable[[str], None]) -> None:
        self.send = send
        self.begins_at = asyncio.Future[float]()
        self.stopped = asyncio.Event()
        self.may_audit = asyncio.Event()


@asynccontextmanager
async def connected(job: Job) -> AsyncIterator[AsyncClient]:
    """Yield a connected client. To make it pin an endpoint, it gets only that one for now."""
    config = Config(**job.settings, **job.access)
    async with AsyncClient(job.pin or job.endpoints, config=config) as etcd:
        try:
            await etcd.get(job.prefix, serializable=True, timeout=CONNECT_SECONDS)
            yield etcd
        except EtcdError:
            if _balancer_error(etcd) is None:
                raise
        if error := _balancer_error(etcd):
            raise error


def _balancer_error(etcd: AsyncClient) -> Exception | None:
    """Return an exception that the balancer raised for an event, which the client only logs."""
    return etcd._core.caller.channel.balancer_error


def _reference_job(job: Job) -> Job:
    """Return the job of a client that sends the same requests to each member in turn."""
    prefix, settings = f"{job.prefix.rstrip('/')}-reference/", {"balancer": "round_robin"}
    return replace(job, endpoints=job.members, prefix=prefix, pin="", settings=settings)


async def read_back(job: Job, prefix: str) -> dict[int, Stored]:
    """Read the keys under a prefix with a new client, independently of the one under test."""
    async with AsyncClient(job.members, config=Config(timeout=AUDIT_SECONDS, **job.access)) as etcd:
        return stored_keys(prefix, await etcd.range(prefix, prefix=True, keys_only=True))


async def sample(sockets: Sockets, states: EndpointStates) -> None:
    while True:
        sockets.sample()
        states.sample()
        await asyncio.sleep(SAMPLE_SECONDS)


async def work(job: Job, control: Control) -> Recording:
    """Execute a job, and return everything but the client's log events."""
    async with AsyncExitStack() as stack:
        etcd = await stack.enter_async_context(connected(job))
        load, reference_loops = Load({0: etcd}, job), []
        if job.compares_members:
            direct = await stack.enter_async_context(connected(_reference_job(job)))
            reference_loops = Load({0: direct}, _reference_job(job), is_reference=True).loops
        group = await stack.enter_async_context(asyncio.TaskGroup())
        for task in await load.warm_up(group):
            stack.callback(task.cancel)
        control.send(READY)
        load.began = await asyncio.shield(control.begins_at)
        sockets = Sockets(etcd, [*job.endpoints, *job.members], load.now)
        states = EndpointStates(etcd, load.now)
        sampling = group.create_task(sample(sockets, states))
        await send_requests([*load.loops, *reference_loops], load.began, job, control.stopped)
        control.send(DONE)
        await control.may_audit.wait()
        sampling.cancel()
        stored = await read_back(job, job.watch_prefix or job.prefix)
        if job.watch_prefix:
            await load.catch_up(stored)
    return replace(
        load.recording(),
        stored=stored,
        lease=load.leases.get(0, LeaseRecord()),
        sockets=sockets.samples,
        endpoint_states=states.changes,
        reference_calls=[call for loop in reference_loops for call in loop.calls],
    )


async def send_requests(
    loops: Sequence[OpenLoop], began: float, job: Job, stopped: asyncio.Event
) -> None:
    """Return when the load has ended and the last request has finished."""
    async with asyncio.TaskGroup() as running:
        for loop in loops:
            running.create_task(loop.run(began, job.seconds, stopped))
        while not stopped.is_set() and (left := began + job.seconds - environment.monotonic()) > 0:
            if _is_starved(loops, job):
                stopped.set()  # the run is invalid, and more load would only delay its audit
            with suppress(TimeoutError):
                await asyncio.wait_for(stopped.wait(), min(left, SAMPLE_SECONDS))


def _is_starved(loops: Sequence[OpenLoop], job: Job) -> bool:
    """Return whether the run is invalid, even if all remaining requests start on time."""
    if any(loop.late_seconds > max_late_seconds(job.clients) for loop in loops):
        return True
    planned = sum(1000 * job.seconds / ms for ms in (job.every_ms, job.get_every_ms) if ms)
    return job.clients > 1 and sum(loop.late_starts for loop in loops) > MAX_LATE_SHARE * planned


def first_error(error: BaseException) -> BaseException:
    """Unwrap the exception groups of nested task groups."""
    while isinstance(error, BaseExceptionGroup):
        error = error.exceptions[0]
    return error


def describe_failure(error: Exception) -> tuple[str, str]:
    """Return a one-line summary of a worker's error, and its traceback if it is a bug."""
    cause = first_error(error)
    summary = f"{type(cause).__name__}: {' '.join(str(cause).split())}"
    return summary, "" if isinstance(cause, EtcdError) else "".join(format_exception(cause))
