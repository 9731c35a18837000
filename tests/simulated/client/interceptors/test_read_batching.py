"""Concurrent gets with ``batch_reads``."""

import asyncio
from contextlib import suppress
from dataclasses import replace
from itertools import count

import pytest
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from etcd_pinwheel import (
    CallError,
    ClientClosed,
    Interceptor,
    NotSent,
    PermissionDenied,
    ReplyTooLarge,
    TimedOut,
)
from etcd_pinwheel.client.balancing import BUILT_IN
from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Delivery
from etcd_pinwheel.http2.client import ClientSide
from etcd_pinwheel.protos.etcdserverpb import StatusResponse
from etcd_pinwheel.protos.rpcs import KV_RANGE
from etcd_pinwheel.server_stub.api import maintenance
from tests.support.faults.simulated import PROMPT, followers, now, outage, raises_after, simulated
from tests.support.secured.simulated import ALICE, enable_auth

pytestmark = simulated
KEYS = [f"a/{number}" for number in range(40)]
RACING = replace(
    BUILT_IN["round_robin"], table=BUILT_IN["health_aware"].table, first_attempt_share=0.4
)
"""A policy that races overdue attempts, and has no probes that it could cancel."""


class Recorder(Interceptor):
    """Records the size of each transaction, and the name of each other request."""

    def __init__(self, *, per_attempt):
        self.per_attempt, self.sent = per_attempt, []

    def before(self, call):
        self.sent.append(len(call.request.success) if call.rpc.name == "Txn" else call.rpc.name)


@pytest.fixture
def batching(connect):
    """Provide a factory for a client with stored keys, and the list of its later attempts."""

    async def create(*interceptors, **settings):
        attempts = Recorder(per_attempt=True)
        etcd = connect(batch_reads=True, interceptors=[attempts, *interceptors], **settings)
        await etcd.put_many({key: key for key in KEYS})
        await asyncio.sleep(1)
        attempts.sent.clear()
        return etcd, attempts.sent

    return create


async def outcomes(gets):
    """Run gets concurrently, and return each one's value or the type of its error."""
    results = await asyncio.gather(*gets, return_exceptions=True)
    return [type(r) if isinstance(r, BaseException) else r and r.text for r in results]


def slow_links(cluster, seconds):
    for member in cluster:
        cluster.delay(cluster.app, member, seconds / 2)


async def test_a_lone_get_is_sent_without_yielding(batching):
    etcd, sent = await batching()
    asyncio.get_running_loop().call_soon(sent.append, "next iteration")
    await etcd.get("a/1")
    assert sent == ["Range", "next iteration"]


async def test_each_get_keeps_its_interceptors_and_span(batching):
    calls, spans, provider = Recorder(per_attempt=False), InMemorySpanExporter(), TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(spans))
    etcd, sent = await batching(calls, tracing=provider)
    spans.clear()
    assert await outcomes(map(etcd.get, [*KEYS, "missing"])) == [*KEYS, None]
    assert sent == ["Range", 40]
    assert calls.sent.count("Range") == 41
    roots = [span.name for span in spans.get_finished_spans() if span.parent is None]
    assert roots == ["etcdserverpb.KV/Range"] * 41


async def test_only_gets_of_one_kind_share_a_batch(batching):
    etcd, sent = await batching()
    view = etcd.with_options(metadata={"x-tenant": "other"})
    await asyncio.gather(
        *(etcd.get("a/1") for _ in range(2)),
        etcd.namespace("a/").get("1"),
        *(etcd.get("a/1", serializable=True) for _ in range(3)),
        *(view.get("a/1") for _ in range(4)),
        *(etcd.get("a/1", timeout=1) for _ in range(5)),
        *(etcd.put("a/1") for _ in range(2)),
        etcd.get("a/1", revision=2),
    )
    assert sent == ["Range", "Put", "Put", "Range", 2, 3, 4, 5]


