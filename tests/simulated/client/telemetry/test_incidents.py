"""Log events and metrics for lost leases and locks, held writes and slow calls."""

import asyncio
from contextlib import suppress

import pytest
import tenacity
from prometheus_client import CollectorRegistry

from etcd_pinwheel import CallError, ClaimLost, Interceptor, NotSent, RetryPolicy
from etcd_pinwheel.client.interceptors import AttemptFailed
from etcd_pinwheel.client.runtime.events import THROTTLE_SECONDS
from etcd_pinwheel.protos.errors import NO_LEADER
from tests.support.faults.simulated import followers, outage, simulated, warm
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

pytestmark = simulated

WAITS = ("connect", "login", "held", "backoff", "interceptor", "server")


@pytest.fixture
def registry():
    return CollectorRegistry()


@pytest.fixture
def etcd(connect, registry):
    return connect(metrics=registry)


def named(logged, name):
    return [each for each in logged if each["event"] == name]


def total(registry, name, **labels):
    return registry.get_sample_value(f"etcd_client_{name}_total", labels)


def assert_slow(logged, rpc, cause, seconds):
    (event,) = [each for each in named(logged, "slow_call") if each["rpc"].endswith(rpc)]
    assert event["cause"] == cause
    assert event[f"{cause}_seconds"] == pytest.approx(seconds, abs=0.3)
    parts = sum(event[f"{each}_seconds"] for each in WAITS)
    assert parts == pytest.approx(event["seconds"], abs=0.01)
    return event


async def test_normal_use_logs_no_warning(etcd, logged):
    async with etcd.lease(5), etcd.lock("door"):
        await etcd.put("k", "v")
    await etcd.lock("window").open()
    await etcd.close()
    assert [each for each in logged if each["log_level"] != "info"] == []


async def test_a_revoked_lease(etcd, direct, logged, registry):
    async with etcd.lease(6) as lease:
        await direct.leases.revoke(lease.id)
        await lease.lost.wait(6)
    (event,) = named(logged, "lease_lost")
    assert (event["lease"], event["ttl"], event["reason"]) == (f"{lease.id:x}", 6, "expired")
    assert "revoked" in event["cause"]
    assert total(registry, "leases_lost", reason="expired") == 1


async def test_the_applications_own_revoke_is_no_incident(etcd, logged, registry):
    await etcd.queue("jobs").put("x")
    async with etcd.lease(6) as lease:
        lock = await etcd.lock("door", lease=lease).open()
        job = await etcd.queue("jobs").take(lease=lease).open()
        reasons = []
        lease.lost.add_callback(reasons.append)
        await etcd.leases.revoke(lease.id)
        await asyncio.sleep(6)
    assert (reasons, bool(lock.lost), bool(job.lost)) == (["expired"], True, True)
    assert named(logged, "lease_lost") == named(logged, "lock_lost") == []
    assert total(registry, "leases_lost", reason="expired") == 0


async def test_a_loss_after_a_failed_revoke_is_an_incident(cluster, etcd, registry):
    async with etcd.lease(6) as lease:
        with outage(cluster):
            with pytest.raises(CallError):
                await etcd.leases.revoke(lease, timeout=1)
            await lease.lost.wait(6)
    assert total(registry, "leases_lost", reason="unanswered") == 1


async def test_many_losses_are_logged_once_and_all_counted(cluster, etcd, logged, registry):
    for _ in range(2):
        for _ in range(20):
            await etcd.lease(5, timeout=30).open()
        with outage(cluster):
            await asyncio.sleep(2 * THROTTLE_SECONDS)
    assert [each.get("kept_back") for each in named(logged, "lease_lost")] == [None, 19]
    assert total(registry, "leases_lost", reason="unanswered") == 40


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize(
    "claim",
    [lambda etcd: etcd.lock("door"), lambda etcd: etcd.election("door").campaign()],
    ids=["lock", "leadership"],
)
async def test_a_deleted_claim_in_a_namespace(cluster, connect, logged, registry, claim):
    await enable_auth(cluster)
    etcd = connect(**ALICE, namespace="a/", metrics=registry).with_options(timeout=9)
    with suppress(ClaimLost):  # from a lock's block
        async with claim(etcd) as held:
            await connect(**ROOT).delete(b"a/" + held.key)
            await held.lost.wait(30)
    (event,) = named(logged, "lock_lost")
    assert (event["lock"], event["reason"]) == (f"a/{held.key.decode()}", "deleted")
    assert total(registry, "locks_lost", reason="deleted") == 1


