"""Concurrent atomic updates by the tasks or threads of one client."""

import asyncio
import math
from collections import Counter
from contextlib import suppress
from contextvars import ContextVar
from itertools import pairwise

import pytest

from etcd_pinwheel import (
    Client,
    EtcdError,
    Interceptor,
    NotSent,
    OutcomeUnknown,
    PermissionDenied,
    Refused,
    WaitTimedOut,
)
from etcd_pinwheel.client.aio.drivers.core import AsyncCore
from etcd_pinwheel.client.aio.kv import AsyncKV
from etcd_pinwheel.client.aio.recipes import transaction, turns
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import AuthenticateRequest
from tests.support.faults.simulated import now, outage, simulated
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

pytestmark = simulated(size=1)

CALLERS = 20
FSYNC = 0.05


def increment(old):
    return b"%d" % (int(old or 0) + 1)


async def increment_in(tx, key="n"):
    tx.put(key, new := increment(await tx.get(key)))
    return new


INCREMENTS = {
    "add": lambda etcd, **options: etcd.counter("n").add(**options),
    "update": lambda etcd, **options: etcd.update("n", increment, **options),
    "transact": lambda etcd, **options: etcd.transact(increment_in, **options),
}
each_kind = pytest.mark.parametrize("call", INCREMENTS.values(), ids=list(INCREMENTS))


@pytest.fixture
def slow(cluster, connect):
    """Provide a factory for a client that has its marker, on a member with a slow disk."""
    clients = []

    async def create(**settings):
        clients.append(etcd := connect(**settings))
        await etcd.counter("a/warm").add()
        cluster[0].slow_disk(FSYNC)
        return etcd

    yield create
    assert not any(each._core.shared.singletons[turns._Lines].by_name for each in clients)


@pytest.fixture
def no_backoff(monkeypatch):
    """Remove the random pause after a conflict, for a test that limits the time of the rest."""
    monkeypatch.setattr(transaction, "pause_seconds", lambda *_: 0.0)


def sent(cluster, rpc="Txn"):
    return cluster.received().rpcs.get(rpc, 0)


caller = ContextVar("caller", default=None)


async def as_caller(name, call):
    caller.set(name)
    return await call


def together(calls):
    return asyncio.gather(*calls, return_exceptions=True)


async def start(calls, seconds=FSYNC / 5):
    """Start each call after the previous one has read."""
    tasks = []
    for call in calls:
        tasks.append(asyncio.ensure_future(call))
        await asyncio.sleep(seconds)
    return tasks


@each_kind
async def test_a_lone_caller_reads_once_and_commits_once(cluster, slow, call):
    etcd = await slow()
    reads, commits = sent(cluster, "Range"), sent(cluster)
    await call(etcd)
    assert (sent(cluster, "Range") - reads, sent(cluster) - commits) == (1, 1)


@each_kind
async def test_no_commit_conflicts_and_no_caller_reads_twice(cluster, slow, call):
    etcd = await slow()
    reads, commits = sent(cluster, "Range"), sent(cluster)
    results = await together(call(etcd) for _ in range(CALLERS))
    assert sorted(map(int, results)) == list(range(1, CALLERS + 1))
    assert sent(cluster, "Range") - reads == CALLERS
    assert sent(cluster) - commits == (2 if call is INCREMENTS["add"] else CALLERS)


async def test_merged_additions_get_their_own_results(slow, connect):
    """A second client makes some merged commits conflict."""
    clients, amounts = [await slow(), await slow()], [(-2) ** power for power in range(60)]

    async def add(index, amount):
        await asyncio.sleep(index * FSYNC / 10)
        return await clients[index % 2].counter("n").add(amount)

    after = await together(add(*each) for each in enumerate(amounts))
    before = [total - amount for total, amount in zip(after, amounts, strict=True)]
    assert sorted([0, *after]) == sorted([*before, sum(amounts)])
    assert await connect().counter("n").value() == sum(amounts)


