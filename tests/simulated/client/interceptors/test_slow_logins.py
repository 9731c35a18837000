"""A login that takes longer than the call that starts it."""

import asyncio
import math
from contextlib import AsyncExitStack, suppress
from contextvars import ContextVar

import pytest

from etcd_pinwheel import AsyncClient, CallError, NoLeader, NotSent
from etcd_pinwheel.client.auth.login import LOGIN_SECONDS
from etcd_pinwheel.client.interceptors import Interceptor
from etcd_pinwheel.client.liveness.limits import TRIAL_SECONDS
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE
from etcd_pinwheel.testing import simulate
from tests.support.client.interceptors import interceptor
from tests.support.faults.simulated import followers, simulated
from tests.support.secured.simulated import ROOT, enable_auth

SPAN = ContextVar("span")
PROVIDED = {"username": ROOT["username"], "password_provider": lambda: ROOT["password"]}


class Logins(Interceptor):
    """Count the completed logins, with a context variable that is set around each call."""

    completed = 0

    def intercept(self, call, proceed):
        token = SPAN.set(call)
        assert (yield from call.run_blocking(SPAN.get)) is call
        response = yield from proceed(call)
        SPAN.reset(token)
        self.completed += call.rpc is AUTH_AUTHENTICATE
        return response


@pytest.mark.parametrize("is_canceled", [False, True])
@pytest.mark.parametrize("is_connected", [False, True])
@simulated(size=1)
async def test_a_login_outlives_its_call(cluster, connect, policy, is_canceled, is_connected):
    await enable_auth(cluster)
    etcd = connect(**ROOT, balancer=policy, namespace="app/", interceptors=[logins := Logins()])
    if is_connected:
        await etcd.__aenter__()
        await asyncio.sleep(0.1)
    cluster.delay(cluster.app, cluster.leader(), 0.2)
    with pytest.raises(TimeoutError if is_canceled else NotSent):
        await asyncio.wait_for(etcd.get("k", timeout=5 if is_canceled else 0.1), 0.11)
    await asyncio.sleep(2)
    assert logins.completed == 1
    assert await etcd.put("k", "v", timeout=0.5)
    assert logins.completed == 1


@simulated(size=1)
async def test_closing_does_not_wait_for_a_login_in_the_background(cluster, connect, policy):
    etcd = connect(**ROOT, balancer=policy)
    cluster.delay(cluster.app, cluster.leader(), 3)
    with pytest.raises(NotSent, match="no token: no endpoint could be reached"):
        await etcd.get("k", timeout=0.1)
    await asyncio.wait_for(etcd.close(), 0.1)


@pytest.mark.sampled(cases=2)
@simulated
@pytest.mark.parametrize(("balancer", "max_seconds"), [("health_aware", 1), ("round_robin", 4)])
@pytest.mark.parametrize("credentials", [ROOT, PROVIDED], ids=["fixed", "provided"])
async def test_a_login_on_a_hung_member_does_not_block_calls(
    cluster, connect, balancer, max_seconds, credentials
):
    await enable_auth(cluster)

    def cut_off_the_first(call):
        if call.rpc is AUTH_AUTHENTICATE and members:
            cluster.cut(cluster.app, members[call.endpoint], two_way=True)
            members.clear()

    members, hook = (
        {each.client_url: each for each in cluster},
        interceptor(before=cut_off_the_first),
    )
    hook.per_attempt = True
    etcd = connect(**credentials, balancer=balancer, interceptors=[hook])
    async with asyncio.timeout(max_seconds):
        while True:
            with suppress(CallError):
                assert await etcd.get("k", timeout=1) is None
                break


@simulated
async def test_a_call_reports_why_its_login_keeps_being_rejected(cluster, connect):
    await enable_auth(cluster)
    cluster.isolate(member := followers(cluster)[0])
    await asyncio.sleep(3)
    with pytest.raises(NoLeader) as caught:
        await connect(member.endpoint, **ROOT).get("k", timeout=1)
    assert caught.value.rpc == AUTH_AUTHENTICATE.path


def test_racing_attempts_with_one_old_token_do_not_blame_the_password(tmp_path):
    async def scenario(cluster):
        await enable_auth(cluster)
        async with AsyncExitStack() as stack:
            clients = [
                await stack.enter_async_context(AsyncClient(cluster.endpoints, **ROOT))
                for _ in range(12)
            ]
            for etcd in 5 * clients:
                await etcd.get("k")
            await asyncio.sleep(2)
            await clients[0].auth.add_role("new")
            for member, round_trip in zip(cluster, (2.4, 2.7, 2.985), strict=True):
                cluster.delay(cluster.app, member, round_trip / 2)
                member.slow_disk(0.4)
            return await asyncio.gather(*(e.get("k") for e in clients), return_exceptions=True)

    (key := tmp_path / "key").write_text("k" * 64)
    flags = [f"--auth-token=jwt,sign-method=HS256,priv-key={key},ttl=1h"]
    for seed in range(3):
        assert {type(each) for each in simulate(scenario, seed=seed, flags=flags)} == {NotSent}


@simulated(size=1)
async def test_a_login_that_is_stuck_after_its_deadline_makes_way(
    cluster, connect, monkeypatch, policy
):
    async def drop_the_first_login(request):
        if request.path.endswith("/Authenticate") and not dropped:
            dropped.append(request)
            member.pause()
            await asyncio.sleep(math.inf)
        await forward(request)

    await enable_auth(cluster)
    proxy, member, dropped = cluster.grpc_balancer(), cluster.leader(), []
    forward = proxy._forward
    monkeypatch.setattr(proxy, "_forward", drop_the_first_login)
    etcd = connect(proxy.endpoint, **ROOT, balancer=policy)
    with pytest.raises(NotSent):
        await etcd.get("k", timeout=1)
    await asyncio.sleep(LOGIN_SECONDS)
    member.resume()
    assert await etcd.get("k", timeout=TRIAL_SECONDS) is None
