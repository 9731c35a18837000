"""Watches that start now miss nothing on a member that is behind, and replay nothing harmful."""

import asyncio

from tests.support.faults.simulated import followers, simulated

pytestmark = simulated(size=3)

TTL = 600
LAG = 0.2


async def connect_all(cluster, connect):
    """Return clients of the leader, of a follower that is behind, and of both."""
    await connect().put("warm", "up")
    leader, behind = cluster.leader(), followers(cluster)[0]
    cluster.delay(leader, behind, LAG)
    both = [leader.endpoint, behind.endpoint]
    return [*map(connect, both), *(connect(both, balancer="round_robin") for _ in range(4))]


async def test_a_semaphore_admits_everyone_within_its_limit(cluster, connect):
    clients = await connect_all(cluster, connect)
    holders, counts = set(), []

    async def take_turns(client):
        async with client.lease(TTL) as lease:  # so that a key is deleted and then reused
            for _ in range(4):
                async with client.semaphore("s", 2, lease=lease, timeout=30):
                    holders.add(lease.id)
                    counts.append(len(holders))
                    await asyncio.sleep(cluster.random.uniform(0, 2 * LAG))
                    holders.remove(lease.id)

    await asyncio.gather(*map(take_turns, clients))
    assert max(counts) == 2


async def test_a_double_barrier_opens_neither_early_nor_never(cluster, connect):
    clients = await connect_all(cluster, connect)

    async def take_part(client):
        for number in range(3):
            arrived[number] += 1
            async with client.double_barrier("b", len(clients), ttl=TTL, timeout=30):
                assert arrived[number] == len(clients)
                await asyncio.sleep(cluster.random.uniform(0, 2 * LAG))
                finished[number] += 1
            assert finished[number] == len(clients)

    arrived, finished = [0] * 3, [0] * 3
    await asyncio.gather(*map(take_part, clients))
