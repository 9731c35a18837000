"""Faults, load and waiting for the tests in tests/simulated. All times are virtual."""

import asyncio
import inspect
from contextlib import contextmanager
from itertools import count

import pytest

from etcd_pinwheel import AsyncClient, CallError, OutcomeUnknown
from etcd_pinwheel.server_stub.faults import LEADER
from etcd_pinwheel.server_stub.simulation.member_faults import SimulatedFaults
from tests.support.effort import scaled
from tests.support.faults.kinds import BLACK_HOLE, PARTITION, PAUSE
from tests.support.faults.live_cluster import serves_stream

simulated = pytest.mark.etcd_simulation(seeds=scaled(1, 5), deadline_seconds=300)
"""The marker of every module. Call it to add flags or options."""

PROMPT = 0.1
"""Seconds that cover some round trips and a first retry, but no timeout or election."""
RECONNECT = 2.5
"""The default ``reconnect_backoff_max`` with its jitter, plus ``PROMPT``."""
ELECTION = 8.0
"""Seconds for four rounds of voting, because a vote can split."""


def now():
    return asyncio.get_running_loop().time()


async def until(condition, seconds):
    """Poll a sync or async function until its result is truthy, and return that result."""
    async with asyncio.timeout(seconds):
        while True:
            result = condition()
            if result := await result if inspect.isawaitable(result) else result:
                return result
            await asyncio.sleep(0.01)


@contextmanager
def raises_after(seconds, expected, **options):
    """Expect an exception, like ``pytest.raises``, after exactly this time."""
    started = now()
    with pytest.raises(expected, **options) as caught:
        yield caught
    assert now() - started == pytest.approx(seconds, abs=0.01)


@contextmanager
def outage(cluster, *, resets=True):
    """Refuse the connections of the test's host, or else drop its packets."""
    heal = cluster.isolate(cluster.app, resets=resets)
    try:
        yield
    finally:
        heal()


def others(cluster, member):
    return [each for each in cluster if each is not member]


def followers(cluster):
    return others(cluster, cluster.leader())


def view_of(client, member):
    return client.endpoints[member.client_url]


def pinned(cluster, client):
    """Return the member that a client has pinned, or None."""
    members = [each for each in cluster if view_of(client, each).status.pinned]
    assert len(members) <= 1
    return members[0] if members else None


def streaming(cluster, client):
    """Return the members that serve a client's streams."""
    return [each for each in cluster if serves_stream(client, each.client_url)]


async def warm(client):
    """Write the key ``k``, give the client time to connect to every member, and return it."""
    await client.put("k", "v")
    await asyncio.sleep(PROMPT)
    return client


async def settle(cluster, without=None):
    """Wait until every member except ``without`` serves linearizable reads."""
    await cluster.wait_for_leader(ELECTION, other_than=without)
    for member in others(cluster, without):
        async with AsyncClient(member.endpoint, balancer="round_robin", timeout=ELECTION) as client:
            await client.get("k")


async def assign_role(cluster, member, fault):
    """Make a member the leader or a follower, as the fault's target requires."""
    if fault.target == LEADER:
        await cluster.move_leader(member)
    elif member is cluster.leader():
        await cluster.move_leader(followers(cluster)[0])


async def inject(cluster, member, fault):
    """Start a fault, and wait for a new leader if it takes one."""
    await SimulatedFaults(cluster).inject(member.name, fault)
    if fault.target == LEADER:
        await cluster.wait_for_leader(ELECTION)


WATCH_FAILOVER = {PAUSE: 4.0, BLACK_HOLE: 4.0, PARTITION: 6.0}
"""The documented seconds in which an idle watch leaves a follower, with default settings."""


async def recover(cluster):
    """End all faults, and wait until every member serves again."""
    cluster.heal()
    for member in cluster:
        member.resume()
    await cluster.start()
    await settle(cluster)


class Load:
    """A put and a get at each interval, whether or not the earlier ones have finished.

    On exit, it checks that no read failed, and that a watch delivered each acknowledged write once,
    in revision order, and no write that was reported as not applied.
    """

    def __init__(self, client, interval_seconds=0.05):
        self._client, self._interval_seconds = client, interval_seconds
        self._calls = []
        self.acknowledged = set()
        self.errors = {}
        """The errors of the failed writes, by number."""
        self.started = 0

    async def __aenter__(self):
        self._watch = await self._client.watch("load").open()
        self._task = asyncio.create_task(self._run())
        await self.progress()
        return self

    async def __aexit__(self, error_type, *_):
        self._task.cancel()
        await asyncio.gather(*self._calls)
        if error_type is None:
            await self._audit()
        await self._watch.close()

    async def progress(self, writes=5):
        """Wait until more writes are acknowledged."""
        goal = len(self.acknowledged) + writes
        await until(lambda: len(self.acknowledged) >= goal, ELECTION)

    async def _run(self):
        for number in count():
            self._calls += map(asyncio.create_task, (self._put(number), self._client.get("load")))
            self.started += 1
            await asyncio.sleep(self._interval_seconds)

    async def _put(self, number):
        try:
            await self._client.put("load", str(number))
        except CallError as error:
            self.errors[number] = error
        else:
            self.acknowledged.add(number)

    async def _audit(self):
        await self._client.put("load", "end")
        seen = []
        while (event := await self._watch.next_event(RECONNECT)).value != b"end":
            seen.append(int(event.value))
            assert event.kv.version == len(seen)
        unknown = {key for key, error in self.errors.items() if isinstance(error, OutcomeUnknown)}
        assert len(seen) == len(set(seen))
        assert self.acknowledged <= set(seen) <= self.acknowledged | unknown
