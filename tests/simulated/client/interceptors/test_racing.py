"""Overdue attempts keep running while retries race them, and writes require a leader."""

import asyncio
from contextvars import ContextVar
from math import inf

import pytest
from tenacity import stop_after_attempt

from etcd_pinwheel import Interceptor, OutcomeUnknown, RetryPolicy, TimedOut
from etcd_pinwheel.client.interceptors import AttemptFailed, Delivery
from etcd_pinwheel.client.liveness.budget import Budget
from etcd_pinwheel.client.transport.http2.calls import UnaryCall
from etcd_pinwheel.protos import errors
from tests.support.faults.simulated import (
    ELECTION,
    followers,
    now,
    raises_after,
    simulated,
    warm,
)

pytestmark = simulated
UNHELD = {"leader_aware": False}
"""Lets a late write be raced at once, instead of after a quorum check."""
_attempt = ContextVar("attempt")


class Attempts(Interceptor):
    """Records how each attempt ended. ``rejection`` replaces every attempt but the first."""

    per_attempt = True
    rejection = None

    def __init__(self):
        self.ends = []

    def before(self, call):
        _attempt.set(call.attempt)
        if self.rejection and call.attempt > 1:
            raise AttemptFailed(self.rejection.code, self.rejection.text, Delivery.ANSWERED)

    def after(self, call, response, error):
        self.ends.append((_attempt.get(), type(error).__name__ if error else "OK"))


async def observed(connect, *endpoints, **settings):
    attempts = Attempts()
    client = await warm(connect(*endpoints, interceptors=[attempts], **settings))
    attempts.ends.clear()
    return client, attempts


def preferring(cluster, member):
    """Return the settings of a client whose first attempts go to a member."""
    zones = [{"url": each.endpoint, "zone": each.name} for each in cluster]
    return {"endpoints": zones, "zone": member.name}


def slow_links(cluster, seconds):
    for member in cluster:
        cluster.delay(cluster.app, member, seconds / 2)


@pytest.fixture
def ample_budget(monkeypatch):
    monkeypatch.setattr(Budget, "allows", lambda *_: True)


async def test_a_quiet_client_races_no_read_while_every_member_is_slow(cluster, connect):
    client, attempts = await observed(connect)
    slow_links(cluster, 4.5)
    await client.get("k")
    assert attempts.ends == [(1, "OK")]


@pytest.mark.usefixtures("ample_budget")
async def test_a_slow_read_wins_against_its_retries(cluster, connect):
    client, attempts = await observed(connect)
    slow_links(cluster, 4.5)
    assert (await client.get("k")).text == "v"
    assert attempts.ends == [(1, "OK"), (2, "AttemptCancelled"), (3, "AttemptCancelled")]


async def test_exactly_once_writes_succeed_on_slow_disks(cluster, connect):
    client = await warm(connect(retry="exactly_once"))
    for member in followers(cluster):
        member.slow_disk(2.2)
    for _ in range(3):
        await client.put("k", "v")
    assert (await client.get("k")).version == 4


async def test_a_transfer_that_advances_is_not_raced(cluster, connect):
    client, attempts = await observed(connect, retry="at_least_once", balancer_options=UNHELD)
    for member in cluster:
        cluster.limit_bandwidth(cluster.app, member, 300_000)
    await client.put("large", bytes(1_000_000))
    await client.get("large")
    assert attempts.ends == [(1, "OK")] * 2


async def test_a_response_that_would_arrive_too_late_is_raced(cluster, connect):
    near = followers(cluster)[0]
    client = await warm(connect(**preferring(cluster, near)))
    await client.put("large", bytes(1_000_000))
    cluster.limit_bandwidth(cluster.app, near, 100_000)
    assert await client.get("large")


@pytest.mark.parametrize("retry", [None, "exactly_once"])
async def test_a_call_finds_the_only_reachable_member(cluster, connect, retry):
    for reachable in cluster:
        client = await warm(connect(timeout=3))
        for member in cluster:
            if member is not reachable:
                cluster.cut(cluster.app, member, two_way=True)
        await (client.put("k", "v", retry=retry) if retry else client.get_prefix("k"))
        cluster.heal()


@pytest.mark.usefixtures("ample_budget")
async def test_a_raced_grant_leaves_one_lease_and_a_raced_revocation_succeeds(
    cluster, connect, direct
):
    client, attempts = await observed(connect, balancer_options=UNHELD)
    slow_links(cluster, 2.4)
    granted = await client.leases.grant(600)
    assert len(attempts.ends) == 3
    await asyncio.sleep(5)
    assert await direct.leases.list() == (granted.id,)
    attempts.rejection = errors.LEASE_NOT_FOUND
    slow_links(cluster, 2.5)
    await client.leases.revoke(granted.id)


async def test_duplicates_land_before_an_at_least_once_write_returns(cluster, connect, direct):
    client = await warm(connect(retry="at_least_once", balancer_options=UNHELD))
    slow_links(cluster, 1.2)
    await client.put("k", "old")
    await direct.put("k", "new")
    await asyncio.sleep(2)
    assert (await direct.get("k")).text == "new"


