"""At least one workload for each recipe, in the order of the table in the manual.

A workload calls its recipe as ``etcd.<recipe>(...)``, and checks that the work was really done.
"""

import asyncio
from contextlib import suppress

from .measure import SETTLE_SECONDS, Workload

WORKLOADS: dict[str, Workload] = {}
TTL = 600
"""Long enough that no lease is renewed, because that is a cost per second and not per operation."""
SLOTS = 4
FSYNC_SECONDS, JOB_SECONDS = 0.01, 0.1
CHANGES = 3
REPORT_SECONDS = 2
"""Long enough for a new instance to report its settings."""


def workload(recipe, operation, *, linear=()):
    def register(function):
        WORKLOADS[function.__name__] = Workload(function, recipe, operation, linear)
        return function

    return register


async def each_client(run, operate):
    """Count one call of ``operate(etcd)`` by each participant."""
    clients = await run.clients()

    async def arrive(etcd, delay):
        await asyncio.sleep(delay)
        return await operate(etcd)

    async with run.counting(run.n):
        return await asyncio.gather(*map(arrive, clients, run.delays(), strict=False))


def arrival_seconds(run):
    """Return the time from the start of ``counting`` until every participant has arrived."""
    return max(run.delays()) + SETTLE_SECONDS


async def queue_up(run, operate, unblock):
    """Like ``each_client``, but call ``unblock`` once all participants are waiting."""
    arrived = asyncio.Event()

    async def unblock_later():
        await arrived.wait()
        await asyncio.sleep(arrival_seconds(run))
        await unblock()

    async def arrive(etcd):
        arrived.set()
        return await operate(etcd)

    run.start(unblock_later())
    return await each_client(run, arrive)


# Locks and elections


async def take_turns(run, claim, slots=1):
    """Have all participants wait for ``claim(etcd)``, and return the largest number of holders."""
    first = await run.client()
    held, holders, counts = [await claim(first).open() for _ in range(slots)], [], []

    async def release():
        for each in held:
            await each.__aexit__(None, None, None)

    async def use(etcd):
        async with claim(etcd):
            holders.append(etcd)
            counts.append(len(holders))
            await asyncio.sleep(run.cluster.random.uniform(0.02, 0.04))  # so they end out of order
            holders.remove(etcd)

    await queue_up(run, use, release)
    return max(counts)


@workload("lock", "Wait, acquire and release")
async def lock(run):
    assert await take_turns(run, lambda etcd: etcd.lock("door", ttl=TTL)) == 1


@workload("lock", "The same, if four in five are `shared`")
async def shared_lock(run):
    shared = (position % 5 > 0 for position in range(run.n + 1))
    assert await take_turns(run, lambda etcd: etcd.lock("door", ttl=TTL, shared=next(shared))) > 1


@workload("semaphore", f"Wait, acquire and release one of {SLOTS} slots")
async def semaphore(run):
    holders = await take_turns(run, lambda etcd: etcd.semaphore("gpu", SLOTS, ttl=TTL), SLOTS)
    assert holders == SLOTS


@workload("election", "Campaign, lead and resign")
async def election(run):
    assert await take_turns(run, lambda etcd: etcd.election("boss").campaign(ttl=TTL)) == 1


@workload("election", "Replace the leader of n `run` tasks")
async def election_tasks(run):
    leaders = asyncio.Queue()

    async def compete(etcd):
        async def work(leadership):
            leaders.put_nowait(task)
            await leadership.lost.wait()

        task = etcd.election("boss").run(work, ttl=TTL)
        await task.open()

    await asyncio.gather(*map(compete, await run.clients()))
    leader = await leaders.get()
    async with run.counting(CHANGES):
        for _ in range(CHANGES):
            await leader.close()
            leader = await leaders.get()


@workload("election", "Replace a leader that n clients `observe`", linear=("events",))
async def election_observers(run):
    etcd = await run.client()
    terms = [etcd.election("boss").campaign(str(term), ttl=TTL) for term in range(CHANGES + 1)]
    await terms[0].open()
    watches = [await each.election("boss").observe().open() for each in await run.clients()]
    async with run.counting(CHANGES):
        for term in range(1, CHANGES + 1):
            await terms[term - 1].resign()
            await terms[term].open()
            for watch in watches:
                while not watch.leader or watch.leader.text != str(term):
                    await watch.next_leader()


@workload("once", "Call it on one of n machines")
async def once(run):
    async def work(_):
        await asyncio.sleep(arrival_seconds(run))

    ran = await each_client(run, lambda etcd: etcd.once("report", work, period="1", ttl=TTL))
    assert sum(ran) == 1