async def test_an_expiring_counter_grants_one_lease(cluster, slow):
    etcd = await slow()
    grants = sent(cluster, "LeaseGrant")
    results = await together(etcd.counter("n", ttl=60).add() for _ in range(CALLERS))
    assert sorted(results) == list(range(1, CALLERS + 1))
    assert (sent(cluster, "LeaseGrant") - grants, sent(cluster, "LeaseRevoke")) == (1, 0)
    assert (await etcd.get("n")).lease


async def test_transfers_in_both_directions_keep_the_sum(cluster, slow):
    etcd = await slow()

    def transfer(source, target):
        async def move(tx):
            have = [int(await tx.get(key) or 0) for key in "abc"]
            assert sum(have) == 0, "a rerun sees one revision"
            tx.put(source, str(int(await tx.get(source) or 0) - 1))
            await increment_in(tx, target)

        return etcd.transact(move)

    pairs = ["ab", "ba", "bc", "ca", "ab"] * 4
    assert await together(transfer(*pair) for pair in pairs) == [None] * len(pairs)
    assert [await etcd.counter(key).value() for key in "abc"] == [0, 0, 0]


async def test_a_limit_fails_only_the_callers_that_exceed_it(slow):
    etcd = await slow()

    def take(old):
        if int(old or 0) >= 3:
            raise OverflowError
        return increment(old)

    results = await together(etcd.update("n", take) for _ in range(CALLERS))
    assert sorted(each for each in results if isinstance(each, bytes)) == [b"1", b"2", b"3"]
    assert sum(isinstance(each, OverflowError) for each in results) == CALLERS - 3


async def test_an_addition_that_cannot_be_formatted_fails_alone(slow):
    counter = (await slow()).counter("n")
    largest = 10**4300 - 1  # Python converts no longer integer to text
    calls = await start(counter.add(amount) for amount in (1, 1, largest, 1))
    first, second, huge, last = await together(calls)
    assert (first, second, last) == (1, 2, 3)
    assert isinstance(huge, ValueError)


# Cancellation and timeouts


@pytest.mark.parametrize("canceled", [1, 2])
async def test_an_addition_that_is_canceled_while_it_waits_is_not_applied(slow, canceled):
    counter = (await slow()).counter("n")
    calls = await start(counter.add(amount) for amount in (1, 10, 100, 1000))
    calls[canceled].cancel()
    await together(calls)
    assert await counter.value() == calls[3].result() == 1111 - 10**canceled


@pytest.mark.parametrize("canceled", [1, 2])
async def test_canceling_one_call_of_a_merged_commit_spares_the_others(slow, canceled):
    counter = (await slow()).counter("n")
    calls = await start(counter.add() for _ in range(4))
    await calls[0]
    await asyncio.sleep(FSYNC / 2)
    calls.pop(canceled).cancel()
    assert await together(calls) == [each for each in (1, 2, 3, 4) if each != canceled + 1]


async def test_a_merged_commit_is_not_retried_once_all_its_calls_are_canceled(cluster, slow):
    counter = (await slow(timeout=math.inf)).counter("n")
    first, *merged = await start(counter.add() for _ in range(4))
    await first
    with outage(cluster):
        await asyncio.sleep(1)
        for each in merged:
            each.cancel()
    await asyncio.sleep(20)
    assert await counter.value() == 1


@each_kind
@pytest.mark.usefixtures("no_backoff")
async def test_canceling_the_holder_passes_the_turn_on(slow, call):
    etcd = await slow()
    holder, waiter = await start([call(etcd), call(etcd)])
    holder.cancel()
    async with asyncio.timeout(4.5 * FSYNC):  # a new marker, a conflict and a commit
        assert int(await waiter) == 2


async def test_a_merged_commit_outlasts_the_deadline_of_its_sender(cluster, slow):
    counter = (await slow()).counter("n")
    calls = await start(counter.add(timeout=seconds) for seconds in (1, 1, 1.7))
    await calls[0]
    cluster[0].pause()
    await asyncio.sleep(1.2)
    cluster[0].resume()
    _, sender, passenger = await together(calls)
    assert isinstance(sender, OutcomeUnknown)
    assert passenger == await counter.value() == 3


