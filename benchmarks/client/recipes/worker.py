"""The workloads for AsyncClient. ``clientv3_recipes.go`` mirrors those that Go has a recipe for.

A run has three steps, so that the parent can read etcd's metrics around the second. Each step is a
line of JSON on stdin, and gets one in response:

- ``prepare`` connects the participants and runs the workload up to its ``yield``.
- ``measure`` calls the function that the workload yielded.
- ``finish`` runs the rest, which checks the result, and closes the clients.

A wrong result or a failed call ends the process.
"""

import asyncio
import gc
import json
import sys
import time
from collections import Counter
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterable, Mapping, Sized
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Final

from etcd_pinwheel import AsyncClient, AsyncLease, AsyncTransaction, __version__

Measure = Callable[[], Awaitable[None]]

TTL_SECONDS: Final = 120
HOLD_SECONDS: Final = 0.001
JOB_SECONDS: Final = 0.01
BACKLOG: Final = 600
SLOTS: Final = 4
WRITE_EVERY: Final = 10
ACCOUNTS: Final = 1000
INSTANCES: Final = 20
QUIET_SECONDS: Final = 0.12
"""More than the 100 ms that etcd can take to serve a watch that starts at a past revision."""
MAX_QUIET_CHECKS: Final = 25


class WrongResult(Exception):
    """A recipe broke its guarantee during a run."""


def expect(what: str, found: object, expected: object) -> None:
    if found != expected:
        raise WrongResult(f"{what} must be {expected}; got {found}")


async def together[T](calls: Iterable[Coroutine[Any, Any, T]]) -> list[T]:
    return await asyncio.gather(*calls)


