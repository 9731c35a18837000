"""The failover benchmark's worker for other Python clients: open-loop puts and gets.

Usage, in that client's environment:

    python worker.py CLIENT JOB.json

It speaks the protocol of failover/job.py, but imports nothing from this project, because a client
may need an older Python.

Each client is used as its documentation shows, with a timeout and, if it has one, its failover.
"""

import asyncio
import json
import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

MAX_CALL_SECONDS = 20.0
"""The limit for a client that does not enforce its own timeout."""
THREADS = 1000
"""One for each request in flight, for a blocking client."""

Request = Callable[[bytes], Awaitable[object]]
Requests = AsyncIterator[tuple[Request, Request]]
"""The put and the linearizable get of a key."""


@asynccontextmanager
async def python_etcd3(endpoints: list[str], value: bytes, seconds: float) -> Requests:
    from pyetcd.client import Endpoint, MultiEndpointEtcd3Client  # type: ignore[import-not-found]

    split = [endpoint.rpartition(":") for endpoint in endpoints]
    known = [Endpoint(host, int(port), secure=False) for host, _, port in split]
    etcd = MultiEndpointEtcd3Client(known, timeout=seconds, failover=True)
    etcd._current_endpoint_label = known[0].netloc  # otherwise it picks one at random
    loop = asyncio.get_running_loop()
    with ThreadPoolExecutor(THREADS) as pool:
        yield (
            lambda key: loop.run_in_executor(pool, etcd.put, key, value),
            lambda key: loop.run_in_executor(pool, etcd.get, key),
        )
    etcd.close()


@asynccontextmanager
async def etcd3aio(endpoints: list[str], value: bytes, seconds: float) -> Requests:
    from etcd3aio import Etcd3Client

    async with Etcd3Client(endpoints) as etcd:
        kv: Any = etcd.kv
        yield (
            lambda key: kv.put(key, value, timeout=seconds),
            lambda key: kv.get(key, timeout=seconds),
        )


@asynccontextmanager
async def etcd_client_py(endpoints: list[str], value: bytes, seconds: float) -> Requests:
    from etcd_client import Client, ConnectOptions  # type: ignore[import-not-found]

    options = ConnectOptions().with_timeout(seconds)
    client = Client([f"http://{endpoint}" for endpoint in endpoints], options)
    async with client.connect() as etcd:
        yield (
            lambda key: asyncio.wait_for(etcd.put(key, value), seconds),
            lambda key: asyncio.wait_for(etcd.get(key), seconds),
        )


@asynccontextmanager
async def aetcd(endpoints: list[str], value: bytes, seconds: float) -> Requests:
    import aetcd  # type: ignore[import-not-found]

    host, _, port = endpoints[0].rpartition(":")  # aetcd accepts only one endpoint
    async with aetcd.Client(host, int(port), timeout=seconds) as etcd:
        yield (lambda key: etcd.put(key, value)), etcd.get


CLIENTS = {
    "etcd-sdk-python": python_etcd3,
    "etcd3aio": etcd3aio,
    "etcd-client-py": etcd_client_py,
    "aetcd": aetcd,
}


async def main(client: str, job: dict[str, Any]) -> None:
    loop = asyncio.get_running_loop()

    async def received() -> list[str]:
        return (await loop.run_in_executor(None, sys.stdin.readline)).split()

    prefix, value = job["prefix"].encode(), b"v" * job["value_size"]
    async with CLIENTS[client](job["endpoints"], value, job["settings"]["timeout"]) as (put, get):

        async def call(kind: str, number: int, due: float) -> dict[str, Any]:
            await asyncio.sleep(began + due - loop.time())
            request = put(prefix + b"%08d" % number) if kind == "put" else get(prefix + b"warm")
            error = ""
            try:
                await asyncio.wait_for(request, MAX_CALL_SECONDS)
            except Exception as failure:
                error = type(failure).__name__
            ended = loop.time() - began
            return {"kind": kind, "number": number, "due": due, "ended": ended, "error": error}

        await asyncio.wait_for(put(prefix + b"warm"), MAX_CALL_SECONDS)
        print("ready", flush=True)
        word, when = await received()
        assert word == "begin"
        began = float(when)
        calls = await asyncio.gather(*(call(*each) for each in schedule(job)))
        recording = json.dumps({"calls": calls, "began": began})
        await asyncio.to_thread(Path(job["recording"]).write_text, recording)
        print("done", flush=True)
        while (await received())[:1] not in (["audit"], []):
            pass


def schedule(job: dict[str, Any]) -> Iterator[tuple[str, int, float]]:
    """Yield the kind, number and start of each request. Gets fall between puts."""
    for kind, ms, phase in (("put", job["every_ms"], 0.0), ("get", job["get_every_ms"], 0.5)):
        for number in range(round(job["seconds"] * 1000 / ms) if ms else 0):
            yield kind, number, (number + phase) * ms / 1000


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], json.loads(Path(sys.argv[2]).read_text())))
