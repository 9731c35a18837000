"""The load of a failover run: one client per balancer, its requests and its log events."""

import asyncio
import logging
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from itertools import chain
from typing import Any, Final

from ....benchmarks.loadgen.open_loop import OpenLoop
from ....benchmarks.loadgen.stats import Call
from ....client.aio.client import AsyncClient
from ....client.config import Config
from ....client.errors import EtcdError
from ....client.results import PutResult, RangeResult
from ....client.runtime import events
from .incidents import Incident, add, from_event

READ, WRITE = "read", "write"
VALUE: Final = b"v" * 64
LEASE_MARGIN_SECONDS: Final = 120
"""The time after a run at which its keys expire, in case the cleanup fails."""

_balancer: ContextVar[str] = ContextVar("balancer")
"""The balancer of the running client, which its tasks and callbacks inherit."""


def create_labeled_task(
    loop: asyncio.AbstractEventLoop,
    coroutine: Any,  # a task factory's type also allows generators, but Task's does not
    **options: Any,
) -> asyncio.Task[Any]:
    """Create a task that inherits ``_balancer``, even if the client gives it an empty context."""
    if (context := options.get("context")) is not None:
        context.run(_balancer.set, _balancer.get(""))
    return asyncio.Task(coroutine, loop=loop, **options)


@dataclass(frozen=True, slots=True)
class Plan:
    """The parameters of a run."""

    balancers: Sequence[str]
    seconds: float
    rate: float
    """Reads per second for each balancer. Writes, if enabled, use the same rate."""
    key: str
    """The key to read, which is also the prefix of the written keys."""
    writes: bool


@dataclass
class Results:
    """The measurements of a run, updated while it is in progress."""

    calls: dict[tuple[str, str], list[Call]] = field(default_factory=dict)
    """The finished requests, by balancer and by ``READ`` or ``WRITE``."""
    incidents: list[Incident] = field(default_factory=list)
    seconds: float = 0.0
    late_seconds: float = 0.0
    """The longest delay in starting a request. It is high if this machine was overloaded."""
    late_starts: dict[str, int] = field(default_factory=dict)
    """The requests that counted as slow before they had even started, by balancer."""


class Load:
    """One run, with a client for each balancer."""

    def __init__(self, configs: Mapping[str, Config], plan: Plan) -> None:
        self.results = Results()
        self.stopped = asyncio.Event()
        self._configs = configs
        """The settings of each client, by balancer."""
        self._plan = plan
        self._started_at = 0.0

    async def run(self) -> Results:
        """Connect, and send requests until the time is up or ``stopped`` is set."""
        asyncio.get_running_loop().set_task_factory(create_labeled_task)
        async with AsyncExitStack() as closing:
            closing.enter_context(self._recording_incidents())
            clients = {}
            for name in self._plan.balancers:
                etcd = await asyncio.create_task(self._connect(name))  # in a separate context
                closing.push_async_callback(etcd.close)
                clients[name] = etcd
            lease = 0
            if self._plan.writes:
                first = next(iter(clients.values()))
                lease = (
                    await first.leases.grant(round(self._plan.seconds) + LEASE_MARGIN_SECONDS)
                ).id
                closing.push_async_callback(self._clean_up, first, lease)
            loops = {name: [*self._loops(name, etcd, lease)] for name, etcd in clients.items()}
            self._started_at = time.monotonic()
            await self._until_stopped(asyncio.create_task(self._send_requests(loops)))
            self.results.seconds = self.now
            self.results.late_seconds = max(each.late_seconds for each in chain(*loops.values()))
            for name, own in loops.items():
                self.results.late_starts[name] = sum(each.late_starts for each in own)
        return self.results

    async def _until_stopped(self, calls: asyncio.Task[None]) -> None:
        """Wait for all responses, or cancel the requests once ``stopped`` is set."""
        stopping = asyncio.ensure_future(self.stopped.wait())
        try:
            await asyncio.wait({calls, stopping}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            stopping.cancel()
            calls.cancel()
        with suppress(asyncio.CancelledError):
            await calls

    async def _clean_up(self, etcd: AsyncClient, lease: int) -> None:
        """Revoke the lease to delete the written keys. If that fails, the lease expires."""
        with suppress(EtcdError):
            await etcd.leases.revoke(lease)

    @property
    def now(self) -> float:
        """The seconds since the load started, or 0 while the clients are connecting."""
        return time.monotonic() - self._started_at if self._started_at else 0.0

    async def _connect(self, balancer: str) -> AsyncClient:
        """Create a client and check it with a read, whose error propagates."""
        _balancer.set(balancer)
        etcd = AsyncClient(config=self._configs[balancer])
        try:
            await etcd.get(self._plan.key)
        except BaseException:
            await etcd.close(timeout=0)
            raise
        return etcd

    def _loops(self, balancer: str, etcd: AsyncClient, lease: int) -> Iterator[OpenLoop]:
        """Yield the read loop, and the write loop if writes are enabled."""

        async def read(_number: int) -> str:
            return _member_of(await etcd.range(self._plan.key))

        async def write(number: int) -> str:
            key = f"{self._plan.key}{balancer}/{number}"
            return _member_of(await etcd.put(key, VALUE, lease=lease))

        calls = {READ: read, WRITE: write} if self._plan.writes else {READ: read}
        for kind, call in calls.items():
            loop = OpenLoop(call, every_seconds=1 / self._plan.rate, kind=kind, failures=EtcdError)
            self.results.calls[balancer, kind] = loop.calls
            yield loop

    async def _send_requests(self, loops: Mapping[str, Sequence[OpenLoop]]) -> None:
        """Send the requests of all balancers, and wait for the responses."""
        async with asyncio.TaskGroup() as running:
            for balancer, client_loops in loops.items():
                _balancer.set(balancer)
                for loop in client_loops:
                    running.create_task(
                        loop.run(self._started_at, self._plan.seconds, self.stopped)
                    )

    @contextmanager
    def _recording_incidents(self) -> Iterator[None]:
        """Record the clients' log events as incidents while the block runs."""
        handler = _IncidentHandler(self)
        log = logging.getLogger(events.NAME)
        level, propagate = log.level, log.propagate
        log.setLevel(logging.INFO)
        log.addHandler(handler)
        log.propagate = False
        events.report_repetitions()
        try:
            yield
        finally:
            log.removeHandler(handler)
            log.setLevel(level)
            log.propagate = propagate


class _IncidentHandler(logging.Handler):
    def __init__(self, load: Load) -> None:
        super().__init__()
        self._load = load

    def emit(self, record: logging.LogRecord) -> None:
        name = str(getattr(record, "event", ""))
        if not self._load.now:  # ignore the initial connections
            return
        found = from_event(self._load.now, _balancer.get(""), name, vars(record))
        if found is not None:
            add(self._load.results.incidents, found)


def _member_of(response: RangeResult | PutResult) -> str:
    return f"{response.header.member_id:x}"