@pytest.mark.parametrize(("key", "error"), [("z", PermissionDenied), ("a/huge", ReplyTooLarge)])
async def test_one_key_does_not_fail_the_others(cluster, batching, key, error):
    await enable_auth(cluster)
    etcd, _ = await batching(**ALICE, max_receive_bytes=50_000)
    await etcd.put("a/huge", bytes(60_000))
    assert await outcomes(map(etcd.get, [*KEYS, key])) == [*KEYS, error]


async def test_a_key_that_is_too_large_for_the_link_fails_only_one_batch(cluster, batching):
    etcd, _ = await batching(timeout=1)
    await etcd.put("a/huge", bytes(300_000))
    for member in cluster:
        cluster.limit_bandwidth(cluster.app, member, 100_000)
    await outcomes(map(etcd.get, [*KEYS, "a/huge"]))
    await asyncio.sleep(10)
    assert await outcomes(map(etcd.get, [*KEYS, "a/huge"])) == [*KEYS, TimedOut]


@simulated("--max-txn-ops=20")
async def test_batches_shrink_to_the_servers_limit(batching):
    etcd, sent = await batching()
    for _ in range(2):
        sent.clear()
        assert await outcomes(map(etcd.get, KEYS)) == KEYS
    assert sent == ["Range", 19, 19, "Range"]


@pytest.mark.parametrize("canceled", [1, 2], ids=["sender", "other"])
@pytest.mark.parametrize("seconds", [0, 0.02], ids=["gathering", "sent"])
async def test_a_cancellation_ends_one_get(cluster, batching, canceled, seconds):
    etcd, _ = await batching()
    slow_links(cluster, 0.05)
    tasks, expected = [asyncio.create_task(etcd.get(key)) for key in KEYS], list(KEYS)
    await asyncio.sleep(seconds)
    tasks[canceled].cancel()
    expected[canceled] = asyncio.CancelledError
    assert await outcomes(tasks) == expected


async def test_each_get_times_out_at_its_own_deadline(cluster, batching):
    etcd, sent = await batching()
    for member in cluster:
        member.pause()

    async def get(seconds):
        with raises_after(seconds, TimedOut) as caught:
            await etcd.get("a/1", timeout=seconds)
        assert caught.value.rpc == KV_RANGE.path

    await asyncio.gather(*map(get, [1.3, 1.3, 1.0, 1.3, 1.7]))
    assert sent[:2] == ["Range", 4]


async def test_an_outage_or_a_close_fails_each_get_as_usual(cluster, batching):
    etcd, _ = await batching()
    with outage(cluster):
        await asyncio.sleep(PROMPT)
        assert set(await outcomes(map(etcd.get, KEYS))) == {NotSent}
        waiting = asyncio.create_task(outcomes(map(etcd.get, KEYS)))
        await asyncio.sleep(PROMPT)
        await etcd.close()
        assert set(await waiting) == {ClientClosed}


async def test_a_batch_is_hedged(cluster, batching):
    near = followers(cluster)[0]
    zones = [{"url": each.endpoint, "zone": each.name} for each in cluster]
    etcd, sent = await batching(endpoints=zones, zone=near.name)
    for _ in range(300):
        await etcd.get("a/1")
    near.pause()
    sent.clear()
    async with asyncio.timeout(PROMPT):
        assert await outcomes(map(etcd.get, KEYS)) == KEYS
    assert sent.count(39) == 2


async def test_a_batch_fails_over(cluster, batching, policy):
    etcd, sent = await batching(balancer=policy)
    slow_links(cluster, 0.05)
    reading = asyncio.create_task(outcomes(map(etcd.get, KEYS)))
    await asyncio.sleep(0.01)
    with outage(cluster):
        await asyncio.sleep(PROMPT)
    assert await reading == KEYS
    assert sent.count(39) > 1


async def test_a_learner_serves_serializable_gets(cluster, batching, connect):
    await batching()
    learner = await cluster.add_learner()
    await asyncio.sleep(1)
    etcd = connect([learner.endpoint], batch_reads=True, timeout=1)
    assert await outcomes(etcd.get(key, serializable=True) for key in KEYS) == KEYS


