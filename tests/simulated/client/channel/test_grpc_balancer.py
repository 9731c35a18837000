"""Clients behind a proxy that balances each request."""

import asyncio
from contextlib import suppress
from itertools import combinations

import pytest
from tenacity import stop_after_attempt, wait_fixed

from etcd_pinwheel import (
    CallError,
    Client,
    Interceptor,
    NotEtcd,
    NotSent,
    OutcomeUnknown,
    RequestTooLarge,
    RetryPolicy,
    TimedOut,
)
from etcd_pinwheel.client.runtime.flow import AttemptFailed
from etcd_pinwheel.client.watch.machine import WatchMachine
from etcd_pinwheel.protos.errors import NO_LEADER
from tests.support.faults.simulated import (
    PROMPT,
    RECONNECT,
    Load,
    followers,
    simulated,
    warm,
)
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

pytestmark = simulated


@pytest.fixture
def proxy(cluster):
    return cluster.grpc_balancer()


# A hung member


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("login", [{}, ALICE], ids=["anonymous", "password"])
@pytest.mark.parametrize("is_new", [False, True], ids=["connected", "new"])
async def test_gets_are_retried_until_they_reach_a_working_member(
    cluster, connect, proxy, login, is_new
):
    if login:
        await enable_auth(cluster)
    client = connect(proxy.endpoint, **login)
    if not is_new:
        await client.get("a")
    followers(cluster)[0].pause()
    successes = 0
    for _ in range(150):
        with suppress(CallError):
            await client.get("a")
            successes += 1
        await asyncio.sleep(0.02)
    assert successes >= 147


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("login", [{}, ROOT], ids=["anonymous", "password"])
@pytest.mark.parametrize("call", ["get", "put"])
async def test_retries_do_not_fall_into_step_with_a_round_robin(
    cluster, connect, proxy, login, call
):
    if login:
        await enable_auth(cluster)
    proxy.is_round_robin = True
    client = connect(proxy.endpoint, retry="exactly_once", **login)
    for _ in range(3):
        await client.put("a")
    followers(cluster)[0].pause()
    for _ in range(30):
        await getattr(client, call)("a", timeout=2.5)


async def test_a_patient_read_is_retried_until_the_proxy_chooses_another_member(
    cluster, connect, proxy
):
    client, hung = connect(proxy.endpoint), followers(cluster)[0]
    for _ in range(10):
        await client.get("k")
    hung.pause()
    proxy.backends = [hung]
    asyncio.get_running_loop().call_later(8, setattr, proxy, "backends", [cluster.leader()])
    await client.get("k", timeout=30)


def test_the_gets_of_a_blocking_client_are_retried_too(cluster, proxy):
    with Client(proxy.endpoint) as client:
        client.get("k")
        followers(cluster)[0].pause()
        successes = 0
        for _ in range(100):
            with suppress(CallError):
                client.get("k")
                successes += 1
        assert successes >= 98


@pytest.mark.parametrize(("round_trip", "seconds"), [(0.2, 5), (0.3, 8)])
async def test_a_distant_client_leaves_a_hung_proxy(cluster, connect, proxy, round_trip, seconds):
    spare, address = cluster.grpc_balancer("spare"), cluster.load_balancer()
    address.backends = [proxy]
    cluster.delay(cluster.app, address, round_trip / 2)
    client = connect(address.endpoint)
    for _ in range(6):
        await client.get("k")
    await asyncio.sleep(1)
    address.backends = [spare]
    proxy.pause()
    await client.get("k", timeout=seconds)


async def test_only_an_exactly_once_write_survives_a_hung_member(cluster, connect, proxy):
    client = connect(proxy.endpoint)
    for _ in range(10):
        await client.get("k")
    followers(cluster)[0].pause()
    for _ in range(20):
        await client.put("once", "v", retry="exactly_once", timeout=30)
    assert (await client.get("once")).version == 20
    with pytest.raises(TimedOut):  # noqa: PT012
        for _ in range(20):
            await client.put("k", "v")


# Error pages


