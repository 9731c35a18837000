"""A login that takes longer than the call that starts it."""

import asyncio
from contextlib import suppress
from contextvars import ContextVar

import pytest

from etcd_pinwheel import CallError, NoLeader, NotSent
from etcd_pinwheel.client.interceptors import Interceptor
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE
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