async def test_gets_are_linearizable_under_faults(cluster, batching, direct):
    """Revisions order a register's writes, so no get may go behind a call that ended before it."""
    etcd, sent = await batching()
    slow_links(cluster, 0.1)  # several writes complete during each batch
    completed, end = 0, now() + 12

    async def write():
        nonlocal completed
        while now() < end:
            with suppress(CallError):
                revision = (await direct.put("a/1", timeout=1)).revision
                completed = max(completed, revision)
            await asyncio.sleep(0.02)

    async def read():
        nonlocal completed
        before = completed
        with suppress(CallError):
            revision = (await etcd.get("a/1")).mod_revision
            assert revision >= before
            completed = max(completed, revision)

    async def disrupt():
        for _ in range(2):
            await asyncio.sleep(2)
            heal = cluster.isolate(await cluster.wait_for_leader())
            await asyncio.sleep(3)
            heal()

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(write())
        tasks.create_task(disrupt())
        sizes = count()
        while now() < end:
            for _ in range(1 + next(sizes) % 5):
                tasks.create_task(read())
            await asyncio.sleep(0.03)
    assert sum(isinstance(each, int) for each in sent) > 100


async def test_batching_stops_on_a_server_that_does_not_support_it(batching):
    class Kine(Interceptor):
        per_attempt = True

        def before(self, call):
            if call.is_batch:
                text = "etcdserver: unsupported operations in txn request"
                raise AttemptFailed(Code.INVALID_ARGUMENT, text, Delivery.ANSWERED)

    etcd, sent = await batching(Kine())
    for _ in range(3):
        assert await outcomes(map(etcd.get, KEYS)) == KEYS
    assert [each for each in sent if each != "Range"] == [39]


@pytest.mark.parametrize(("version", "batches"), [("3.5.0", 1), ("3.5.4", 1), ("3.5.40", 3)])
async def test_batching_stops_on_an_etcd_that_it_could_crash(
    batching, monkeypatch, version, batches
):
    def status(**fields):
        return StatusResponse(**fields | {"version": version})

    monkeypatch.setattr(maintenance, "StatusResponse", status)
    etcd, sent = await batching()
    for _ in range(3):
        assert await outcomes(map(etcd.get, KEYS)) == KEYS
        await asyncio.sleep(PROMPT)
    assert sent.count(39) == batches


async def test_a_lone_get_finds_out_the_version(batching, monkeypatch):
    def status(**fields):
        return StatusResponse(**fields | {"version": "3.5.4"})

    monkeypatch.setattr(maintenance, "StatusResponse", status)
    etcd, sent = await batching()
    await etcd.get(KEYS[0])
    await asyncio.sleep(PROMPT)
    assert await outcomes(map(etcd.get, KEYS)) == KEYS
    assert set(sent) == {"Range"}


@pytest.mark.parametrize("kind", ["batch", "get_many", "get"])
async def test_the_loser_of_a_race_is_canceled_unless_it_is_a_transaction(
    cluster, batching, monkeypatch, kind
):
    stalled, resets, cancel = [], [], ClientSide.cancel

    class Stall(Interceptor):
        per_attempt = True

        def before(self, call):
            if "x-test" in call.metadata and not stalled:
                stalled.extend(each for each in cluster if each.client_url == call.endpoint)
                cluster.cut(stalled[0], cluster.app)

    def count_reset(connection, call):
        resets.append(call)
        cancel(connection, call)

    etcd, sent = await batching(Stall(), balancer=RACING)
    await etcd.get_many(KEYS[:1])  # the first one also asks for the version
    monkeypatch.setattr(ClientSide, "cancel", count_reset)
    view = etcd.with_options(metadata={"x-test": "stalls"})
    if kind == "batch":
        assert await outcomes([etcd.get(KEYS[0]), *map(view.get, KEYS[1:])]) == KEYS
    else:
        assert await (view.get_many(KEYS[:2]) if kind == "get_many" else view.get(KEYS[0]))
    cluster.heal()
    await asyncio.sleep(10)
    assert sent.count({"batch": 39, "get_many": 2, "get": "Range"}[kind]) == 2
    assert len(resets) == (kind == "get")
