"""A new client's first call through a proxy, when etcd has not responded at that address yet."""

import asyncio

import pytest

from etcd_pinwheel import OutcomeUnknown
from tests.support.faults.simulated import simulated

pytestmark = simulated


@pytest.fixture
def proxy(cluster):
    return cluster.grpc_balancer()


@pytest.mark.parametrize("status", [401, 403, 404, 405, 415])
async def test_a_forwarded_write_is_not_reported_as_rejected(etcd, connect, proxy, status):
    proxy.error_status_after_forwarding = status
    with pytest.raises(OutcomeUnknown, match=f"{status}.*may have been applied"):
        await connect(proxy.endpoint).put("once", "v")
    assert (await etcd.get("once")).version == 1


@pytest.mark.parametrize("status", [401, 403])
async def test_a_denied_write_names_the_proxy(connect, proxy, status):
    proxy.error_status = status
    with pytest.raises(OutcomeUnknown, match="a proxy denied the request"):
        await connect(proxy.endpoint).put("k", "v")


async def test_a_write_says_that_the_address_may_be_wrong(connect, proxy):
    proxy.error_status = 404
    client = connect(proxy.endpoint)
    for write in (client.put("k", "v"), client.lock("door").open()):
        with pytest.raises(OutcomeUnknown, match="the endpoint is not etcd, or is a proxy"):
            await asyncio.wait_for(write, 60)


async def test_an_exactly_once_write_outlasts_lost_responses(etcd, connect, proxy):
    proxy.error_status = 404
    asyncio.get_running_loop().call_later(2, setattr, proxy, "error_status", None)
    await connect(proxy.endpoint, retry="exactly_once").put("once", "v")
    assert (await etcd.get("once")).version == 1


async def test_a_goaway_before_the_response_does_not_discard_it(connect, proxy):
    proxy.max_requests = 1
    assert (await connect(proxy.endpoint).put("k", "v")).revision == 2
