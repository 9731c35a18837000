"""The client's own requests, which a healthy cluster must not have to reject."""

import asyncio
from collections import Counter

import pytest

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.client.auth import token_check
from etcd_pinwheel.client.channel import checks
from etcd_pinwheel.client.channel.checks.health import check_quorum
from etcd_pinwheel.client.interceptors import Interceptor
from etcd_pinwheel.client.runtime.flow import CLOSED_BEFORE_SEND, AttemptFailed, Sleep, wrap_steps
from etcd_pinwheel.protos.errors import INVALID_AUTH_TOKEN
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE, KV_PUT
from etcd_pinwheel.testing import simulate
from tests.support.faults.simulated import followers, simulated, streaming, until, view_of
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

FAST_PROBES = {"balancer_options": {"probe_interval": 2}}


@pytest.fixture
def failures(monkeypatch):
    """Count the failed queries by their error message."""
    counts = Counter()

    def execute(step):
        try:
            return (yield step)
        except AttemptFailed as failed:
            if failed.text != CLOSED_BEFORE_SEND:  # an unused candidate, which sends nothing
                counts[failed.text] += 1
            raise

    for module in (checks, token_check):
        monkeypatch.setattr(module, "with_metadata", lambda flow, _: wrap_steps(flow, execute))
    return counts


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("watches", [False, True], ids=["unused", "watching"])
def test_an_idle_client_replaces_its_jwt_before_it_expires(tmp_path, failures, watches):
    async def scenario(cluster):
        await enable_auth(cluster)
        async with AsyncClient(cluster.endpoints, **ALICE, **FAST_PROBES) as etcd:
            if watches:
                await etcd.watch("a").open()
            await asyncio.sleep(25)
            assert any(each.health for each in etcd.endpoints.values())
            assert not failures

    (key := tmp_path / "key").write_text("k" * 64)
    simulate(scenario, seed=1, flags=[f"--auth-token=jwt,sign-method=HS256,priv-key={key},ttl=10s"])


@simulated
@pytest.mark.parametrize("password", [ALICE["password"], "another"])
async def test_an_invalid_token_reaches_each_member_once(cluster, connect, failures, password):
    await enable_auth(cluster)
    etcd = connect(**ALICE, **FAST_PROBES)
    async with etcd.watch("a"):
        await asyncio.sleep(3)
        await connect(**ROOT, balancer="round_robin").auth.set_password("alice", password)
        await asyncio.sleep(10)
        assert 1 <= failures[INVALID_AUTH_TOKEN.text] <= len(cluster)
        assert all(each.status.ejections == 0 for each in etcd.endpoints.values())
        failures.clear()
        await asyncio.sleep(5)
        assert bool(failures) is (password == "another")


@simulated
async def test_a_call_shares_the_login_that_a_check_has_started(cluster, connect):
    logins = []

    class SlowLogins(Interceptor):
        def intercept(self, call, proceed):
            if call.rpc is AUTH_AUTHENTICATE:
                logins.append(call)
                yield Sleep(0.5)
            return (yield from proceed(call))

    await enable_auth(cluster)
    etcd = connect(**ALICE, interceptors=[SlowLogins()])
    async with etcd.watch("a"):
        await asyncio.sleep(3)
        logins.clear()
        await connect(**ROOT).auth.set_password("alice", ALICE["password"])
        await until(lambda: logins, 7)
        await etcd.put("a", "", timeout=0.8)
        assert len(logins) == 1


@simulated
async def test_a_rejected_token_does_not_pass_for_a_quorum(cluster, connect):
    await enable_auth(cluster)
    member = followers(cluster)[0]
    etcd = connect(member.endpoint, **ALICE)
    await etcd.get("a")
    channel, results = etcd._caller.channel, asyncio.Queue()

    async def has_quorum():
        subchannel = channel.pool.current[member.client_url]
        channel.checks.start(check_quorum, subchannel, results.put_nowait, str, 0.5)
        return (await results.get()).has_leader

    assert await has_quorum()
    await connect(**ROOT).auth.set_password("alice", "another")
    await asyncio.sleep(1)
    cluster.isolate(member)
    assert not await has_quorum()


@simulated
async def test_the_watch_of_a_restricted_user_leaves_a_partitioned_member(cluster, connect):
    await enable_auth(cluster)
    etcd = connect(**ALICE, balancer_options={"probe_interval": 1})
    async with etcd.watch("a", require_leader=False):
        (member,) = streaming(cluster, etcd)
        await cluster.move_leader(next(each for each in cluster if each is not member))
        await asyncio.sleep(3)
        cluster.isolate(member)
        await until(lambda: member not in streaming(cluster, etcd), 3)


@simulated(size=1)
@pytest.mark.parametrize("login", [{}, ALICE], ids=["anonymous", "password"])
async def test_a_learner_gets_only_status_until_it_is_promoted(cluster, connect, failures, login):
    learner = await cluster.add_learner()
    if login:
        await enable_auth(cluster)
    etcd = connect(**login, **FAST_PROBES)
    await etcd.put("a", "")
    await asyncio.sleep(1)
    cluster.reset_connections(cluster.app, learner)
    failures.clear()
    await asyncio.sleep(20)
    assert not failures
    await cluster.promote(learner)
    await until(lambda: view_of(etcd, learner).status.eligible, 20)


@simulated
async def test_a_rejected_token_only_postpones_the_leader_lookup(cluster, connect):
    await enable_auth(cluster)
    changes = []

    class ChangeTheToken(Interceptor):
        """Invalidate the token between the first write and its leader lookup."""

        per_attempt = True

        def intercept(self, call, proceed):
            response = yield from proceed(call)
            if call.rpc is KV_PUT and not changes:
                changes.append(asyncio.ensure_future(admin.auth.set_password(*ROOT.values())))
                yield Sleep(0.4)
            return response

    admin = connect(**ROOT, balancer="round_robin")
    etcd = connect(**ROOT, interceptors=[ChangeTheToken()])
    for _ in range(10):
        await etcd.put("k", "v")
        await asyncio.sleep(1)
    assert view_of(etcd, cluster.leader()).status.leader


@simulated
async def test_no_token_check_times_out_on_a_slow_link(cluster, connect, failures):
    await enable_auth(cluster)
    for member in cluster:
        cluster.delay(cluster.app, member, 0.2)
    etcd = connect(cluster.leader().endpoint, **ALICE)
    await etcd.get("a")
    async with etcd.watch("a"):
        await asyncio.sleep(10)
        assert not failures


@simulated
async def test_an_idle_client_logs_in_on_the_connection_that_rejected_its_token(
    cluster, connect, failures
):
    await enable_auth(cluster)
    etcd = connect(cluster.leader().endpoint, **ALICE)
    async with etcd.watch("a"):
        await asyncio.sleep(3)
        await connect(**ROOT, balancer="round_robin").auth.set_password("alice", ALICE["password"])
        await asyncio.sleep(3)
        failures.clear()
        await asyncio.sleep(10)
        assert not failures
