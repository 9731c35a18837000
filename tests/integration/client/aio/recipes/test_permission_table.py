"""Each row of the manual's permission table is enough for its recipe, and has nothing to spare.

A scenario acts through ``run.user``, who has the row's permissions. ``run.root`` plays the other
roles. Any denial counts, even one that the recipe works around, because that costs a feature.
"""

import asyncio
import re
from dataclasses import dataclass
from functools import partial
from itertools import count

import pytest

from etcd_pinwheel import AsyncClient, Interceptor, PermissionDenied
from etcd_pinwheel.client.config import EXACTLY_ONCE_PREFIX
from etcd_pinwheel.client.recipes.barrier_rounds import MAX_COUNT_WITHOUT_BATON
from etcd_pinwheel.protos import rpcs
from tests.support.growth.workloads import WORKLOADS
from tests.support.markdown import rows_under
from tests.support.paths import ROOT
from tests.support.plugins.skips import skip_as_not_applicable
from tests.support.real_etcds import is_etcd_before
from tests.support.secured.etcds import secured
from tests.support.waiting import eventually_async

TTL = 60
DEADLINE_SECONDS = 60
NUMBERS = count()
SCENARIOS = {}


def table():
    """Return the (entry, may write) pairs of each (recipe, role)."""
    rows = rows_under(ROOT / "docs" / "recipes" / "index.md", r"Recipe \| Role")
    return {
        (recipe.strip("`"), role): [
            (entry.strip("`").replace("markers", EXACTLY_ONCE_PREFIX), may_write)
            for may_write, cell in ((False, read), (True, readwrite))
            for entry in filter(None, cell.split(", "))
        ]
        for recipe, role, read, readwrite in rows
    }


TABLE = table()


def scenario(recipe, role):
    def register(function):
        SCENARIOS[recipe, role] = function
        return function

    return register


class Recorder(Interceptor):
    """Records a client's first denial, and the transactions that etcd accepted."""

    def __init__(self):
        self.denial = asyncio.get_running_loop().create_future()
        self.accepted = []

    def after(self, call, response, error):
        if call.rpc is rpcs.KV_RANGE and call.request.key == b"settings/":
            return  # A canary looks for the instances of other applications only if it may.
        if isinstance(error, PermissionDenied) and not self.denial.done():
            self.denial.set_result(error)
        elif error is None and call.rpc is rpcs.KV_TXN:
            self.accepted.append(call.request.SerializeToString())


@dataclass
class Run:
    root: AsyncClient
    user: AsyncClient
    recorder: Recorder
    name: str
    """The value of the table's placeholders, which is new for each run."""

    def has_used(self, suffix):
        return any(f"{self.name}{suffix}".encode() in each for each in self.recorder.accepted)


def fill_in(entry, name):
    others = {
        "<env>": "prod",
        "<key that it only reads>": f"{name}-in",
        "<dest_prefix>": f"{name}-to",
    }
    return re.sub(r"<[^>]+>", lambda found: others.get(found[0], name), entry)


async def together(*coroutines):
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(each) for each in coroutines]
    return [task.result() for task in tasks]


# Locks and elections


async def take_turns(run, claim):
    """Queue up three claims behind one of root's, so that each has to watch."""

    async def use():
        async with claim(run.user):
            pass

    async def has_queued():
        return await run.root.count(f"{run.name}/", prefix=True) >= 4

    async with asyncio.TaskGroup() as group, claim(run.root):
        for _ in range(3):
            group.create_task(use())
        await eventually_async(has_queued)


@scenario("lock", "Holder, exclusive or shared")
async def lock(run):
    await take_turns(run, lambda etcd: etcd.lock(run.name, ttl=TTL))
    await take_turns(run, lambda etcd: etcd.lock(run.name, ttl=TTL, shared=etcd is run.user))


@scenario("semaphore", "Holder")
async def semaphore(run):
    await take_turns(run, lambda etcd: etcd.semaphore(run.name, 1, ttl=TTL))


@scenario("election", "Candidate")
async def candidate(run):
    await take_turns(run, lambda etcd: etcd.election(run.name).campaign("me", ttl=TTL))
    assert await run.user.election(run.name).lead(lambda _: asyncio.sleep(0, "led")) == "led"


@scenario("election", "Observer")
async def observer(run):
    election = run.user.election(run.name)
    async with election.observe() as watch, run.root.election(run.name).campaign("me", ttl=TTL):
        while watch.leader is None:
            await watch.next_leader()
        assert (await election.leader()).text == "me"


@scenario("once", "Caller")
async def once(run):
    calls = (run.user.once(run.name, lambda _: asyncio.sleep(0), period="1") for _ in range(3))
    assert sum(await together(*calls)) == 1