@dataclass
class Run:
    """The participants of one run, and its progress."""

    name: str
    """The prefix of the run's keys."""
    seconds: float
    """The time after which no operation starts."""
    stack: AsyncExitStack
    clients: list[AsyncClient] = field(default_factory=list)
    """The client of each participant, which may all be the same."""
    operations: int = 0
    began: float = 0.0
    paused_seconds: float = 0.0

    @property
    def size(self) -> int:
        return len(self.clients)

    @property
    def is_over(self) -> bool:
        return time.perf_counter() - self.began >= self.seconds

    async def connect(self, endpoint: str, participants: int, connections: int) -> None:
        clients = await self.enter(AsyncClient(endpoint, timeout=60) for _ in range(connections))
        # A client's first exactly-once write grants a lease, which later ones reuse
        await together(
            etcd.put(f"{self.name}-warm-up", "", retry="exactly_once") for etcd in clients
        )
        self.clients = [clients[at % connections] for at in range(participants)]

    async def grant_leases(self) -> list[AsyncLease]:
        return await self.enter(etcd.lease(TTL_SECONDS) for etcd in self.clients)

    async def enter[T](self, managers: Iterable[AbstractAsyncContextManager[T]]) -> list[T]:
        """Enter the context managers concurrently, and leave them concurrently after the run."""
        pairs = [(AsyncExitStack(), manager) for manager in managers]
        self.stack.push_async_callback(lambda: together(stack.aclose() for stack, _ in pairs))
        return await together(stack.enter_async_context(manager) for stack, manager in pairs)

    async def pause(self) -> None:
        """Wait until the process is nearly idle. This time is not part of the rate."""
        began = time.perf_counter()
        for _ in range(MAX_QUIET_CHECKS):
            cpu_began = time.process_time()
            await asyncio.sleep(QUIET_SECONDS)
            if time.process_time() - cpu_began < QUIET_SECONDS / 10:
                break
        self.paused_seconds += time.perf_counter() - began

    def repeating(
        self, operation: Callable[[int, int], Awaitable[None]], limit: int = sys.maxsize
    ) -> Measure:
        """Let each participant repeat ``operation(participant, number)``, at least once."""

        async def participate(at: int) -> None:
            while self.operations < limit:
                self.operations += 1
                await operation(at, self.operations)
                if self.is_over:
                    return

        async def measure() -> None:
            await together(map(participate, range(self.size)))

        return measure

    def cycling(self, cycle: Callable[[int], Awaitable[None]], operations: int) -> Measure:
        """Repeat ``cycle(number)``, which involves all participants, at least once."""

        async def measure() -> None:
            while not (self.operations and self.is_over):
                await cycle(self.operations // operations)
                self.operations += operations

        return measure


@dataclass
class Section:
    """A critical section that checks who is inside."""

    slots: int = 1
    readers: int = 0
    holders: int = 0

    async def hold(self) -> None:
        if self.holders >= self.slots or self.readers:
            raise WrongResult(f"a holder joined {self.holders} holders and {self.readers} readers")
        self.holders += 1
        await asyncio.sleep(HOLD_SECONDS)
        self.holders -= 1

    async def read(self) -> None:
        expect("the number of writers while a reader holds the lock", self.holders, 0)
        self.readers += 1
        await asyncio.sleep(HOLD_SECONDS)
        self.readers -= 1


async def expect_no_claims(run: Run) -> None:
    expect("the number of claims left", await run.clients[0].count(f"{run.name}/", prefix=True), 0)


async def lock(run: Run) -> AsyncIterator[Measure]:
    section, leases = Section(), await run.grant_leases()

    async def hold(at: int, _: int) -> None:
        async with run.clients[at].lock(run.name, lease=leases[at]):
            await section.hold()

    yield run.repeating(hold)
    await expect_no_claims(run)


async def rw_lock(run: Run) -> AsyncIterator[Measure]:
    section, leases = Section(), await run.grant_leases()

    async def hold(at: int, number: int) -> None:
        is_reader = number % WRITE_EVERY != 0
        async with run.clients[at].lock(run.name, lease=leases[at], shared=is_reader):
            await (section.read() if is_reader else section.hold())

    yield run.repeating(hold)
    await expect_no_claims(run)


async def semaphore(run: Run) -> AsyncIterator[Measure]:
    section, leases = Section(SLOTS), await run.grant_leases()

    async def hold(at: int, _: int) -> None:
        async with run.clients[at].semaphore(run.name, SLOTS, lease=leases[at]):
            await section.hold()

    yield run.repeating(hold)
    await expect_no_claims(run)


async def election(run: Run) -> AsyncIterator[Measure]:
    section, leases = Section(), await run.grant_leases()

    async def lead(at: int, _: int) -> None:
        async with run.clients[at].election(run.name).campaign(str(at), lease=leases[at]):
            await section.hold()

    yield run.repeating(lead)
    await expect_no_claims(run)


async def once(run: Run) -> AsyncIterator[Measure]:
    async def job(_: object) -> None:
        await asyncio.sleep(JOB_SECONDS)

    async def cycle(number: int) -> None:
        ran = await together(etcd.once(run.name, job, period=str(number)) for etcd in run.clients)
        expect("the number of runs in a period", sum(ran), 1)

    yield run.cycling(cycle, run.size)


async def counter(run: Run) -> AsyncIterator[Measure]:
    results: list[int] = []

    async def add(at: int, _: int) -> None:
        results.append(await run.clients[at].counter(run.name).add(1))

    yield run.repeating(add)
    expect("the counter", await run.clients[0].counter(run.name).value(), run.operations)
    expect("the number of distinct results", len(set(results)), run.operations)


async def update(run: Run) -> AsyncIterator[Measure]:
    results: list[bytes] = []

    async def add(at: int, _: int) -> None:
        new = await run.clients[at].update(run.name, lambda old: b"%d" % (int(old or 0) + 1))
        results.append(new)

    yield run.repeating(add)
    expect("the value", await run.clients[0].counter(run.name).value(), run.operations)
    expect("the number of distinct results", len(set(results)), run.operations)


async def transact(run: Run) -> AsyncIterator[Measure]:
    balances: Counter[str] = Counter()

    async def transfer(at: int, number: int) -> None:
        # Two primes scatter the accounts, in the same way as in Go. The indexes differ in parity.
        indexes = number * 7919, number * 104729 + 1
        amounts = {
            f"{run.name}/{indexes[0] % ACCOUNTS}": -1,
            f"{run.name}/{indexes[1] % ACCOUNTS}": 1,
        }

        async def move(tx: AsyncTransaction) -> None:
            for key, amount in amounts.items():
                tx.put(key, str(int(await tx.get(key) or 0) + amount))

        await run.clients[at].transact(move)
        balances.update(amounts)

    yield run.repeating(transfer)
    stored = {
        kv.key.decode(): int(kv.value) for kv in await run.clients[0].get_prefix(f"{run.name}/")
    }
    expect("the number of wrong balances", len(stored.items() ^ balances.items()), 0)


async def queue_backlog(run: Run) -> AsyncIterator[Measure]:
    queues = [etcd.queue(run.name) for etcd in run.clients]
    leases = await run.grant_leases()
    done: set[str] = set()

    async def work(at: int, _: int) -> None:
        async with queues[at].take(lease=leases[at]) as job:
            await asyncio.sleep(JOB_SECONDS)
        done.add(job.text)

    await together(queues[number % run.size].put(str(number)) for number in range(BACKLOG))
    yield run.repeating(work, limit=BACKLOG)
    expect("the number of distinct jobs", len(done), run.operations)
    expect("the number of jobs left", await queues[0].count(), BACKLOG - run.operations)


async def queue_idle(run: Run) -> AsyncIterator[Measure]:
    queues = [etcd.queue(run.name) for etcd in run.clients]
    leases = await run.grant_leases()
    done: asyncio.Queue[str] = asyncio.Queue()

    async def work(at: int) -> None:
        while True:
            async with queues[at].take(lease=leases[at]) as job:
                await asyncio.sleep(JOB_SECONDS)
            done.put_nowait(job.text)

    async def cycle(number: int) -> None:
        await queues[0].put(str(number))
        expect("the finished job", await done.get(), str(number))
        await run.pause()

    async with asyncio.TaskGroup() as group:
        workers = [group.create_task(work(at)) for at in range(run.size)]
        await run.pause()
        yield run.cycling(cycle, 1)
        for worker in workers:
            worker.cancel()
    expect("the number of jobs repeated or left", done.qsize() + await queues[0].count(), 0)


async def barrier(run: Run) -> AsyncIterator[Measure]:
    gate = run.clients[0].barrier(run.name)

    async def cycle(_: int) -> None:
        await gate.hold()
        waiters = [asyncio.create_task(etcd.barrier(run.name).wait()) for etcd in run.clients]
        await run.pause()
        expect("the number of waiters that passed early", sum(each.done() for each in waiters), 0)
        await gate.release()
        await asyncio.gather(*waiters)

    yield run.cycling(cycle, run.size)


async def double_barrier(run: Run) -> AsyncIterator[Measure]:
    async def cycle(number: int) -> None:
        entering = leaving = 0

        async def participate(etcd: AsyncClient) -> None:
            nonlocal entering, leaving
            entering += 1
            async with etcd.double_barrier(f"{run.name}/{number}", run.size, ttl=TTL_SECONDS):
                expect("the number of arrivals on entry", entering, run.size)
                await asyncio.sleep(HOLD_SECONDS)
                leaving += 1
            expect("the number of departures on exit", leaving, run.size)

        await together(map(participate, run.clients))

    yield run.cycling(cycle, run.size)


def has_length(length: int, view: Sized) -> bool:
    return len(view) == length


async def discovery(run: Run) -> AsyncIterator[Measure]:
    service = run.name.replace("/", "-")
    register = partial(run.clients[0].register, service, ttl=TTL_SECONDS, drain=0)
    await run.enter(register(f"10.0.0.{at}:80") for at in range(INSTANCES))
    views = await run.enter(etcd.services(service) for etcd in run.clients)

    async def cycle(_: int) -> None:
        async with register("10.0.1.0:80"):
            await together(view.wait_for(partial(has_length, INSTANCES + 1)) for view in views)
        await together(view.wait_for(partial(has_length, INSTANCES)) for view in views)

    await run.pause()
    yield run.cycling(cycle, 2 * run.size)


async def party(run: Run) -> AsyncIterator[Measure]:
    views = await run.enter(etcd.party(run.name, ttl=TTL_SECONDS) for etcd in run.clients)

    async def all_see(members: int) -> None:
        await together(view.wait_for(partial(has_length, members)) for view in views)

    async def cycle(_: int) -> None:
        async with run.clients[0].party(run.name, ttl=TTL_SECONDS):
            await all_see(run.size + 1)
        await all_see(run.size)

    await all_see(run.size)
    yield run.cycling(cycle, 2 * run.size)


def has_value(key: str, value: object, view: Mapping[Any, object]) -> bool:
    return view.get(key) == value


async def watch_cache(run: Run) -> AsyncIterator[Measure]:
    views = await run.enter(etcd.mirror(f"{run.name}/") for etcd in run.clients)
    key = f"{run.name}/number"

    async def cycle(number: int) -> None:
        await run.clients[0].put(key, str(number))
        await together(view.wait_for(partial(has_value, key, b"%d" % number)) for view in views)

    await run.pause()
    yield run.cycling(cycle, run.size)


async def settings(run: Run) -> AsyncIterator[Measure]:
    app = run.name.replace("/", "-")
    releases = run.clients[0].releases(app)
    await releases.publish({"number": -1})
    views = await run.enter(etcd.settings(app) for etcd in run.clients)

    async def cycle(number: int) -> None:
        await releases.publish({"number": number})
        await together(view.wait_for(partial(has_value, "number", number)) for view in views)
        await run.pause()  # the instances report their release in the background

    while len(await releases.users()) < run.size:  # an instance delays its first report
        await run.pause()
    yield run.cycling(cycle, run.size)


WORKLOADS: Final = {
    each.__name__: asynccontextmanager(each)
    for each in (
        *(lock, rw_lock, semaphore, election, once, counter, update, transact),
        *(queue_backlog, queue_idle, barrier, double_barrier),
        *(discovery, party, watch_cache, settings),
    )
}


def respond(**fields: object) -> None:
    print(json.dumps(fields), flush=True)


async def next_step() -> dict[str, Any]:
    """Return the parent's next request, or nothing if it is done. Leases are renewed meanwhile."""
    step: dict[str, Any] = json.loads(await asyncio.to_thread(sys.stdin.readline) or "{}")
    return step


async def serve(endpoint: str) -> None:
    respond(releases={"etcd-pinwheel": __version__})
    while step := await next_step():
        gc.disable()  # only to shorten the preparation
        async with AsyncExitStack() as stack:
            run = Run(step["name"], step["duration"], stack)
            await run.connect(endpoint, step["callers"], step["connections"])
            measure = await stack.enter_async_context(WORKLOADS[step["workload"]](run))
            # Real participants do not share a heap, so do not charge a run for scanning 200 clients
            gc.freeze()
            gc.enable()
            respond()
            await next_step()
            run.began, run.paused_seconds, cpu_began = time.perf_counter(), 0, time.process_time()
            await measure()
            respond(
                operations=run.operations,
                seconds=time.perf_counter() - run.began - run.paused_seconds,
                cpu_seconds=time.process_time() - cpu_began,
            )
            await next_step()
        gc.unfreeze()
        gc.collect()
        respond()


if __name__ == "__main__":
    asyncio.run(serve(sys.argv[2]))