@each_kind
async def test_callers_that_run_out_of_time_write_nothing(slow, call):
    """The views keep additions from being merged."""
    etcd = await slow()
    views = [etcd.with_options(metadata={"x-request-id": str(each)}) for each in range(40)]
    results = await together(call(view, timeout=1) for view in views)
    failed = [each for each in results if isinstance(each, Exception)]
    assert {type(each) for each in failed} == {WaitTimedOut}
    assert await etcd.counter("n").value() == len(views) - len(failed) > 0.7 / FSYNC


async def test_conflicts_with_other_clients_end_in_a_known_outcome(slow):
    etcd, rival = await slow(), await slow()

    async def overtaken(old):
        await rival.put("n", "rival")
        return "lost"

    for timeout in range(10):
        with pytest.raises(WaitTimedOut):
            await etcd.update("n", overtaken, timeout=0.5 + timeout * FSYNC / 3)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("callers", [3, 10])
async def test_a_rival_that_never_pauses_does_not_starve_a_line(cluster, slow, callers):
    etcd, rival = await slow(), await slow()
    added, until = Counter(), now() + 100 * FSYNC

    async def work(client):
        while now() < until:
            with suppress(WaitTimedOut, OutcomeUnknown):
                await client.counter("n").add()
                added[client] += now() < until

    before = sent(cluster)
    (leading,) = await start([work(rival)], 2.5 * FSYNC)
    await asyncio.gather(leading, *(work(etcd) for _ in range(callers)))
    assert added[etcd] > 0
    assert sent(cluster) - before < 2 * 100, "most callers still take turns"


async def test_a_function_that_ends_just_before_the_deadline_commits_nothing(slow):
    etcd = await slow()
    for _ in range(4):
        await etcd.counter("other").add()
    with pytest.raises(WaitTimedOut):
        await etcd.update("n", lambda _: asyncio.sleep(1 - FSYNC / 2, "late"), timeout=1)
    assert await etcd.get("n") is None


@each_kind
async def test_a_timeout_that_barely_suffices_still_does(cluster, slow, call):
    etcd = await slow()
    cluster[0].slow_disk(1)
    for _ in range(2):
        await call(etcd)
    cluster[0].slow_disk(FSYNC)
    assert int(await call(etcd, timeout=1.2 * FSYNC)) == 3
    pair = await together(call(etcd, timeout=2.4 * FSYNC) for _ in range(2))
    assert sorted(map(int, pair)) == [4, 5]


async def test_a_short_timeout_overtakes_long_ones(slow):
    etcd = await slow()
    patient = await start((etcd.update("n", increment) for _ in range(CALLERS)), 0.001)
    assert await etcd.update("n", increment, timeout=4 * FSYNC) == b"2"
    await asyncio.gather(*patient)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("timeouts", [[5 * FSYNC], [3 * FSYNC, 50 * FSYNC]], ids=["same", "mixed"])
async def test_a_line_that_is_too_long_keeps_committing(cluster, slow, timeouts):
    etcd = await slow()
    for _ in range(4):
        await etcd.counter("other").add()

    async def work(index):
        view = etcd.with_options(timeout=timeouts[index % len(timeouts)])
        outcomes, until = Counter(), now() + 60 * FSYNC
        while now() < until:
            await asyncio.sleep(cluster.random.uniform(0, 2 * FSYNC))
            (result,) = await together([view.update("n", increment)])
            outcomes[type(result) if isinstance(result, Exception) else "ok"] += 1
        return outcomes

    outcomes = await asyncio.gather(*map(work, range(12)))
    total = sum(outcomes, Counter())
    assert total["ok"] >= 40
    assert total["ok"] + total[WaitTimedOut] > 0.9 * total.total(), "few outcomes are unknown"
    if len(timeouts) > 1:
        assert not any(each[WaitTimedOut] for each in outcomes[1::2]), "patient calls succeed"