# Barriers and parties


@scenario("barrier", "Holder")
async def barrier_holder(run):
    gate = run.user.barrier(run.name)
    assert await gate.hold()
    await gate.release()


@scenario("barrier", "Waiter")
async def barrier_waiter(run):
    gate = run.root.barrier(run.name)
    await gate.hold()
    with pytest.raises(TimeoutError):
        await run.user.barrier(run.name).wait(timeout=0.1)
    await together(run.user.barrier(run.name).wait(), gate.release())


@scenario("double_barrier", "Participant")
async def double_barrier(run):
    size = MAX_COUNT_WITHOUT_BATON + 1

    async def take_part():
        async with run.user.double_barrier(run.name, size, ttl=TTL):
            pass

    await together(*(take_part() for _ in range(size)))
    assert run.has_used(".barrier/baton/")


@scenario("party", "Member")
async def party(run):
    async with run.user.party(run.name) as group, run.root.party(run.name):
        await group.wait_for(lambda members: len(members) == 2)


# Job queues


@scenario("queue", "Producer")
async def producer(run):
    queue = run.user.queue(run.name)
    await queue.put("now")
    first = await queue.put("later", delay=TTL, dedup_key="same")
    assert await queue.put("again", dedup_key="same") == first
    assert await queue.count() == 2


@scenario("queue", "Producer that uses no `delay`, `at` or `dedup_key`")
async def plain_producer(run):
    await run.user.queue(run.name).put("now", priority=1)
    assert await run.root.queue(run.name).count() == 1


@scenario("queue", "Worker, also of the dead-letter queue")
async def worker(run):
    source, queue = run.root.queue(run.name), run.user.queue(run.name, max_attempts=2)

    async def finish():
        async with queue.take(ttl=TTL):
            pass

    async def put_when_idle():
        await eventually_async(lambda: run.has_used(".queue/arrival"))
        await source.put("job")

    await together(finish(), put_when_idle())
    while not run.has_used(".queue/cutoffs/"):  # a worker writes it after a lost race
        await together(*(source.put("job") for _ in range(6)))
        await together(*(finish() for _ in range(6)))
    await source.put("job", dedup_key="same")
    for _ in range(2):
        async with queue.take(ttl=TTL) as job:
            await job.nack(delay=0.001)
    async with queue.failed.take(ttl=TTL) as job:
        await job.requeue()
    await finish()
    assert await source.count() == 0


# Atomic updates


@scenario("counter", "Writer")
async def counter_writer(run):
    counters = (etcd.counter(run.name, ttl=TTL) for etcd in (run.user, run.user, run.root))
    assert sorted(await together(*(each.add() for each in counters))) == [1, 2, 3]


@scenario("counter", "Reader")
async def counter_reader(run):
    await run.root.counter(run.name).add(5)
    assert await run.user.counter(run.name).value() == 5


@scenario("update", "Writer")
async def update(run):
    clients = run.user, run.user, run.root
    await together(*(etcd.update(run.name, lambda old: (old or b"") + b"+") for etcd in clients))
    assert (await run.root.get(run.name)).value == b"+++"


@scenario("transact", "Writer")
async def transact(run):
    async def append(tx):
        tx.put(run.name, (await tx.get(run.name) or b"") + await tx.get(f"{run.name}-in"))

    await run.root.put(f"{run.name}-in", "+")
    await together(*(etcd.transact(append) for etcd in (run.user, run.user, run.root)))
    assert (await run.root.get(run.name)).value == b"+++"


# Watch caches, service discovery and dynamic configuration


@scenario("mirror", "Reader")
async def watch_cache(run):
    async with run.user.mirror(f"{run.name}/") as cache:
        await run.root.put(f"{run.name}/k", "v")
        await cache.wait_for(len)


@scenario("register", "Instance")
async def register(run):
    async with run.user.register(run.name, "192.0.2.1:80", drain=0) as instance:
        assert instance.registered


@scenario("services", "Consumer, also through `grpc_channel`")
async def services(run):
    async with (
        run.user.services(run.name) as found,
        run.root.register(run.name, "192.0.2.1:80", drain=0),
    ):
        await found.wait_for(lambda each: each.instances)


@scenario("settings", "Application")
async def settings(run):
    releases = run.root.releases(run.name, env="prod")
    await releases.publish({"size": 1})
    async with run.user.settings(run.name, env="prod") as live:
        await releases.publish({"size": 2})
        await live.wait_for(lambda current: current["size"] == 2)
        await eventually_async(releases.users)


@dataclass
class Model:
    size: int = 0


