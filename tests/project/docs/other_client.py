"""Does one thing with another project's client, in that client's environment.

``python other_client.py CLIENT ACTION HOST:PORT`` prints a line for each thing that happens.
"""

import asyncio
import sys
from typing import Any


def with_etcd3(action: str, host: str, port: int) -> None:
    import etcd3

    client: Any = etcd3.client(host, port)
    if action == "put":
        client.put("k", "v")
    elif action == "lock":
        client.lock("door", ttl=2).acquire()
        tell("locked")
        sys.stdin.read()
    elif action == "watch":
        events, _ = client.watch("k")
        tell("watching")
        for event in events:
            tell(event.value.decode())


async def with_aetcd(action: str, host: str, port: int) -> None:
    import aetcd  # type: ignore[import-not-found]

    async with aetcd.Client(host, port) as client:
        if action == "put":
            await client.put(b"k", b"v")
        elif action == "lock":
            await client.lock(b"door", ttl=2).acquire()
            tell("locked")
            await asyncio.to_thread(sys.stdin.read)
        elif action == "watch":
            watch = await client.watch(b"k")
            tell("watching")
            async for event in watch:
                tell(event.kv.value.decode())


async def with_etcd3aio(action: str, host: str, port: int) -> None:
    from etcd3aio import Etcd3Client

    async with Etcd3Client([f"{host}:{port}"]) as client:
        if action == "put":
            await client.kv.put("k", "v")
        elif action == "lock":
            await client.lock("door", ttl=2).acquire()
            tell("locked")
            await asyncio.to_thread(sys.stdin.read)
        elif action == "watch":
            async for response in client.watch.watch("k"):
                if response.created:
                    tell("watching")
                for event in response.events:
                    tell(event.kv.value.decode())


def tell(line: str) -> None:
    print(line, flush=True)


if __name__ == "__main__":
    name, action, endpoint = sys.argv[1:]
    host, _, port = endpoint.partition(":")
    if name == "etcd3":
        with_etcd3(action, host, int(port))
    else:
        asyncio.run({"aetcd": with_aetcd, "etcd3aio": with_etcd3aio}[name](action, host, int(port)))
