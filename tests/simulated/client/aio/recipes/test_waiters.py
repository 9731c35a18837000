"""The cost of semaphore and barrier waiters, and their liveness under faults."""

import asyncio
import json
from contextlib import AsyncExitStack, asynccontextmanager

import pytest

from etcd_pinwheel import AsyncClient, ClaimLost, ClientClosed, WaitTimedOut
from etcd_pinwheel.client.aio.recipes.barrier_waiter import MAX_BACKOFF_SECONDS
from etcd_pinwheel.client.interceptors import Code
from etcd_pinwheel.client.recipes.barrier_rounds import BACKUPS, MAX_COUNT_WITHOUT_BATON
from etcd_pinwheel.client.recipes.lock_queue import MAX_WATCHES
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from tests.support.client.interceptors import interceptor
from tests.support.effort import scaled
from tests.support.faults.simulated import PROMPT, RECONNECT, outage, raises_after, simulated
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

pytestmark = simulated(size=1)

TTL = 600
STEP = 0.15
"""Longer than a watch takes to catch up, so that no two departures share one wakeup."""
LARGE = MAX_COUNT_WITHOUT_BATON + 1
CROWD = scaled(36, 200)
ORDERS = {
    "oldest first": lambda _, items: items[0],
    "newest first": lambda _, items: items[-1],
    "random": lambda cluster, items: cluster.random.choice(items),
}
each_crowd = pytest.mark.parametrize(
    ("clients", "order"),
    [*(("one client", order) for order in ORDERS), ("a client each", "random")],
)


def events(cluster):
    return cluster[0]._serving.store.events_sent


def reads(cluster):
    rpcs = cluster.received().rpcs
    return rpcs["Txn"] + rpcs["Range"]


@asynccontextmanager
async def crowd(cluster, etcd, clients):
    """Yield the client of each participant."""
    async with AsyncExitStack() as stack:
        if clients == "one client":
            yield [etcd] * CROWD
        else:
            own = (AsyncClient(cluster.endpoints) for _ in range(CROWD))
            yield [await stack.enter_async_context(client) for client in own]


async def start(work):
    task = asyncio.create_task(work)
    await asyncio.sleep(0.02)
    return task


async def done(tasks, seconds=STEP):
    """Return which tasks have finished after a while, and raise their errors."""
    await asyncio.sleep(seconds)
    return [task.done() and (task.result(), True)[1] for task in tasks]


async def plant(client, prefix):
    """Write the key of a participant that does nothing else, and return its lease."""
    lease = await client.leases.grant(TTL)
    await client.put(f"{prefix}{lease.id:x}", lease=lease)
    return lease


# Semaphores


async def drain(cluster, queue, slots, order, *, gives_up=0.0):
    """Release each claim, and check each time that exactly the oldest ones hold."""
    while queue:
        holders = min(slots, len(queue))
        expected = [True] * holders + [False] * (len(queue) - holders)
        assert await done([task for _, task in queue]) == expected
        if queue[slots:] and cluster.random.random() < gives_up:
            chosen = cluster.random.choice(queue[slots:])
            chosen[1].cancel()
        else:
            chosen = ORDERS[order](cluster, queue[:slots])
            await chosen[0].release()
        queue.remove(chosen)


async def line_up(locks):
    return [(lock, await start(lock.open())) for lock in locks]


@pytest.mark.sampled(cases=1)
@each_crowd
async def test_a_semaphore_waiter_gets_few_events(cluster, etcd, clients, order):
    async with crowd(cluster, etcd, clients) as everyone:
        locks = [client.semaphore("s", 4, ttl=TTL) for client in everyone]
        await drain(cluster, await line_up(locks), 4, order)
    assert events(cluster) <= 5 * CROWD


async def test_many_slots_take_few_watches(cluster, etcd):
    slots, waiters = 24, 8
    queue = await line_up([etcd.semaphore("s", slots, ttl=TTL) for _ in range(slots + 1)])
    before = cluster.received().messages
    queue += await line_up([etcd.semaphore("s", slots, ttl=TTL) for _ in range(waiters)])
    others = 4  # a watch on the own key, and the lease
    assert cluster.received().messages - before <= waiters * (2 * MAX_WATCHES + others)
    await drain(cluster, queue, slots, "oldest first")
    assert events(cluster) <= 2 * waiters


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("slots", [1, 3, 9])
async def test_admission_is_exact_with_any_lease_ids_and_withdrawals(cluster, etcd, slots):
    async with AsyncExitStack() as stack:
        ids = cluster.random.sample(range(1, 2**20), 28)
        leases = [await stack.enter_async_context(etcd.lease(TTL, id=each)) for each in ids]
        queue = await line_up([etcd.semaphore("s", slots, lease=lease) for lease in leases])
        await drain(cluster, queue, slots, "random", gives_up=0.4)