@scenario("releases", "Publisher")
async def publisher(run):
    await run.root.releases(run.name, env="staging").publish({"size": 1})
    releases = run.user.releases(run.name, Model, env="prod")
    first = await releases.publish({"size": 2})
    await releases.promote((await releases.start_trial({"size": 3}, percent=10)).number)
    await releases.undo(2)
    await releases.end_trial(2)
    await releases.resume_trial(2)
    await releases.rollback(first.number)
    assert (await releases.copy_from("staging")).values == {"size": 1}


@scenario("releases", "Reader")
async def release_reader(run):
    for env in ("staging", "prod"):
        await run.root.releases(run.name, env=env).publish({"env": env})
    releases = run.user.releases(run.name, env="prod")
    assert await releases.history() == (await releases.current(),)
    assert await releases.diff(after_env="staging")
    assert await releases.users() == ()


# Mirroring


async def copy_keys(run, source, destination):
    prefixes = {"prefix": f"{run.name}/", "dest_prefix": f"{run.name}-to/"}
    await run.root.put(f"{run.name}/old", "v", ttl=600)
    async with source.make_mirror(destination, **prefixes) as mirror:
        await mirror.sync()
        await run.root.put(f"{run.name}/new", "v")
        await mirror.sync()
    assert await run.root.count(f"{run.name}-to/", prefix=True) == 2


@scenario("make_mirror", "User of the source")
async def mirror_source(run):
    await copy_keys(run, run.user, run.root)


@scenario("make_mirror", "User of the destination")
async def mirror_destination(run):
    await copy_keys(run, run.root, run.user)


@scenario("stop_mirror", "User of the destination")
async def stop_mirror(run):
    await copy_keys(run, run.root, run.root)
    assert not (await run.user.stop_mirror(f"{run.name}-to/")).stranded


# The tests


@pytest.fixture(scope="module", params=["etcd", "bundled"])
def server_kind(request):
    return request.param


@pytest.fixture(scope="module")
def endpoints(server_kind):
    with secured(server_kind=server_kind) as etcd:
        yield etcd.endpoints


async def add_user(root, name, grants):
    await together(root.auth.add_role(name), root.auth.add_user(name, "password"))
    await root.auth.grant_role(name, name)
    for entry, may_write in grants:
        key = fill_in(entry, name)
        await root.auth.grant_permission(name, key, prefix=key.endswith("/"), write=may_write)


async def first_denial(endpoints, play, grants):
    """Run a scenario as a new user until it ends or is denied. Return the denial, or None."""
    name, recorder = f"n{next(NUMBERS)}x", Recorder()
    connect = partial(AsyncClient, endpoints, timeout=DEADLINE_SECONDS)
    async with connect(username="root", password="root's") as root:
        await add_user(root, name, grants)
        async with connect(username=name, password="password", interceptors=[recorder]) as user:
            task = asyncio.create_task(play(Run(root, user, recorder, name)))
            async with asyncio.timeout(DEADLINE_SECONDS):
                await asyncio.wait([task, recorder.denial], return_when=asyncio.FIRST_COMPLETED)
            task.cancel()
            [outcome] = await asyncio.gather(task, return_exceptions=True)
    if recorder.denial.done():
        return recorder.denial.result()
    while isinstance(outcome, ExceptionGroup):
        outcome = outcome.exceptions[0]
    if outcome is None or isinstance(outcome, PermissionDenied):  # interceptors see no watches
        return outcome
    raise outcome


def weakened(grants):
    """Yield the grants without each entry, and with each writable entry made read-only."""
    for entry, may_write in grants:
        others = [each for each in grants if each[0] != entry]
        yield others
        if may_write:
            yield [*others, (entry, False)]


def test_every_recipe_has_a_row_and_every_row_a_scenario():
    assert {recipe for recipe, _ in TABLE} == {each.recipe for each in WORKLOADS.values()}
    assert TABLE.keys() == SCENARIOS.keys()


each_row = pytest.mark.parametrize("row", SCENARIOS, ids=lambda row: SCENARIOS[row].__name__)


@pytest.mark.process
@each_row
def test_a_row_is_enough_for_its_recipe(endpoints, transport, row):
    assert asyncio.run(first_denial(endpoints, SCENARIOS[row], TABLE[row])) is None


@pytest.mark.process
@pytest.mark.slow
@each_row
def test_a_recipe_needs_every_entry_of_its_row(endpoints, server_kind, transport, row):
    if is_etcd_before(server_kind, "3.5.36") and (EXACTLY_ONCE_PREFIX, True) in TABLE[row]:
        skip_as_not_applicable("old releases do not check an exactly-once write's nested Txn")
    for grants in weakened(TABLE[row]):
        denial = asyncio.run(first_denial(endpoints, SCENARIOS[row], grants))
        assert denial, f"{grants} is enough"
        assert denial.needs