# Barriers and parties


@workload("barrier", "Wait until it is released")
async def barrier(run):
    gate = (await run.client()).barrier("gate")
    await gate.hold()
    releasing = asyncio.Event()

    async def release():
        releasing.set()
        await gate.release()

    async def wait(etcd):
        await etcd.barrier("gate").wait()
        assert releasing.is_set()

    await queue_up(run, wait, release)


@workload("double_barrier", "Enter and leave")
async def double_barrier(run):
    work_seconds, entered, finished = run.delays(), [], []

    async def take_part(etcd):
        async with etcd.double_barrier("round", run.n, ttl=TTL):
            entered.append(etcd)
            await asyncio.sleep(SETTLE_SECONDS + work_seconds.pop())
            assert len(entered) == run.n
            finished.append(etcd)
        assert len(finished) == run.n

    await each_client(run, take_part)


@workload("party", "Join and leave a group of n", linear=("events",))
async def party(run):
    members = [await etcd.party("group", ttl=TTL).open() for etcd in await run.clients()]
    etcd = await run.client()
    async with run.counting(CHANGES):
        for _ in range(CHANGES):
            async with etcd.party("group", ttl=TTL):
                await all_see(members, lambda group: len(group) == run.n + 1)
            await all_see(members, lambda group: len(group) == run.n)


async def all_see(caches, condition):
    for cache in caches:
        await cache.wait_for(condition)


# Job queues


async def start_workers(run, queue_of, handle, ready=None):
    """Have each participant pass jobs to ``handle``. Return a queue of the finished jobs."""
    finished = asyncio.Queue()

    async def work(queue, lease):
        if ready:
            await ready.wait()
        while True:
            with suppress(ConnectionError):
                async with queue.take(lease=lease) as job:
                    await handle(job)
                finished.put_nowait(job.text)

    async def start(etcd):
        run.start(work(queue_of(etcd), await etcd.lease(TTL).open()))

    await asyncio.gather(*map(start, await run.clients()))
    return finished


@workload("queue", "`put` a job")
async def queue_put(run):
    assert len(set(await each_client(run, lambda etcd: etcd.queue("q").put("job")))) == run.n


@workload("queue", "`put` with the same `dedup_key` as the others")
async def queue_put_unique(run):
    ids = await each_client(run, lambda etcd: etcd.queue("q").put("job", dedup_key="same"))
    assert len(set(ids)) == 1


@workload("queue", "`take` and finish a job from a backlog")
async def queue_backlog(run):
    jobs, ready, producer = 5 * run.n, asyncio.Event(), (await run.client()).queue("q")
    await asyncio.gather(*(producer.put(str(job)) for job in range(jobs + 2 * run.n)))
    finished = await start_workers(
        run, lambda etcd: etcd.queue("q"), lambda _: asyncio.sleep(JOB_SECONDS), ready
    )
    run.cluster[0].slow_disk(FSYNC_SECONDS)
    async with run.counting(jobs, settle=False):
        ready.set()
        assert len({await finished.get() for _ in range(jobs)}) == jobs


async def feed_idle_workers(run, queue_of, *, attempts=1, **options):
    async def handle(job):
        await asyncio.sleep(0.01)
        if job.attempts < attempts:
            raise ConnectionError("try again")

    finished = await start_workers(run, queue_of, handle)
    producer = queue_of(await run.client())
    async with run.counting(CHANGES, settle=False):
        for job in map(str, range(CHANGES)):
            await producer.put(job, **options)
            assert await finished.get() == job
            await asyncio.sleep(SETTLE_SECONDS)


@workload("queue", "`put`, `take` and finish a job, with n idle workers", linear=("events",))
async def queue_idle(run):
    await feed_idle_workers(run, lambda etcd: etcd.queue("q"))


@workload("queue", "The same with a `delay`", linear=("events",))
async def queue_delayed(run):
    await feed_idle_workers(run, lambda etcd: etcd.queue("q"), delay=0.3)


@workload("queue", "The same with one retry after a `retry_delay`", linear=("events",))
async def queue_retried(run):
    await feed_idle_workers(run, lambda etcd: etcd.queue("q", retry_delay=0.3), attempts=2)


# Atomic updates


async def tasks_of_one_client(run, increment):
    """Count three increments of the key ``total`` by each of n tasks."""
    etcd = await run.client()
    run.cluster[0].slow_disk(FSYNC_SECONDS)

    async def work():
        for _ in range(CHANGES):
            await increment(etcd)

    async with run.counting(CHANGES * run.n):
        await asyncio.gather(*(work() for _ in range(run.n)))
    assert int((await etcd.get("total")).value) == CHANGES * run.n


