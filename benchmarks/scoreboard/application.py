"""The work of one client: calls at random moments, a watch and a lease.

A cell's only client also holds a lock, and takes another one every few seconds.
"""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from random import Random
from typing import Any, Final

from ...client.errors import EtcdError
from .cell import Cell
from .client_api import ClientApi
from .measures import Tally

SHARED_PREFIX: Final = "shared/"
"""The keys that every client watches in a cell with an ``event_rate``."""
WARM_UP_SECONDS: Final = 2.0
"""For how long a client makes calls that do not count."""
LOCK_EVERY_SECONDS: Final = 4
EVENT_WAIT_SECONDS: Final = 10.0
"""An event is lost if it has not arrived this long after the client's last call has ended."""
_POLL_SECONDS: Final = 0.25


def now() -> float:
    return asyncio.get_running_loop().time()


async def sleep_until(moment: float) -> None:
    await asyncio.sleep(moment - now())


class Application:
    """One client of a cell.

    Args:
        cell: The load.
        api: Creates the client, and calls its methods.
        prefix: The prefix of this client's keys.
        random: Decides the calls. Clients with equal generators make the same calls.
        began: When the faults and the measurement start.
        shared_writes: When each key under ``SHARED_PREFIX`` was acknowledged.
        tally: Receives the results.
    """

    def __init__(
        self,
        cell: Cell,
        api: ClientApi,
        prefix: str,
        random: Random,
        began: float,
        shared_writes: dict[bytes, float],
        tally: Tally,
    ) -> None:
        self._cell, self._api, self._prefix = cell, api, prefix
        self._random, self._began, self._tally = random, began, tally
        self._ends = began + cell.seconds
        self._value = "v" * cell.value_bytes
        self._first_key = f"{prefix}first"
        self._own_writes: dict[bytes, float] = {}
        self._expected = shared_writes if cell.event_rate else self._own_writes
        self._received: dict[bytes, float] = {}
        self._etcd: Any = None
        self._reader: asyncio.Task[None] | None = None
        self._claims: list[Any] = []
        self._has_claims = False

    async def run(self) -> None:
        """Do the work. The client stays open, so that its load lasts as long as the others'."""
        if self._cell.starts_late:
            await sleep_until(self._began)
        await asyncio.sleep(self._random.random())
        self._etcd = await self._api.connect()
        async with asyncio.TaskGroup() as group:
            start = group.create_task(self._start())
            if not self._cell.starts_late:
                await start
            if self._cell.clients == 1:
                group.create_task(self._take_locks(group))
            if self._cell.rate:
                await self._make_calls(group)
            await sleep_until(self._ends)
        await self._count_losses()

    async def close(self) -> None:
        if self._etcd is not None:
            await self._api.call(self._etcd.close, timeout=0)
        if self._reader is not None:
            await self._reader

    async def _start(self) -> None:
        """Open the watch and get the claims. Like an application, retry each step that fails."""
        steps = [self._open_watch, self._put_first_key, self._hold_lease]
        if self._cell.clients == 1:
            steps.append(self._hold_lock)
        while steps and now() < self._ends:
            try:
                await steps[0]()
            except EtcdError:
                await asyncio.sleep(_POLL_SECONDS)
            else:
                del steps[0]
        self._has_claims = not steps

    async def _open_watch(self) -> None:
        prefix = SHARED_PREFIX if self._cell.event_rate else self._prefix
        watch = await self._api.create(self._etcd.watch, prefix, prefix=True)
        await self._api.call(watch.open)
        self._reader = asyncio.create_task(self._read_events(watch))

    async def _read_events(self, watch: Any) -> None:
        with suppress(EtcdError):  # the remaining events count as lost
            while event := await self._api.next_event(watch):
                self._received[event.key] = now()

    async def _put_first_key(self) -> None:
        await self._api.call(self._etcd.put, self._first_key, self._value)

    async def _hold_lease(self) -> None:
        lease = await self._api.call(self._etcd.leases.grant, self._cell.ttl)
        keeper = await self._api.create(self._etcd.leases.keep_alive, lease.id)
        self._claims.append(await self._api.call(keeper.open))

    async def _hold_lock(self) -> None:
        lock = await self._api.create(self._etcd.lock, f"held/{self._prefix}", ttl=self._cell.ttl)
        await self._api.call(lock.acquire)
        self._claims.append(lock)

    async def _take_locks(self, group: asyncio.TaskGroup) -> None:
        for number in range(int(self._cell.seconds / LOCK_EVERY_SECONDS)):
            # The offset lets the locks meet different phases of a periodic fault
            offset = 0.7 * number % 1 + 0.01
            await sleep_until(self._began + LOCK_EVERY_SECONDS * number + offset)
            group.create_task(self._measure("lock", partial(self._lock_once, number), []))

    async def _lock_once(self, number: int) -> None:
        lock = await self._api.create(self._etcd.lock, f"locks/{self._prefix}{number}", ttl=30)
        await self._api.enter_and_exit(lock)

    async def _make_calls(self, group: asyncio.TaskGroup) -> None:
        """Start each call when it is due, whether or not the earlier ones have ended."""
        due = now() if self._cell.starts_late else self._began - WARM_UP_SECONDS
        while (due := due + self._random.expovariate(self._cell.rate)) < self._ends:
            await sleep_until(due)
            kind = self._random.choice(self._cell.kinds)
            latencies = self._tally.puts if kind == "put" else self._tally.gets
            call = partial(self._call, kind, f"{self._prefix}{due:.6f}")
            group.create_task(self._measure(kind, call, latencies))

    async def _call(self, kind: str, key: str) -> None:
        cell, api = self._cell, self._api
        etcd = await api.connect() if cell.new_client_per_call else self._etcd
        try:
            if kind == "put":
                is_watched = self._reader is not None
                await api.call(etcd.put, key, self._value)
                if is_watched:
                    self._own_writes[key.encode()] = now()
            else:
                key = self._first_key if cell.value_bytes > 1 else key
                await api.call(etcd.get, key, serializable=cell.serializable_reads)
        finally:
            if etcd is not self._etcd:
                await api.call(etcd.close, timeout=0)

    async def _measure(
        self, kind: str, call: Callable[[], Awaitable[None]], latencies: list[float]
    ) -> None:
        started = now()
        counts = started >= self._began
        try:
            await call()
        except EtcdError as error:
            if counts:
                self._tally.failures[kind] += 1
                self._tally.errors[f"{kind} {type(error).__name__}"] += 1
        if counts:
            latencies.append(now() - started)

    async def _count_losses(self) -> None:
        expected, received, tally = self._expected, self._received, self._tally
        deadline = now() + EVENT_WAIT_SECONDS
        while now() < deadline and expected.keys() - received.keys():  # noqa: ASYNC110
            await asyncio.sleep(_POLL_SECONDS)
        tally.lost_leases += sum(each.lost.is_set() for each in self._claims)
        tally.lost_leases += not self._has_claims
        for key, acknowledged in expected.items():
            if key in received:
                tally.event_delays.append(max(received[key] - acknowledged, 0))
            else:
                tally.lost_events += 1
