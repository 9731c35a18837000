"""Uses both clients and some recipes, before and after a member's restart: run by test_packed.py.

It prints its location, and continues when it reads a line.
"""

import asyncio
import sys

import etcd_pinwheel
from etcd_pinwheel import AsyncClient, Client


def use(etcd: Client) -> None:
    etcd.releases("billing").publish({"pool_size": 20})
    with (
        etcd.settings("billing") as settings,
        etcd.register("billing", "10.0.0.7:80"),
        etcd.services("billing") as instances,
        etcd.lock("door", ttl=10),
    ):
        print(settings.current.pool_size, instances.pick().address, flush=True)


async def use_async(etcd: AsyncClient) -> None:
    async with etcd.settings("billing") as settings:
        print(settings.current.pool_size, flush=True)


async def main() -> None:
    print(etcd_pinwheel.__version__, etcd_pinwheel.__file__, flush=True)
    endpoint = sys.argv[1]
    with Client(endpoint, timeout=30) as etcd:
        async with AsyncClient(endpoint, timeout=30) as async_etcd:
            use(etcd)
            await use_async(async_etcd)
            await asyncio.to_thread(sys.stdin.readline)  # the member restarts
            etcd.put("colour", "blue", retry="exactly_once")
            found = await async_etcd.get("colour")
            print(found and found.text, etcd.counter("visits").add(1))


asyncio.run(main())
