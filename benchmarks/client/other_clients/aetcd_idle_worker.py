"""Idle aetcd clients, each with a watch and a lease, until standard input closes.

Usage, in aetcd's environment: aetcd_idle_worker.py ENDPOINTS CLIENTS TTL
"""

import asyncio
import sys
from itertools import cycle

import aetcd  # type: ignore[import-not-found]


async def renew(lease: aetcd.Lease, ttl: int) -> None:
    while True:  # aetcd has no keep-alive
        await asyncio.sleep(ttl / 3)
        await lease.refresh()


async def main(endpoints: list[str], clients: int, ttl: int) -> None:
    async with asyncio.TaskGroup() as group:
        held = []
        for number, endpoint in zip(range(clients), cycle(endpoints)):  # it accepts only one
            host, _, port = endpoint.rpartition(":")
            # Otherwise, grpcio would give all clients of this process one connection
            etcd = aetcd.Client(host, int(port), options={"grpc.use_local_subchannel_pool": 1})
            watch = await etcd.watch(b"idle/%d" % number)
            held.append((watch, group.create_task(renew(await etcd.lease(ttl), ttl))))
        print("ready", flush=True)
        await asyncio.to_thread(sys.stdin.read)
        for _, task in held:
            task.cancel()


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1].split(","), int(sys.argv[2]), int(sys.argv[3])))