@pytest.mark.parametrize("rejection", [errors.PERMISSION_DENIED, errors.NO_LEADER])
async def test_a_rejected_retry_does_not_deny_a_write_in_flight(cluster, connect, rejection):
    client, attempts = await observed(connect, retry="at_least_once", balancer_options=UNHELD)
    attempts.rejection = rejection
    slow_links(cluster, 6)
    with pytest.raises(OutcomeUnknown, match="may have been applied"):
        await client.put("k", "v")


@pytest.mark.parametrize(
    "settings",
    [
        {"balancer_options": UNHELD},
        {"retry": "at_least_once", "balancer": "round_robin"},
        {
            "retry": "at_least_once",
            "balancer_options": UNHELD,
            "retry_policy": RetryPolicy(stop=stop_after_attempt(1)),
        },
    ],
)
async def test_a_write_that_may_not_be_raced_gets_one_whole_attempt(cluster, connect, settings):
    client, attempts = await observed(connect, **settings)
    slow_links(cluster, 6)
    with raises_after(5, TimedOut):
        await client.put("k", "v")
    assert len(attempts.ends) == 1


@pytest.mark.usefixtures("ample_budget")
async def test_canceling_a_call_cancels_all_of_its_attempts(cluster, connect):
    client, attempts = await observed(connect)
    slow_links(cluster, 4)
    with pytest.raises(TimeoutError):
        await asyncio.wait_for(client.get("k"), 2.5)
    assert attempts.ends == [(number, "CancelledError") for number in (1, 2, 3)]


async def test_a_dropped_write_is_retried_on_the_only_endpoint(cluster, connect):
    client = await warm(connect(followers(cluster)[0].endpoint, retry="exactly_once", timeout=6.5))
    cluster.leader().kill()
    await client.put("k", "v")
    assert (await client.get("k")).version == 2


@pytest.mark.parametrize("isolated_seconds", [0, 4])
@pytest.mark.parametrize("logs_in", [False, True])
async def test_a_new_clients_first_read_fails_over(
    cluster, connect, direct, isolated_seconds, logs_in
):
    user = {"username": "root", "password": "secret"} if logs_in else {}
    await warm(direct)
    if logs_in:
        await direct.auth.add_user("root", "secret")
        await direct.auth.grant_role("root", "root")
        await direct.auth.enable()
    near = followers(cluster)[0]
    slow_links(cluster, 0.02)
    cluster.delay(cluster.app, near, 0)
    cluster.isolate(near)
    await asyncio.sleep(isolated_seconds)
    assert await connect(**preferring(cluster, near), **user).get("k")


async def test_a_quiet_clients_write_passes_a_member_without_a_leader(cluster, etcd):
    await warm(etcd)
    cluster.isolate(cluster.leader())
    await asyncio.sleep(ELECTION)
    await etcd.put("k", "v", timeout=1)


async def test_rejected_writes_resume_within_a_second_of_an_election(cluster, connect):
    client = await warm(connect(timeout=60, balancer_options=UNHELD))
    heal, _ = map(cluster.isolate, followers(cluster))
    await asyncio.sleep(4)
    writes = asyncio.gather(*(client.put("k", "v") for _ in range(5)))
    await asyncio.sleep(5)
    heal()
    await cluster.wait_for_leader(ELECTION)
    elected_at = now()
    await writes
    assert now() - elected_at < 1


async def test_a_read_fails_over_after_an_outage_has_drained_the_budget(cluster, connect):
    near, other = followers(cluster)
    client = await warm(connect(**preferring(cluster, near), timeout=3))
    heal, _ = map(cluster.isolate, (other, near))
    for _ in range(5):
        with pytest.raises(OutcomeUnknown):
            await client.get("k")
    heal()
    await cluster.wait_for_leader(ELECTION)
    assert await client.get("k")


async def test_calls_avoid_connections_that_still_carry_a_large_duplicate(
    cluster, connect, direct, monkeypatch
):
    monkeypatch.setattr(UnaryCall, "advanced_at", lambda *_: -inf)  # as with grpcio
    await direct.put("large", bytes(1_000_000))
    client = await warm(connect())
    for member in cluster:
        cluster.limit_bandwidth(cluster.app, member, 300_000)
    for _ in range(10):
        await client.get("large")
        started = now()
        await client.put("k", "v")
        assert now() - started < 0.5
        await asyncio.sleep(15)


async def test_an_expensive_read_does_not_wait_for_a_hung_follower(cluster, connect):
    near = followers(cluster)[0]
    client = await warm(connect(**preferring(cluster, near), timeout=30))
    near.pause()
    async with asyncio.timeout(2):
        await client.get_prefix("k")


async def test_an_expensive_read_is_raced_early_once_its_member_is_ejected(cluster, connect):
    near = followers(cluster)[0]
    client = await warm(connect(**preferring(cluster, near), timeout=40))
    async with client.watch("k"):
        cluster.cut(cluster.app, near, two_way=True)
        started = now()
        await client.get_prefix("k")
        assert now() - started < 3
