"""A run: a client for each balancer, the calls that they make, and what they log meanwhile."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field
from itertools import chain
from typing import Any, Final

from ....client.aio.client import AsyncClient
from ....client.config import Config
from ....client.errors import EtcdError
from ....client.results import PutResult, RangeResult
from ....client.runtime import events
from ....loadgen.open_loop import OpenLoop
from ....loadgen.stats import Call
from .incidents import Incident, add, incident

READ, WRITE = "read", "write"
VALUE: Final = b"v" * 64
LEFT_SECONDS: Final = 120
"""After a run its keys are deleted, or else expire in this time."""

_balancer: ContextVar[str] = ContextVar("balancer")
"""Whose client is at work: all tasks and callbacks of a client inherit it."""


def told_whose(
    loop: asyncio.AbstractEventLoop,
    work: Any,  # a coroutine; the type of a task factory allows generators too, that of a task not
    **options: Any,
) -> asyncio.Task[Any]:
    """Make a task that knows its balancer, also in the empty context of a client's own tasks."""
    if (context := options.get("context")) is not None:
        context.run(_balancer.set, _balancer.get(""))
    return asyncio.Task(work, loop=loop, **options)


@dataclass(frozen=True, slots=True)
class Plan:
    """What to do, for how long."""

    balancers: Sequence[str]
    seconds: float
    rate: float
    """Reads in a second, for each balancer; and as many writes."""
    key: str
    """What is read; writes have keys that begin with it."""
    writes: bool


@dataclass
class Results:
    """What has happened so far."""

    calls: dict[tuple[str, str], list[Call]] = field(default_factory=dict)
    """By balancer and kind of call."""
    incidents: list[Incident] = field(default_factory=list)
    seconds: float = 0.0
    late_seconds: float = 0.0
    """How late a call started, at most: then this machine was too busy."""


class Load:
    """One run, with a client for each balancer."""

    def __init__(self, configs: Mapping[str, Config], plan: Plan) -> None:
        self.results = Results()
        self.stopped = asyncio.Event()
        self._configs = configs
        """The settings of each client, by balancer."""
        self._plan = plan
        self._began = 0.0

    async def run(self) -> Results:
        """Connect, call until the time is over or ``stopped`` is set, and return the results."""
        asyncio.get_running_loop().set_task_factory(told_whose)
        async with AsyncExitStack() as closing:
            closing.enter_context(self._incidents_noted())
            clients = {}
            for name in self._plan.balancers:
                etcd = await asyncio.create_task(self._connected(name))  # in a context of its own
                closing.push_async_callback(etcd.close)
                clients[name] = etcd
            lease = 0
            if self._plan.writes:
                first = next(iter(clients.values()))
                lease = (await first.leases.grant(round(self._plan.seconds) + LEFT_SECONDS)).id
                closing.push_async_callback(self._clean_up, first, lease)
            loops = {name: [*self._loops(name, etcd, lease)] for name, etcd in clients.items()}
            self._began = time.monotonic()
            await self._until_stopped(asyncio.create_task(self._call(loops)))
            self.results.seconds = self.now
            self.results.late_seconds = max(each.late_seconds for each in chain(*loops.values()))
        return self.results

    async def _until_stopped(self, calls: asyncio.Task[None]) -> None:
        """Wait for the answers to all calls, or until ``stopped`` is set."""
        stopping = asyncio.ensure_future(self.stopped.wait())
        try:
            await asyncio.wait({calls, stopping}, return_when=asyncio.FIRST_COMPLETED)
        finally:
            stopping.cancel()
            calls.cancel()
        with suppress(asyncio.CancelledError):
            await calls

    async def _clean_up(self, etcd: AsyncClient, lease: int) -> None:
        """Revoke the lease, and so delete what was written; else both end by themselves."""
        with suppress(EtcdError):
            await etcd.leases.revoke(lease)

    @property
    def now(self) -> float:
        """Seconds since the load began."""
        return time.monotonic() - self._began if self._began else 0.0

    async def _connected(self, balancer: str) -> AsyncClient:
        """Return a client that is connected. Raises what its first read raises."""
        _balancer.set(balancer)
        etcd = AsyncClient(config=self._configs[balancer])
        try:
            await etcd.get(self._plan.key)
        except BaseException:
            await etcd.close(timeout=0)
            raise
        return etcd

    def _loops(self, balancer: str, etcd: AsyncClient, lease: int) -> Iterator[OpenLoop]:
        """Yield a loop for each kind of call."""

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

    async def _call(self, loops: Mapping[str, Sequence[OpenLoop]]) -> None:
        """Make the calls of all balancers, and wait for their answers."""
        async with asyncio.TaskGroup() as running:
            for balancer, own in loops.items():
                _balancer.set(balancer)
                for loop in own:
                    running.create_task(loop.run(self._began, self._plan.seconds, self.stopped))

    @contextmanager
    def _incidents_noted(self) -> Iterator[None]:
        """Note what the clients log."""
        handler = _Noting(self)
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


class _Noting(logging.Handler):
    def __init__(self, load: Load) -> None:
        super().__init__()
        self._load = load

    def emit(self, record: logging.LogRecord) -> None:
        name = str(getattr(record, "event", ""))
        if not self._load.now:  # the connections before the load
            return
        found = incident(self._load.now, _balancer.get(""), name, vars(record))
        if found is not None:
            add(self._load.results.incidents, found)


def _member_of(answer: RangeResult | PutResult) -> str:
    return f"{answer.header.member_id:x}"