async def test_hung_claims_take_only_their_own_slots(etcd):
    holders = [await etcd.semaphore("s", 4, ttl=TTL).open() for _ in range(4)]
    for _ in range(3):
        await plant(etcd, "s/")
    waiter = await start(etcd.semaphore("s", 4, ttl=TTL).open())
    for holder in holders:
        assert await done([waiter]) == [False]
        await holder.release()
    assert await done([waiter]) == [True]


async def test_a_semaphore_may_have_any_number_of_slots(etcd):
    async with etcd.semaphore("s", 2**63), etcd.semaphore("s", 2**63, timeout=0):
        assert await etcd.count("s/", prefix=True) == 2


async def test_a_lock_changes_hands_without_waiting_for_watches_to_catch_up(cluster, etcd):
    async def take_turns():
        for _ in range(10):
            async with etcd.lock("l", ttl=TTL):
                await etcd.put("other", "traffic")

    before = reads(cluster)
    assert all(await done([asyncio.create_task(take_turns()) for _ in range(3)], 0.3))
    assert reads(cluster) - before <= 3 * 30 + 5


async def test_a_timeout_names_the_holder_that_a_withdrawal_revealed(etcd):
    first = await etcd.lock("l", ttl=TTL).open()
    second, third = await line_up([etcd.lock("l", ttl=TTL) for _ in range(2)])
    waiter = await start(etcd.lock("l", ttl=TTL, timeout=1).open())
    await first.release()
    third[1].cancel()
    with pytest.raises(WaitTimedOut) as caught:
        await waiter
    assert caught.value.holder.key == second[0].key


# Double barriers

ARRIVED = "b.barrier/arrived/"


async def arrive(client, count, **options):
    barrier = client.double_barrier("b", count, ttl=TTL, **options)
    return barrier, await start(barrier.enter())


async def leave_together(cluster, inside, order):
    """Let the participants leave one by one, and check that none returns before the last."""
    leaving = []
    while inside:
        assert not any(await done(leaving))
        inside.remove(barrier := ORDERS[order](cluster, inside))
        leaving.append(await start(barrier.leave()))
    assert all(await done(leaving))


@pytest.mark.sampled(cases=2)
@each_crowd
async def test_a_double_barrier_participant_gets_few_events(cluster, etcd, clients, order):
    async with crowd(cluster, etcd, clients) as (*early, last):
        arrivals = [await arrive(client, CROWD) for client in early]
        assert not any(await done([task for _, task in arrivals]))
        arrivals.append(await arrive(last, CROWD))
        assert all(await done([task for _, task in arrivals]))
        await leave_together(cluster, [barrier for barrier, _ in arrivals], order)
    assert events(cluster) <= 5 * CROWD


