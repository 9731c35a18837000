"""Watches whose member is silent on their stream while it prepares a large response."""

import asyncio
from contextlib import AsyncExitStack, suppress

import pytest

from etcd_pinwheel import Client, TimedOut, put
from etcd_pinwheel.client.liveness.limits import TRIAL_SECONDS
from etcd_pinwheel.client.watch.heartbeat import BUSY_SECONDS
from etcd_pinwheel.client.watch.replay import MAX_REPLAY_EVENTS
from etcd_pinwheel.server_stub.api.watch import _Stream
from tests.support.client.slow_responses import SLOW_VALUE, slow_responses
from tests.support.faults.kinds import PAUSE
from tests.support.faults.simulated import (
    PROMPT,
    WATCH_FAILOVER,
    assign_role,
    now,
    simulated,
    streaming,
)
from tests.support.secured.simulated import ROOT, enable_auth

pytestmark = simulated("--max-txn-ops=200", deadline_seconds=2000)
KEYS = MAX_REPLAY_EVENTS + 1


def endpoints_of(cluster, via):
    if via in ("load_balancer", "grpc_balancer"):
        return [getattr(cluster, via)().endpoint]
    return cluster.endpoints if via == "direct" else cluster.endpoints[:1]


def large_revision(client):
    return client.txn().then(*(put(f"jobs/{i}", SLOW_VALUE) for i in range(KEYS))).commit()


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize("via", ["one", "direct", "load_balancer", "grpc_balancer"])
@pytest.mark.parametrize("is_history", [False, True], ids=["live", "history"])
@pytest.mark.parametrize("parts", [1, 2])
async def test_a_response_of_ten_seconds_arrives(cluster, connect, direct, via, is_history, parts):
    client = connect(endpoints_of(cluster, via))
    with slow_responses(10, parts) as attempts:
        start = (await large_revision(direct)).revision if is_history else 0
        async with client.watch_prefix("jobs/", start_revision=start) as watch:
            if not is_history:
                await asyncio.sleep(cluster.random.uniform(0, 10))
                await large_revision(direct)
            assert len((await watch.next_batch(25)).events) == KEYS
    assert len(attempts) <= (3 if via == "grpc_balancer" else 1)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("balancer", ["health_aware", "round_robin", "pinned_single"])
@pytest.mark.parametrize("via", ["direct", "grpc_balancer"])
@pytest.mark.parametrize(("seconds", "max_attempts"), [(10, 3), (30, 3), (200, 4)])
async def test_new_watches_do_not_starve_a_response(
    cluster, connect, direct, balancer, via, seconds, max_attempts
):
    await enable_auth(cluster)
    client = connect(endpoints_of(cluster, via), balancer=balancer, **ROOT)

    async def open_watches():
        while True:
            with suppress(TimedOut):
                async with client.watch("other"):
                    await asyncio.sleep(1)

    with slow_responses(seconds) as attempts:
        async with client.watch_prefix("jobs/") as watch:
            opening = asyncio.create_task(open_watches())
            await large_revision(client)
            assert len((await watch.next_batch(seconds + 60)).events) == KEYS
            opening.cancel()
    assert len(attempts) <= max_attempts


async def test_resuming_watches_wait_behind_a_response(cluster, connect, direct):
    client = connect(endpoints_of(cluster, "grpc_balancer"))
    cluster.delay(cluster.app, cluster.hosts[-1], 0.1)
    with slow_responses(10) as attempts:
        async with AsyncExitStack() as stack:
            keys = ["jobs/", *(f"other/{i}" for i in range(5))]
            watches = [await stack.enter_async_context(client.watch_prefix(key)) for key in keys]
            await large_revision(direct)
            await direct.put(keys[-1], "v")
            assert len((await watches[0].next_batch(30)).events) == KEYS
            assert (await watches[-1].next_event(5)).value == b"v"
    assert len(attempts) <= 3


async def test_the_slow_replay_of_a_last_event_gets_through(cluster, connect, direct):
    proxy = cluster.grpc_balancer()
    proxy.is_round_robin = True
    with slow_responses(10) as attempts:
        async with connect(proxy.endpoint).watch("k") as watch:
            await direct.put("k", SLOW_VALUE)
            await watch.next_event(25)
            attempts.clear()
            cluster.isolate(cluster.app, resets=True)()
            await asyncio.sleep(1)
            await direct.put("k", "v")
            assert (await watch.next_event(25)).value == b"v"
    assert 1 <= len(attempts) <= 3


def test_a_blocking_client_waits_for_a_response(etcd_cluster):
    with slow_responses(10) as attempts, Client(etcd_cluster.endpoints) as client:
        with client.watch_prefix("jobs/") as watch:
            large_revision(client)
            assert len(watch.next_batch(11).events) == KEYS
        assert len(attempts) == 1


async def test_a_member_that_hangs_while_it_is_busy_is_left_in_time(cluster, etcd):
    await asyncio.sleep(PROMPT)
    with slow_responses(20) as attempts:
        async with etcd.watch_prefix("jobs/") as watch:
            await large_revision(etcd)
            await asyncio.sleep(cluster.random.uniform(5, 15))
            (member,) = streaming(cluster, etcd)
            member.pause()
            started = now()
            await watch.next_batch(30)
            member.resume()
    assert len(attempts) == 2
    # The checks of the busy member have spent the budget
    assert attempts[1].started - started < WATCH_FAILOVER[PAUSE] + TRIAL_SECONDS


async def test_failover_is_as_fast_after_a_response_as_before(cluster, connect, direct):
    proxy, chosen = cluster.grpc_balancer(), []
    proxy.is_round_robin = True
    proxy._on_choice = lambda _, path, member: "Watch" in path and chosen.append(member)
    await direct.put("k", "v")
    with slow_responses(10) as attempts:
        async with connect(proxy.endpoint).watch_prefix("jobs/") as watch:
            await large_revision(direct)
            await watch.next_batch(25)
            assert len(attempts) == 3
            member, chosen[:] = chosen[-1], []
            await assign_role(cluster, member, PAUSE)
            writer = connect([each.endpoint for each in cluster if each is not member])
            member.pause()
            started = now()
            await writer.put("jobs/small", "v", timeout=10)
            await watch.next_event(30)
            assert now() - started < WATCH_FAILOVER[PAUSE] + chosen.count(member)
            member.resume()


async def test_a_stream_that_stays_silent_on_a_responsive_member_is_replaced(
    cluster, connect, direct, monkeypatch
):
    stuck = []

    async def prepare(stream, batch):
        if not stuck:
            stuck.append(stream)
            await asyncio.Event().wait()
        return await event_responses(stream, batch)

    event_responses = _Stream.event_responses
    monkeypatch.setattr(_Stream, "event_responses", prepare)
    async with connect(endpoints_of(cluster, "one")).watch("k") as watch:
        await direct.put("k", "v")
        assert (await watch.next_event(BUSY_SECONDS + WATCH_FAILOVER[PAUSE])).value == b"v"
