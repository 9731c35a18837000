"""The load: an open loop of puts and one of reads, a watch and a lease, in a process of its own.

Every put writes its own key once, so that the key's version shows afterwards whether the put was
lost, applied, or applied twice. Every read asks for the newest key whose put was acknowledged.

``python -m benchmarks.failover.load JOB.json``; ``job.py`` has the protocol with the parent.
"""

from __future__ import annotations

import asyncio
import sys
import threading
import time
from dataclasses import replace
from functools import partial
from pathlib import Path

from benchmarks.failover.job import AUDIT, BEGIN, DONE, READY, STOP, Job
from benchmarks.failover.observe import EndpointStates, Sockets, collect_events
from benchmarks.failover.record import GET, PUT, LeaseRecord, Recording, Stored, WatchEvent
from etcd_pinwheel import AsyncClient, EtcdError
from etcd_pinwheel.client.config import Config
from etcd_pinwheel.loadgen.open_loop import OpenLoop

VALUE = b"v" * 64
SETTLE_SECONDS = 1.0
"""Between the first call and the load, so that every connection is up."""
OPEN_SECONDS = 3.0
"""For the watch and the lease to be created; a run goes on without them."""
LOOK_SECONDS = 0.1
AUDIT_SECONDS = 20.0
"""For reading all keys back at the end."""
CATCH_UP_SECONDS = 5.0
"""For the watch to deliver what is in the store."""


class Load:
    """A run of the load, and its results so far."""

    def __init__(self, etcd: AsyncClient, job: Job) -> None:
        self.loops = self._loops(job.every_ms / 1000, reads=job.reads) if job.every_ms else []
        self.watched: list[WatchEvent] = []
        self.watch_error = ""
        self.lease = LeaseRecord()
        self.stale_reads = 0
        self.began = time.monotonic()
        self._etcd = etcd
        self._job = job
        self._acknowledged = -1
        """The number of the newest put that was acknowledged."""

    def _loops(self, every_seconds: float, *, reads: bool) -> list[OpenLoop]:
        """Return the puts and, half an interval after each, the reads."""
        loop = partial(OpenLoop, every_seconds=every_seconds, failures=EtcdError)
        loops = [loop(self._put, kind=PUT)]
        if reads:
            loops.append(loop(self._get, kind=GET, first_seconds=every_seconds / 2))
        return loops

    def now(self) -> float:
        return time.monotonic() - self.began

    def key_of(self, number: int) -> bytes:
        return b"%s%08d" % (self._job.prefix.encode(), number)

    async def _put(self, number: int) -> str:
        result = await self._etcd.put(self.key_of(number), VALUE)
        self._acknowledged = max(self._acknowledged, number)
        return f"{result.header.member_id:x}"

    async def _get(self, _number: int) -> str:
        newest = self._acknowledged
        result = await self._etcd.range(self.key_of(max(newest, 0)))
        self.stale_reads += newest >= 0 and not result.kvs
        return f"{result.header.member_id:x}"

    async def follow(self, opened: asyncio.Event) -> None:
        """Record the events of a watch until this task is cancelled."""
        prefix = self._job.watch_prefix
        watch = self._etcd.watch(
            prefix,
            prefix=True,
            require_leader=self._job.require_leader,
            timeout=OPEN_SECONDS,
        )
        try:
            async with watch:
                opened.set()
                async for event in watch:
                    number = int(event.key.removeprefix(prefix.encode()))
                    self.watched.append(WatchEvent(self.now(), number, event.revision))
        except EtcdError as error:
            self.watch_error = str(error).splitlines()[0]
        finally:
            opened.set()

    async def keep(self, opened: asyncio.Event) -> None:
        """Keep a lease alive until it is lost, or this task is cancelled."""
        ttl = self._job.lease_ttl
        try:
            async with asyncio.timeout(OPEN_SECONDS):
                grant = await self._etcd.leases.grant(ttl)
            async with self._etcd.leases.keep_alive(grant.id) as lease:
                self.lease = LeaseRecord(lease.ttl)
                opened.set()
                await lease.lost.wait()
                self.lease = LeaseRecord(lease.ttl, self.now(), str(lease.lost.reason))
        except (EtcdError, TimeoutError) as error:
            self.lease = LeaseRecord(reason=f"not granted: {str(error).splitlines()[:1]}")
        finally:
            opened.set()

    async def catch_up(self, stored: dict[int, Stored]) -> None:
        """Wait until the watch has delivered everything that is in the store."""
        until = time.monotonic() + CATCH_UP_SECONDS
        while time.monotonic() < until and not self.watch_error:
            if {event.number for event in self.watched} >= stored.keys():
                return
            await asyncio.sleep(0.05)


