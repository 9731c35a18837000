"""The worker that registers and watches instances with etcd-pinwheel.

The arguments are the number of the first instance, the instance count, the service count and etcd's
endpoints. Each input line has the expected number of instances per service, followed by the numbers
of any instances to start. Every 0.1 s, the worker prints the time and its numbers of up-to-date and
empty watchers.
"""

import asyncio
import sys
import time
from contextlib import AsyncExitStack

from etcd_pinwheel import AsyncClient, AsyncServices

PER_CLIENT = 25
"""The number of instances, and of watchers, that share a client."""
TTL_SECONDS = 10


async def main(first: int, count: int, services: int, endpoints: list[str]) -> None:
    async with AsyncExitStack() as stack:
        numbers = range(first, first + count)
        clients = [
            await stack.enter_async_context(AsyncClient(endpoints))
            for _ in range(0, count, PER_CLIENT)
        ]

        async def register(number: int) -> None:
            etcd, service = clients[number % len(clients)], f"service-{number % services}"
            address = f"10.{number >> 16}.{number >> 8 & 255}.{number & 255}:80"
            registration = etcd.register(service, address, ttl=TTL_SECONDS, drain=0)
            await stack.enter_async_context(registration)

        async def watch(number: int) -> AsyncServices:
            etcd, service = clients[number % len(clients)], f"service-{number % services}"
            return await stack.enter_async_context(etcd.services(service))

        await asyncio.gather(*map(register, numbers))
        watchers = await asyncio.gather(*map(watch, numbers))
        expected = 0
        lines = asyncio.Queue[str]()
        loop = asyncio.get_running_loop()
        loop.add_reader(sys.stdin, lambda: lines.put_nowait(sys.stdin.readline()))
        joining: set[asyncio.Task[None]] = set()
        while True:
            while not lines.empty():
                if not (line := lines.get_nowait()).strip():
                    loop.remove_reader(sys.stdin)
                    return
                expected, *more = map(int, line.split())
                joining |= {asyncio.create_task(register(number)) for number in more}
            current = sum(
                len(each) == expected and not any(one.stale for one in each.values())
                for each in watchers
            )
            empty = sum(not each for each in watchers)
            print(time.time(), current, empty, flush=True)
            await asyncio.sleep(0.1)


if __name__ == "__main__":
    asyncio.run(main(int(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]), sys.argv[4:]))