async def test_each_caller_learns_of_an_outage(cluster, slow):
    etcd = await slow()
    with outage(cluster):
        await asyncio.sleep(1)
        results = await together(etcd.counter("n").add() for _ in range(CALLERS))
    assert {type(each) for each in results} == {NotSent}


@pytest.mark.parametrize("seconds", [0.4, math.inf])
async def test_a_stuck_commit_loses_its_turn(slow, monkeypatch, seconds):
    etcd = await slow()
    with monkeypatch.context() as patch:
        patch.setattr(AsyncKV, "commit", lambda *_, **__: asyncio.Future())
        (stuck,) = await start([etcd.counter("n").add()])
    async with asyncio.timeout(2 * turns.STALL_SECONDS):
        results = await together(etcd.counter("n").add(timeout=seconds) for _ in range(3))
    assert sorted(results) == [1, 2, 3]
    stuck.cancel()
    await together([stuck])


@pytest.mark.usefixtures("no_backoff")
async def test_a_waiter_that_loses_its_turn_before_it_wakes_continues(slow, monkeypatch):
    """A busy machine or a signal handler can suspend a thread for that long."""

    class Suspended(turns.Event):
        async def wait(self, seconds):
            await super().wait(seconds)
            if caller.get():
                await asyncio.sleep(3 * turns.STALL_SECONDS)

    etcd = await slow()
    monkeypatch.setattr(turns, "Event", Suspended)
    calls = await start(as_caller(each, etcd.update("n", increment)) for each in (0, 1, 0))
    async with asyncio.timeout(4 * turns.STALL_SECONDS):
        assert await together(calls) == [b"1", b"3", b"2"]


async def test_additions_commit_alone_if_no_thread_can_start(slow, monkeypatch):
    def fail(*_):
        raise RuntimeError

    counter = (await slow()).counter("n")
    monkeypatch.setattr(AsyncCore, "in_background", fail)
    assert sorted(await together(counter.add() for _ in range(4))) == [1, 2, 3, 4]
    assert await counter.value() == 4


# The application's functions


async def test_slow_functions_do_not_delay_other_callers(slow):
    etcd = await slow()

    async def ponder(old):
        return await asyncio.sleep(0.2, increment(old))

    pondering = [asyncio.ensure_future(etcd.update("n", ponder)) for _ in range(10)]
    await asyncio.sleep(0.3)
    started = now()
    await etcd.counter("n").add()
    assert now() - started < 1.5 * FSYNC
    await asyncio.gather(*pondering)
    assert await etcd.counter("n").value() == 11


async def test_a_function_that_blocks_loses_its_turn(slow):
    etcd, unblocked = await slow(), asyncio.Event()

    async def block_in_rerun(old):
        if old:
            await unblocked.wait()
        return increment(old)

    calls = await start(etcd.update("n", each) for each in (increment, block_in_rerun, increment))
    async with asyncio.timeout(3 * turns.STALL_SECONDS):
        assert await calls[2] == b"2"
    unblocked.set()
    assert await calls[1] == b"3"


@pytest.mark.parametrize("run", [lambda call: call, asyncio.ensure_future], ids=["same", "other"])
async def test_a_function_may_update_its_own_key_in_any_task(slow, run):
    etcd = await slow()

    async def nest(old):
        if old == b"1":  # the rerun, which has the turn
            await run(etcd.counter("n").add(10))
        return increment(old)

    calls = await start([etcd.update("n", increment), etcd.update("n", nest)])
    assert await together(calls) == [b"1", b"12"]


# Identities


async def test_namespaces_share_turns_by_the_full_key(cluster, slow):
    etcd = await slow()
    counters = [etcd.counter("a/n"), etcd.namespace("a/").counter("n")]
    commits = sent(cluster)
    assert sorted(await together(each.add() for each in counters)) == [1, 2]
    assert sent(cluster) - commits == 2
    apart = [etcd.namespace(prefix).counter("m") for prefix in ("a/", "b/")] * 3
    assert sorted(await together(each.add() for each in apart)) == [1, 1, 2, 2, 3, 3]