class Parent:
    """The parent process, on stdin and stdout."""

    def __init__(self) -> None:
        self.begins_at: asyncio.Future[float] = asyncio.get_running_loop().create_future()
        self.stopped = asyncio.Event()
        self.may_audit = asyncio.Event()
        self._loop = asyncio.get_running_loop()
        threading.Thread(target=self._listen, daemon=True).start()

    def say(self, word: str) -> None:
        print(word, flush=True)

    def _listen(self) -> None:
        for line in sys.stdin:
            word, _, when = line.strip().partition(" ")
            self._loop.call_soon_threadsafe(self._told, word, when)

    def _told(self, word: str, when: str) -> None:
        if word == BEGIN:
            self.begins_at.set_result(float(when))
        elif word == STOP:
            self.stopped.set()
        elif word == AUDIT:
            self.may_audit.set()


async def pinned_client(job: Job) -> AsyncClient:
    """Return a client; if the job names a first endpoint, that is the one it pins."""
    etcd = AsyncClient(config=Config.from_toml(job.config, endpoints=job.first or job.endpoints))
    await etcd.get(job.prefix, serializable=True)
    if job.first:
        etcd.set_endpoints(job.endpoints)
    await asyncio.sleep(SETTLE_SECONDS)
    return etcd


async def stored_under(job: Job, prefix: str) -> dict[int, Stored]:
    """Read back every key that was put, with a new client."""
    async with AsyncClient(job.endpoints, timeout=AUDIT_SECONDS / 4) as etcd:
        until = time.monotonic() + AUDIT_SECONDS
        while True:
            try:
                found = await etcd.range(prefix, prefix=True, keys_only=True)
                break
            except EtcdError:
                if time.monotonic() > until:
                    raise
    start = len(prefix)
    return {int(kv.key[start:]): Stored(kv.version, kv.mod_revision) for kv in found}


async def main(job: Job) -> None:
    parent = Parent()
    events = collect_events()
    etcd = await pinned_client(job)
    load = Load(etcd, job)
    opened = [asyncio.Event(), asyncio.Event()]
    streams = []
    if job.watch_prefix:
        streams.append(asyncio.create_task(load.follow(opened[0])))
        await opened[0].wait()
    if job.lease_ttl:
        streams.append(asyncio.create_task(load.keep(opened[1])))
        await opened[1].wait()
    parent.say(READY)
    load.began = await parent.begins_at
    sockets = Sockets(job.endpoints, load.now)
    states = EndpointStates(etcd, load.now)
    looking = asyncio.create_task(observe(sockets, states))
    await asyncio.sleep(load.began - time.monotonic())
    if load.loops:
        calls = (loop.run(load.began, job.seconds, parent.stopped) for loop in load.loops)
        await asyncio.gather(*calls)
    else:
        await asyncio.wait([asyncio.create_task(parent.stopped.wait())], timeout=job.seconds)
    parent.say(DONE)
    await parent.may_audit.wait()
    looking.cancel()
    own = await stored_under(job, job.prefix) if job.every_ms else {}
    watched = own
    if job.watch_prefix:
        if job.watch_prefix != job.prefix:
            watched = await stored_under(job, job.watch_prefix)
        await load.catch_up(watched)
    for task in streams:
        task.cancel()
    await asyncio.gather(*streams, return_exceptions=True)
    Recording(
        calls=[call for loop in load.loops for call in loop.calls],
        began=load.began,
        stored=own or watched,
        watched=load.watched,
        watch_error=load.watch_error,
        lease=load.lease,
        sockets=sockets.samples,
        client_events=[replace(each, at=each.at - load.began) for each in events],
        endpoint_states=states.changes,
        stale_reads=load.stale_reads,
        latest_start=max((loop.late_seconds for loop in load.loops), default=0.0),
    ).save(Path(job.recording))
    await etcd.close()


async def observe(sockets: Sockets, states: EndpointStates) -> None:
    while True:
        sockets.look()
        states.look()
        await asyncio.sleep(LOOK_SECONDS)


if __name__ == "__main__":
    asyncio.run(main(Job.load(Path(sys.argv[1]))))
