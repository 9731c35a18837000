"""The counters in ``client.endpoints`` during a fault."""

import asyncio

from tests.support.faults.simulated import followers, simulated, view_of, warm

pytestmark = simulated


async def test_a_probe_in_flight_does_not_count_as_a_stream(cluster, connect):
    client = await warm(connect(balancer_options={"probe_interval": 1}))
    member = followers(cluster)[0]
    member.pause()
    for _ in range(10):
        await asyncio.sleep(0.5)
        assert view_of(client, member).streams == 0