async def test_a_surplus_enters_round_by_round_with_few_events(cluster, etcd):
    waiting = [await arrive(etcd, 3) for _ in range(CROWD // 3 * 3)]
    while waiting:
        assert await done([task for _, task in waiting]) == [True] * 3 + [False] * len(waiting[3:])
        await leave_together(cluster, [barrier for barrier, _ in waiting[:3]], "random")
        del waiting[:3]
    assert events(cluster) <= 8 * CROWD


async def test_a_burst_of_participants_causes_few_writes(cluster, etcd):
    async def take_part():
        for _ in range(2):
            async with etcd.double_barrier("b", CROWD, ttl=TTL):
                pass

    await etcd.put("warm", "up")
    before = cluster[0]._serving.applier.index
    assert all(await done([asyncio.create_task(take_part()) for _ in range(CROWD)], 1))
    assert cluster[0]._serving.applier.index - before <= 2 * (3 * CROWD + 10)


@pytest.mark.parametrize("hung", [1, BACKUPS])
async def test_a_round_starts_although_the_last_arrivals_hang(etcd, hung):
    tasks = [(await arrive(etcd, 3 + hung))[1] for _ in range(3)]
    for _ in range(hung):
        await plant(etcd, ARRIVED)
    assert all(await done(tasks))


@pytest.mark.parametrize("hung", [BACKUPS + 1, 12])
async def test_a_round_starts_before_any_number_of_hung_arrivals_expire(etcd, hung):
    ttl = 10
    entering = await start(etcd.double_barrier("b", 1 + hung, ttl=ttl).enter())
    assert await done([entering], 2 * ttl) == [False]
    for _ in range(hung):
        await plant(etcd, ARRIVED)
    assert await done([entering], ttl / 2 + STEP) == [True]


async def test_a_round_starts_when_arrivals_that_all_crashed_are_replaced(etcd):
    count = BACKUPS + 2
    tasks = [(await arrive(etcd, count))[1]]
    for lease in [await plant(etcd, ARRIVED) for _ in range(count - 1)]:
        await etcd.leases.revoke(lease)
    tasks += [(await arrive(etcd, count))[1] for _ in range(count - 1)]
    assert all(await done(tasks))


async def test_a_wait_does_not_time_out_if_enough_have_arrived(etcd):
    _, entering = await arrive(etcd, BACKUPS + 2, timeout=PROMPT)
    for _ in range(BACKUPS + 1):
        await plant(etcd, ARRIVED)
    assert await done([entering]) == [True]


@pytest.mark.parametrize("count", [6, LARGE])
@pytest.mark.parametrize("survivors", [1, 4])
async def test_a_round_ends_although_the_others_crash(cluster, etcd, count, survivors):
    crashed = [await plant(etcd, ARRIVED) for _ in range(count - survivors)]
    arrivals = [await arrive(etcd, count) for _ in range(survivors)]
    assert all(await done([task for _, task in arrivals]))
    leaving = [await start(barrier.leave()) for barrier, _ in arrivals]
    for lease in reversed(crashed):
        assert not any(await done(leaving))
        await etcd.leases.revoke(lease)
    assert all(await done(leaving))


async def fill(etcd, count):
    """Return the barrier of each participant of a round, by its key."""
    arrivals = [await arrive(etcd, count) for _ in range(count)]
    assert all(await done([task for _, task in arrivals]))
    found = await etcd.range(ARRIVED, prefix=True, sort_by="create_revision", order="ascend")
    return {kv.key: barrier for kv, (barrier, _) in zip(found, arrivals, strict=True)}


async def carrier(etcd):
    (baton,) = await etcd.range("b.barrier/baton/", prefix=True)
    return ARRIVED.encode() + b"%x" % baton.lease


async def test_waiters_read_nothing_for_half_a_ttl(connect):
    calls = []
    etcd = connect(interceptors=[interceptor(before=calls.append)])
    *early, last = (await fill(etcd, LARGE)).values()
    tasks = [await start(barrier.leave()) for barrier in early]
    tasks.append(await start(etcd.double_barrier("other", LARGE, ttl=TTL).enter()))
    await asyncio.sleep(STEP)
    calls.clear()
    assert not any(await done(tasks, 20))
    assert not [call for call in calls if "KV/" in repr(call)]
    tasks.pop().cancel()
    await last.leave()
    assert all(await done(tasks))


async def test_a_double_barrier_sends_no_read_only_transaction(cluster, etcd):
    """Canceling one crashes etcd 3.5.0 to 3.5.4."""
    inside = await fill(etcd, 3)
    before = cluster.received().rpcs["Txn"]
    await leave_together(cluster, list(inside.values()), "random")
    assert cluster.received().rpcs["Txn"] == before


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("exit_by", ["leaving", "raising"])
async def test_a_round_ends_at_once_although_each_carrier_goes_first(cluster, etcd, exit_by):
    inside, leaving = await fill(etcd, LARGE), []
    while inside:
        assert not any(await done(leaving))
        barrier = inside.pop(await carrier(etcd))
        if exit_by == "raising" and len(inside) < 6 and len(leaving) > LARGE / 2:
            await barrier.__aexit__(RuntimeError, RuntimeError(), None)
        else:
            leaving.append(await start(barrier.leave()))
    assert all(await done(leaving))
    assert [kv.key for kv in await etcd.range("b.barrier/", prefix=True)] == [b"b.barrier/entered"]


async def test_deleting_the_key_of_a_hung_carrier_ends_the_round(etcd):
    inside = await fill(etcd, LARGE)
    del inside[hung := await carrier(etcd)]
    leaving = [await start(barrier.leave()) for barrier in inside.values()]
    assert not any(await done(leaving))
    await etcd.delete(hung)
    assert all(await done(leaving))


async def test_a_participant_that_may_not_write_the_baton_never_gets_it(cluster, connect):
    await enable_auth(cluster)
    root, alice = connect(**ROOT), connect(**ALICE)
    await root.auth.grant_permission("alice", "b.barrier/", prefix=True, write=False)
    await root.auth.grant_permission("alice", ARRIVED, prefix=True)
    await root.auth.grant_permission("alice", "b.barrier/entered")
    await alice.get("a")
    arrivals = [await arrive(alice, LARGE) for _ in range(LARGE - 1)]
    await asyncio.sleep(1)
    arrivals.append(await arrive(root, LARGE))
    assert all(await done([task for _, task in arrivals], 1))
    await leave_together(cluster, [barrier for barrier, _ in arrivals], "oldest first")


async def test_a_new_list_does_not_end_the_round(etcd):
    first, second = (await fill(etcd, 2)).values()
    leaving = await start(first.leave())
    await etcd.put("b.barrier/entered", (await etcd.get("b.barrier/entered")).value)
    assert await done([leaving]) == [False]
    await second.leave()
    assert await done([leaving]) == [True]


async def test_a_listed_waiter_whose_lease_has_ended_does_not_enter(cluster, etcd, direct):
    _, entering = await arrive(etcd, 2)
    (own,) = await direct.range(ARRIVED, prefix=True)
    with outage(cluster):
        await direct.double_barrier("b", 2, ttl=TTL).enter()
        await direct.leases.revoke(own.lease)
        await cluster.compact()
    with pytest.raises(ClaimLost):
        await done([entering], RECONNECT)


@pytest.mark.parametrize("position", range(3))
async def test_a_withdrawn_arrival_does_not_count(etcd, position):
    tasks = [(await arrive(etcd, 4))[1] for _ in range(3)]
    tasks.pop(position).cancel()
    await asyncio.sleep(PROMPT)
    tasks.append((await arrive(etcd, 4))[1])
    assert not any(await done(tasks))
    tasks.append((await arrive(etcd, 4))[1])
    assert all(await done(tasks))
    assert len(json.loads((await etcd.get("b.barrier/entered")).value)) == 4


async def test_a_waiter_far_back_moves_up_when_others_withdraw(cluster, etcd):
    inside = [(await arrive(etcd, 2))[0] for _ in range(2)]
    waiting = [(await arrive(etcd, 2))[1] for _ in range(9)]
    while len(waiting) > 2:
        waiting.pop(cluster.random.randrange(len(waiting) - 1)).cancel()
        assert not any(await done(waiting))
    await leave_together(cluster, inside, "random")
    assert all(await done(waiting))


async def test_a_waiter_whose_key_is_deleted_raises(etcd):
    _, entering = await arrive(etcd, 3)
    await etcd.delete(ARRIVED, prefix=True)
    with pytest.raises(ClaimLost):
        await done([entering])


async def test_an_outage_ends_in_a_timeout(cluster, etcd):
    _, entering = await arrive(etcd, 3, timeout=10)
    with outage(cluster), pytest.raises(WaitTimedOut, match="with 1 of 3 participants"):
        await done([entering], 12)


async def test_leaving_times_out(etcd):
    await plant(etcd, ARRIVED)
    barrier, entering = await arrive(etcd, 2, timeout=3)
    await entering
    with raises_after(3, WaitTimedOut, match="other participants"):
        await barrier.leave()


# Barriers


async def test_a_barrier_that_closes_again_releases_its_waiters(cluster, etcd, direct):
    gate = direct.barrier("gate")
    await gate.hold()
    for is_compacted in (False, True):
        waiter = await start(etcd.barrier("gate").wait())
        with outage(cluster):
            await gate.release()
            await gate.hold()
            await direct.put("later", "write")
            if is_compacted:
                await cluster.compact()
        assert await done([waiter], RECONNECT) == [True]


@pytest.mark.parametrize("bump", [0, 1000])
@pytest.mark.parametrize("was_held", [False, True])
async def test_a_barrier_follows_a_restore(cluster, etcd, direct, bump, was_held):
    gate = direct.barrier("gate")
    if was_held:
        await gate.hold()
    snapshot = await cluster.snapshot()
    await gate.hold()
    waiter = await start(etcd.barrier("gate").wait())
    await cluster.restore(snapshot, bump_revision=bump)
    assert await done([waiter], 10) == [not was_held]
    await gate.release()
    assert await done([waiter]) == [True]


@pytest.mark.parametrize("seconds", [0.1, 30])
async def test_a_barrier_times_out_on_time_during_an_outage(cluster, etcd, seconds):
    await etcd.barrier("gate").hold()
    with raises_after(seconds, WaitTimedOut, match="still closed"):
        waiter = await start(etcd.barrier("gate").wait(timeout=seconds))
        with outage(cluster):
            await waiter


@pytest.mark.parametrize(
    "error", [RuntimeError("circuit open"), AttemptFailed(Code.PERMISSION_DENIED, "denied")]
)
async def test_barrier_waits_outlast_rejected_reads(cluster, connect, direct, error):
    def reject(_):
        if is_rejecting:
            raise error

    is_rejecting, etcd = False, connect(interceptors=[interceptor(before=reject)])
    await direct.barrier("gate").hold()
    other = await plant(direct, ARRIVED)
    inside, entering = await arrive(etcd, 2)
    await entering
    waits = etcd.barrier("gate").wait(), etcd.double_barrier("c", 2, ttl=TTL).enter()
    tasks = [await start(wait) for wait in (*waits, inside.leave())]
    with outage(cluster):
        is_rejecting = True
    assert not any(await done(tasks, 10))
    is_rejecting = False
    await direct.barrier("gate").release()
    await direct.leases.revoke(other)
    await plant(direct, "c.barrier/arrived/")
    assert all(await done(tasks, 2 * MAX_BACKOFF_SECONDS))


async def test_closing_the_client_ends_barrier_waits(connect, direct):
    etcd = connect()
    await direct.barrier("gate").hold()
    await plant(direct, ARRIVED)
    inside, entering = await arrive(etcd, 2)
    await entering
    waits = etcd.barrier("gate").wait(), etcd.double_barrier("c", 2, ttl=TTL).enter()
    tasks = [await start(wait) for wait in (*waits, inside.leave())]
    await etcd.close()
    for task in tasks:
        with pytest.raises(ClientClosed):
            await done([task])


# Lost history


async def test_waiters_catch_up_after_a_compaction(cluster, etcd, direct):
    claims = [await plant(direct, "s/") for _ in range(5)]
    waiter = await start(etcd.semaphore("s", 2, ttl=TTL).open())
    barrier, entering = await arrive(etcd, 3)

    async def unseen(*changes):
        with outage(cluster):
            results = [await change for change in changes]
            await direct.put("later", "write")
            await cluster.compact()
        return results

    others = await unseen(
        plant(direct, ARRIVED), plant(direct, ARRIVED), *map(direct.leases.revoke, claims[:4])
    )
    assert all(await done([waiter, entering], RECONNECT))
    leaving = await start(barrier.leave())
    await unseen(*map(direct.leases.revoke, others[:2]))
    assert await done([leaving], RECONNECT) == [True]


@pytest.mark.parametrize("bump", [0, 1000])
async def test_a_restore_takes_a_waiter_back_to_the_earlier_round(cluster, etcd, direct, bump):
    first = await plant(direct, ARRIVED)
    inside, entering = await arrive(direct, 2)
    await entering
    _, late = await arrive(etcd, 2)
    snapshot = await cluster.snapshot()
    await direct.leases.revoke(first)
    _, lost = await arrive(etcd, 2)
    await cluster.restore(snapshot, bump_revision=bump)
    with pytest.raises(ClaimLost):
        await done([lost], 10)
    _, partner = await arrive(etcd, 2)
    leaving = await start(inside.leave())
    assert not any(await done([late, partner, leaving])), "the first participant is back"
    await direct.leases.revoke(first)
    assert all(await done([late, partner, leaving]))