@pytest.mark.parametrize("reason", ["expired", "deleted"])
async def test_a_lost_job_is_logged_and_a_finished_one_is_not(etcd, direct, logged, reason):
    queue = etcd.queue("mail")
    for body in ("finished", "lost"):
        await queue.put(body)
    async with etcd.lease(6) as lease:
        async with queue.take(lease=lease):
            pass
        job = await queue.take(lease=lease).open()
        await (
            direct.leases.revoke(lease.id) if reason == "expired" else direct.delete_prefix("mail")
        )
        await job.lost.wait(10)
    (event,) = named(logged, "lock_lost")
    assert event["lock"].startswith("mail")


@pytest.mark.parametrize("retry", ["safe", "exactly_once"])
async def test_a_write_that_is_held_until_its_timeout(cluster, etcd, logged, registry, retry):
    await warm(etcd)
    for member in (cluster.leader(), followers(cluster)[0]):
        member.kill()
    await asyncio.sleep(0.1)
    with pytest.raises(NotSent, match="held"):
        await etcd.put("k", "v", timeout=3, retry=retry)
    (event,) = named(logged, "held_write_timed_out")
    assert event["cause"].startswith("no member confirmed a leader; http://")
    assert total(registry, "held_write_timeouts") == 1
    assert assert_slow(logged, "Put", "held", 3)["code"] == "UNAVAILABLE"


async def test_time_spent_connecting(cluster, logged, registry, policy, connect):
    with outage(cluster), pytest.raises(NotSent):
        await connect(balancer=policy, metrics=registry).get("k", timeout=2)
    assert_slow(logged, "Range", "connect", 2)
    assert total(registry, "slow_calls", cause="connect") == 1


async def test_time_spent_logging_in(cluster, connect, logged):
    await enable_auth(cluster)
    for member in cluster:
        member.slow_disk(3)
    with suppress(CallError):
        await connect(**ALICE).get("a", timeout=2)
    assert_slow(logged, "Range", "login", 2)


@pytest.mark.parametrize(("rpc", "arguments"), [("Range", ["k"]), ("Put", ["k", "v"])])
async def test_time_spent_backing_off(connect, logged, rpc, arguments):
    class FailsOnce(Interceptor):
        per_attempt = True

        def before(self, call):
            if call.attempt == 1:
                raise AttemptFailed(NO_LEADER.code, NO_LEADER.text)

    policy = RetryPolicy(wait=tenacity.wait_fixed(2))
    etcd = connect(interceptors=[FailsOnce()], retry_policy=policy)
    await getattr(etcd, rpc.lower())(*arguments)
    assert assert_slow(logged, rpc, "backoff", 2)["attempts"] == 2


class Sleeps(Interceptor):
    def intercept(self, call, proceed):
        yield from call.sleep(2)
        return (yield from proceed(call))


async def test_time_spent_in_an_interceptor(connect, logged):
    await connect(interceptors=[Sleeps()]).get("k")
    assert assert_slow(logged, "Range", "interceptor", 2)["code"] == "OK"


async def test_a_canceled_call_that_waited_for_the_server(cluster, etcd, logged):
    await warm(etcd)
    with outage(cluster, resets=False), pytest.raises(TimeoutError):
        await asyncio.wait_for(etcd.put("k", "v"), 2)
    assert assert_slow(logged, "Put", "server", 2)["code"] == "CANCELLED"


@pytest.mark.parametrize("threshold", [3, None])
async def test_the_threshold_can_be_raised_or_disabled(connect, logged, threshold):
    await connect(interceptors=[Sleeps()], slow_call_threshold=threshold).get("k")
    assert named(logged, "slow_call") == []