async def test_a_lost_route_ends_no_watch_lease_or_claim(connect, direct, proxy, policy):
    client = connect(proxy.endpoint, balancer=policy)
    async with (
        client.watch("k") as watch,
        client.lock("door", ttl=15) as lock,
        direct.lock("taken", ttl=60) as taken,
    ):
        waiting = asyncio.create_task(client.lock("taken", ttl=15).open())
        await asyncio.sleep(PROMPT)
        proxy.error_status = 404
        proxy.kill()
        await direct.put("k", "during")
        put = asyncio.create_task(client.put("k", "after", timeout=10, retry="exactly_once"))
        await asyncio.sleep(3)
        proxy.error_status = None
        assert [(await watch.next_event(5)).text for _ in range(2)] == ["during", "after"]
        await put
        assert not await lock.lost.wait(15)
        await taken.release()
        await (await asyncio.wait_for(waiting, RECONNECT)).release()


async def test_a_route_that_stays_lost_is_named(cluster, connect, proxy, policy):
    client = await warm(connect(proxy.endpoint, balancer=policy))
    proxy.error_status = 404
    with pytest.raises(OutcomeUnknown, match=r"no route to etcd.*status: 404"):
        await client.put("k", "v")
    assert not any(each.name == "connection_replaced" for each in cluster.timeline)


@pytest.mark.sampled(cases=3)
@pytest.mark.parametrize("status", [404, 502, 503])
async def test_retries_do_not_flood_a_failing_proxy(connect, proxy, policy, status):
    client = await warm(connect(proxy.endpoint, balancer=policy))
    proxy.error_status = status
    with pytest.raises(CallError) as raised:
        await client.get("k", timeout=1)
    assert 1 < raised.value.attempts < 20


async def test_an_explicit_wait_applies_to_error_pages(connect, proxy):
    delays = []
    retries = RetryPolicy(
        wait=wait_fixed(0),
        stop=stop_after_attempt(4),
        before_sleep=lambda state: delays.append(state.upcoming_sleep),
    )
    client = await warm(connect(proxy.endpoint, balancer="round_robin", retry_policy=retries))
    proxy.error_status = 404
    with pytest.raises(NotSent):
        await client.get("k")
    assert delays == [0, 0, 0]


async def test_a_first_connection_to_an_error_page_fails_at_once(connect, proxy, policy):
    proxy.error_status = 404
    async with asyncio.timeout(PROMPT):
        with pytest.raises(NotEtcd):
            await connect(proxy.endpoint, balancer=policy).get("k")


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("has_served", [False, True])
async def test_an_endpoint_without_etcd_is_avoided_and_can_return(
    cluster, connect, proxy, has_served
):
    client = connect([proxy.endpoint, *cluster.endpoints[:2]])
    if has_served:
        await warm(client)
    proxy.error_status = 404
    async with Load(client) as load:
        await load.progress(100)
    assert len(load.errors) <= has_served  # the write that reveals it
    assert not client.endpoints[f"http://{proxy.endpoint}"].status.eligible
    proxy.error_status = None
    await asyncio.sleep(25)
    assert client.endpoints[f"http://{proxy.endpoint}"].status.eligible


async def test_status_413_names_the_size_limit(connect, proxy):
    proxy.max_request_bytes = 10_000
    client = connect(proxy.endpoint)
    with pytest.raises(RequestTooLarge, match="proxy's size limit"):
        await client.put("k", bytes(20_000))
    assert await client.get("k") is None


# Errors after forwarding

LOSSES = [200, 302, 400, 404, 405, 415, 429, 500, 502, "refused"]


def lose_responses(proxy, how):
    proxy.refuses_after_forwarding = how == "refused"
    proxy.error_status_after_forwarding = None if how == "refused" else how


@pytest.mark.parametrize("how", LOSSES)
async def test_a_forwarded_write_is_not_repeated(connect, direct, proxy, policy, how):
    client = await warm(connect(proxy.endpoint, balancer=policy))
    lose_responses(proxy, how)
    with pytest.raises(OutcomeUnknown, match="may have been applied"):
        await client.put("once", "v")
    assert (await direct.get("once")).version == 1


@pytest.mark.parametrize("how", [404, "refused"])
def test_a_blocking_client_repeats_no_forwarded_write(proxy, policy, how):
    with Client(proxy.endpoint, balancer=policy) as client:
        client.get("once")
        lose_responses(proxy, how)
        with pytest.raises(OutcomeUnknown):
            client.put("once", "v")
        lose_responses(proxy, None)
        assert client.get("once").version == 1


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize("how", [404, 405, 415, 502, "refused"])
async def test_safe_calls_outlast_lost_responses(connect, proxy, policy, how):
    client = await warm(connect(proxy.endpoint, balancer=policy))
    await client.put("once", "first", retry="exactly_once")
    async with client.watch("once") as watch:
        lose_responses(proxy, how)
        asyncio.get_running_loop().call_later(2, lose_responses, proxy, None)
        put = client.put("once", "second", retry="exactly_once")
        reads = [client.get("k")] + ([client.get_many(["k", "j"])] if how != 502 else [])
        *_, lock = await asyncio.gather(put, *reads, client.lock("door").open())
        await lock.release()
        assert (await watch.next_event(RECONNECT)).text == "second"
    assert (await client.get("once")).version == 2


