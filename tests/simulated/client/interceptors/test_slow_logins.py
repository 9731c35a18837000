"""A login that takes longer than the call that starts it."""

import asyncio
from contextvars import ContextVar

import pytest

from etcd_pinwheel import NotSent
from etcd_pinwheel.client.interceptors import Interceptor
from etcd_pinwheel.protos.rpcs import AUTH_AUTHENTICATE
from tests.support.faults.simulated import simulated
from tests.support.secured.simulated import ROOT, enable_auth

pytestmark = simulated(size=1)

SPAN = ContextVar("span")


class Logins(Interceptor):
    """Count the completed logins, with a context variable that is set around each call."""

    completed = 0

    def intercept(self, call, proceed):
        token = SPAN.set(call)
        response = yield from proceed(call)
        SPAN.reset(token)
        self.completed += call.rpc is AUTH_AUTHENTICATE
        return response


@pytest.mark.parametrize("is_canceled", [False, True])
@pytest.mark.parametrize("is_connected", [False, True])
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


async def test_closing_does_not_wait_for_a_login_in_the_background(cluster, connect, policy):
    etcd = connect(**ROOT, balancer=policy)
    cluster.delay(cluster.app, cluster.leader(), 3)
    with pytest.raises(NotSent, match="no token: no endpoint could be reached"):
        await etcd.get("k", timeout=0.1)
    await asyncio.wait_for(etcd.close(), 0.1)