def plus_one(value):
    return str(int(value or 0) + 1)


@workload("counter", "`add`, from n tasks of one client")
async def counter(run):
    await tasks_of_one_client(run, lambda etcd: etcd.counter("total").add(1))


@workload("counter", "`add`, from n clients at once", linear=("writes", "messages"))
async def counter_of_many_clients(run):
    clients = await run.clients()
    async with run.counting(run.n):
        totals = await asyncio.gather(*(etcd.counter("total").add(1) for etcd in clients))
    assert sorted(totals) == list(range(1, run.n + 1))


@workload("update", "Change one key, from n tasks of one client")
async def update(run):
    await tasks_of_one_client(run, lambda etcd: etcd.update("total", plus_one))


@workload("transact", "Change one key, from n tasks of one client")
async def transact(run):
    async def increment(tx):
        tx.put("total", plus_one(await tx.get("total")))

    await tasks_of_one_client(run, lambda etcd: etcd.transact(increment))


# Watch caches, service discovery and dynamic configuration


@workload("mirror", "Open a watch cache")
async def mirror_open(run):
    await (await run.client()).put("data/key", "value")
    caches = await each_client(run, lambda etcd: etcd.mirror("data/").open())
    assert all(len(cache) == 1 for cache in caches)


@workload("mirror", "Change a key in n caches", linear=("events",))
async def mirror_change(run):
    caches = [await etcd.mirror("data/").open() for etcd in await run.clients()]
    writer = await run.client()
    async with run.counting(CHANGES):
        for count in range(1, CHANGES + 1):
            await writer.put(f"data/{count}", "value")
            await all_see(caches, lambda cache, count=count: len(cache) == count)


@workload("register", "Register and deregister one of n instances")
async def register(run):
    ports = iter(range(1, run.n + 1))

    async def serve(etcd):
        async with etcd.register("web", f"192.0.2.1:{next(ports)}", ttl=TTL, drain=0) as instance:
            await asyncio.sleep(arrival_seconds(run))
            assert instance.registered

    await each_client(run, serve)


@workload("services", "The same for an instance with n consumers", linear=("events",))
async def services(run):
    consumers = [await etcd.services("web").open() for etcd in await run.clients()]
    server = await run.client()
    async with run.counting(CHANGES):
        for _ in range(CHANGES):
            async with server.register("web", "192.0.2.1:80", ttl=TTL, drain=0):
                await all_see(consumers, lambda found: found.instances)
            await all_see(consumers, lambda found: not found.instances)


@workload("settings", "Start one of n instances")
async def settings(run):
    history = (await run.client()).releases("app")
    await history.publish({"size": 1})
    names = map(str, range(run.n))

    async def start(etcd):
        loaded = await etcd.settings("app", instance=next(names)).open()
        assert loaded.current["size"] == 1
        await asyncio.sleep(REPORT_SECONDS)

    await each_client(run, start)
    assert len(await history.users()) == run.n


@workload("releases", "`publish` to n instances", linear=("writes", "events", "messages"))
async def releases(run):
    etcd = await run.client()
    await etcd.releases("app").publish({"size": 0})
    instances = [
        await each.settings("app", instance=str(name)).open()
        for name, each in enumerate(await run.clients())
    ]
    await asyncio.sleep(REPORT_SECONDS)
    async with run.counting(CHANGES):
        for size in range(1, CHANGES + 1):
            await etcd.releases("app").publish({"size": size})
            await all_see(instances, lambda current, size=size: current["size"] == size)
            await asyncio.sleep(SETTLE_SECONDS)


# Mirroring


@workload("make_mirror", "Write a key and copy it, with n writers")
async def make_mirror(run):
    etcd, destination = await run.client(), await run.client()
    keys = (f"data/{key}" for key in range(run.n))
    async with etcd.make_mirror(destination, prefix="data/", dest_prefix="copy/") as mirror:
        await mirror.sync()
        await each_client(run, lambda writer: writer.put(next(keys), "value"))
        assert mirror.copied == run.n


@workload("stop_mirror", "Stop one of n mirrors without leased keys")
async def stop_mirror(run):
    source, destination = await run.client(), await run.client()
    prefixes = [f"copy/{position}/" for position in range(run.n)]
    for prefix in prefixes:
        async with source.make_mirror(destination, prefix="data/", dest_prefix=prefix) as mirror:
            await mirror.sync()
    assert all(await each_client(run, lambda etcd: etcd.stop_mirror(prefixes.pop())))