async def test_a_size_limit_keeps_its_error(connect, proxy):
    client = await warm(connect(proxy.endpoint))
    proxy.error_status = 413
    with pytest.raises(RequestTooLarge, match="413"):
        await client.put("k", "v")


async def test_only_administrative_reads_raise_not_etcd(connect, direct, proxy):
    client = await warm(connect(proxy.endpoint))
    lose_responses(proxy, 404)
    with pytest.raises(OutcomeUnknown):
        await client.auth.add_role("added")
    assert "added" in await direct.auth.roles()
    for read in (client.auth.roles, client.maintenance.alarms):
        with pytest.raises(NotEtcd):
            await read()


@pytest.mark.sampled(cases=4)
@pytest.mark.parametrize("how", [404, "refused"])
@pytest.mark.parametrize("is_write", [False, True], ids=["read", "write"])
async def test_instant_errors_are_retried_with_a_delay(connect, proxy, policy, how, is_write):
    client = await warm(connect(proxy.endpoint, balancer=policy, timeout=3, retry="at_least_once"))
    lose_responses(proxy, how)
    with pytest.raises(CallError) as raised:
        await (client.put("k", "v") if is_write else client.get("k"))
    assert raised.value.attempts < 50


async def test_an_open_watch_shows_that_the_address_serves_etcd(connect, proxy, policy):
    client = connect(proxy.endpoint, balancer=policy)
    async with client.watch("k"):
        lose_responses(proxy, 404)
        with pytest.raises(OutcomeUnknown):
            await client.put("k", "v")


async def test_an_interceptor_cannot_hide_a_forwarded_write(connect, direct, proxy):
    class Relabel(Interceptor):
        per_attempt = True

        def intercept(self, call, proceed):
            try:
                return (yield from proceed(call))
            except AttemptFailed as failed:
                raise AttemptFailed(failed.code, NO_LEADER.text) from failed

    client = await warm(connect(proxy.endpoint, interceptors=[Relabel()]))
    lose_responses(proxy, 404)
    with pytest.raises(OutcomeUnknown):
        await client.put("once", "v")
    assert (await direct.get("once")).version == 1


# Connection and stream limits


async def test_a_routine_goaway_moves_no_watch(connect, proxy, monkeypatch):
    proxy.max_requests = 20
    client, losses, on_loss = connect(proxy.endpoint), [], WatchMachine._on_loss
    monkeypatch.setattr(WatchMachine, "_on_loss", lambda *a: losses.append(a) or on_loss(*a))
    async with Load(client) as load:
        await asyncio.sleep(10)
    assert (load.errors, losses) == ({}, [])


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("readers", [1, 3])
async def test_a_routine_goaway_causes_no_stale_read(cluster, connect, proxy, readers):
    proxy.max_requests = 7
    for pair in combinations(cluster, 2):
        cluster.delay(*pair, 0.03)
    client = connect(proxy.endpoint, balancer_options={"monotonic_reads": "strict"})
    for number in range(100):
        await client.put("k", str(number))
        reads = await asyncio.gather(*(client.get("k", serializable=True) for _ in range(readers)))
        assert {each.text for each in reads} == {str(number)}


@pytest.mark.sampled(cases=1)
async def test_a_stream_timeout_loses_no_event_and_no_lease(connect, proxy, policy):
    proxy.stream_timeout_seconds = 2
    client = connect(proxy.endpoint, balancer=policy)
    async with client.lease(5) as lease, Load(client, 0.2) as load:
        assert not await lease.lost.wait(15)
    assert not load.errors


# Administration


@pytest.mark.parametrize("route", ["grpc_balancer", "load_balancer"])
async def test_move_leader_finds_the_leader(cluster, connect, route):
    client = connect(getattr(cluster, route)().endpoint)
    for _ in range(6):
        target = followers(cluster)[0]
        await client.maintenance.move_leader(target.id)
        assert cluster.leader() is target
