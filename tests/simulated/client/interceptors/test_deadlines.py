"""Calls to the only member while it is paused, slow or down."""

import asyncio

from etcd_pinwheel import OutcomeUnknown, TimedOut
from etcd_pinwheel.client.error_handler.classification import MAY_HAVE_BEEN_APPLIED
from tests.support.faults.simulated import PROMPT, RECONNECT, raises_after, simulated, warm
from tests.support.secured.simulated import ROOT, enable_auth

pytestmark = simulated(size=1)


async def test_a_write_to_a_paused_member_times_out_with_an_unknown_outcome(cluster, etcd):
    await warm(etcd)
    cluster[0].pause()
    with raises_after(0.5, TimedOut, match=MAY_HAVE_BEEN_APPLIED) as caught:
        await etcd.put("k", "w", timeout=0.5)
    assert isinstance(caught.value, OutcomeUnknown)
    assert caught.value.attempts == 1
    cluster[0].resume()
    assert (await etcd.get("k")).version <= 2


async def test_a_calls_timeout_overrides_the_clients(cluster, connect):
    """microsoft/etcd3#111, #131: calls had neither a default deadline nor their own."""
    client = await warm(connect(timeout=0.4))
    cluster[0].pause()
    with raises_after(0.4, TimedOut):
        await client.get("k")
    with raises_after(0.2, TimedOut):
        await client.get("k", timeout=0.2)


async def test_a_call_waits_for_a_member_to_restart(cluster, connect):
    client = await warm(connect(timeout=30))
    cluster[0].kill()
    read = asyncio.create_task(client.get("k"))
    await asyncio.sleep(10)
    await cluster.start()
    assert (await asyncio.wait_for(read, RECONNECT)).text == "v"
    await client.put("k", "w", timeout=PROMPT)


async def test_a_backlog_of_calls_does_not_cut_every_login_short(cluster, connect, policy):
    await enable_auth(cluster)
    client = connect(**ROOT, balancer=policy)
    cluster.delay(cluster.app, cluster[0], 0.25)
    # Each call has 0.2 s left when the previous one times out
    calls = [client.get("k", timeout=0.2 * number) for number in range(1, 20)]
    assert (await asyncio.gather(*calls, return_exceptions=True))[-1] is None