async def test_an_addition_is_not_sent_with_the_token_of_another(cluster, connect):
    await enable_auth(cluster)
    await connect(**ROOT).auth.grant_permission("alice", "n", write=False)
    etcd = connect()

    async def counter_of(username, password):
        login = AuthenticateRequest(name=username, password=password)
        token = (await etcd.call(rpcs.AUTH_AUTHENTICATE, login)).token
        return etcd.with_options(metadata={"token": token}).counter("n")

    root, alice = await counter_of(**ROOT), await counter_of(**ALICE)
    await root.add(0)
    cluster[0].slow_disk(FSYNC)
    results = await together(await start(each.add() for each in [root, root, alice, alice, root]))
    assert [results[0], results[1], results[4]] == [1, 2, 3]
    assert {type(results[2]), type(results[3])} == {PermissionDenied}
    assert await root.value() == 3


async def test_interceptors_see_each_addition_in_its_own_context(slow):
    class Audit(Interceptor):
        def before(self, call):
            if call.rpc is rpcs.KV_TXN and caller.get() is not None:
                writers.append(caller.get())

    writers = []
    etcd = await slow(interceptors=[Audit()])
    await etcd.put("n", "0")
    await together(as_caller(each, etcd.counter("n").add()) for each in range(CALLERS))
    assert sorted(writers) == list(range(CALLERS))


@pytest.mark.parametrize("exist", [True, False])
async def test_keys_that_an_interceptor_separates_share_no_turns(slow, exist):
    class Tenants(Interceptor):
        def before(self, call):
            request = call.request
            if call.rpc is rpcs.KV_TXN:
                parts = [*request.compare, request.success[0].request_put]
                parts.append(request.failure[0].request_range)
            else:
                parts = [request]
            for part in parts:
                part.key += caller.get() or b""

    etcd, plain = await slow(interceptors=[Tenants()]), await slow()
    tenants = [b"%d" % each for each in range(CALLERS)]
    for each in tenants if exist else ():
        await plain.put(b"n" + each, "0")
    calls = (as_caller(each, etcd.counter("n").add(timeout=10 * FSYNC)) for each in tenants)
    assert await together(calls) == [1] * CALLERS


# Threads


@pytest.mark.parametrize("kind", ["add", "update"])
def test_threads_take_turns(cluster, kind):
    def work():
        return [int(INCREMENTS[kind](etcd)) for _ in range(3)]

    with Client(cluster.endpoints) as etcd:
        etcd.counter("warm").add()
        cluster[0].slow_disk(FSYNC)
        commits = sent(cluster)
        threads = [cluster.submit(work) for _ in range(10)]
        assert sorted(total for each in threads for total in each.result()) == list(range(1, 31))
        assert sent(cluster) - commits <= (15 if kind == "add" else 40)


# Faults


@simulated(size=3, faults=True)
async def test_merged_additions_are_applied_at_most_once_under_faults(cluster, connect):
    """Each call adds its own bit, so a total shows which calls came before it."""
    clients, outcomes = [connect(), connect()], {}

    async def add(bit):
        await asyncio.sleep(2 * (bit // 6) + cluster.random.uniform(0, 0.004))
        with suppress(TimeoutError):
            async with asyncio.timeout(cluster.random.choice([0.004, None, None, None])):
                try:
                    outcomes[bit] = await clients[bit % 6 == 0].counter("n").add(1 << bit)
                except EtcdError as error:
                    outcomes[bit] = error

    await asyncio.gather(*map(add, range(120)))
    total = int(await connect(timeout=120).update("n", lambda old: old or b"0"))
    results = sorted((each, bit) for bit, each in outcomes.items() if isinstance(each, int))
    assert results
    for result, bit in results:
        assert result >> bit & 1
        assert result & total == result
    assert all(low & high == low != high for (low, _), (high, _) in pairwise(results))
    for bit, error in outcomes.items():
        assert not (isinstance(error, WaitTimedOut | NotSent | Refused) and total >> bit & 1)
