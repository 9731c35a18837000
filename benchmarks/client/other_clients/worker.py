"""The failover benchmark's worker for other Python clients: open-loop puts.

Usage, in that client's environment:

    python -m benchmarks.client.other_clients.worker CLIENT JOB.json

Each client is used as its documentation shows, with a timeout and, if it has one, its failover.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import AsyncIterator, Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from etcd_pinwheel.benchmarks.failover.job import AUDIT, BEGIN, DONE, READY, Job
from etcd_pinwheel.benchmarks.failover.recording import PUT, Recording
from etcd_pinwheel.loadgen.open_loop import OpenLoop

TIMEOUT_SECONDS = 3.0
MAX_CALL_SECONDS = 20.0
"""The limit for a client that does not enforce its own timeout."""
THREADS = 1000
"""One for each request in flight, for a blocking client."""

Put = Callable[[str], Awaitable[object]]


@asynccontextmanager
async def python_etcd3(endpoints: list[str], value: bytes) -> AsyncIterator[Put]:
    from pyetcd.client import Endpoint, MultiEndpointEtcd3Client  # type: ignore[import-not-found]

    split = [endpoint.rpartition(":") for endpoint in endpoints]
    known = [Endpoint(host, int(port), secure=False) for host, _, port in split]
    etcd = MultiEndpointEtcd3Client(known, timeout=TIMEOUT_SECONDS, failover=True)
    etcd._current_endpoint_label = known[0].netloc  # otherwise it picks one at random
    loop = asyncio.get_running_loop()
    with ThreadPoolExecutor(THREADS) as pool:
        yield lambda key: loop.run_in_executor(pool, etcd.put, key, value)
    etcd.close()


@asynccontextmanager
async def etcd3aio(endpoints: list[str], value: bytes) -> AsyncIterator[Put]:
    from etcd3aio import Etcd3Client

    async with Etcd3Client(endpoints) as etcd:
        kv: Any = etcd.kv
        yield lambda key: kv.put(key.encode(), value, timeout=TIMEOUT_SECONDS)


@asynccontextmanager
async def etcd_client_py(endpoints: list[str], value: bytes) -> AsyncIterator[Put]:
    from etcd_client import Client, ConnectOptions  # type: ignore[import-not-found]

    options = ConnectOptions().with_timeout(TIMEOUT_SECONDS)
    client = Client([f"http://{endpoint}" for endpoint in endpoints], options)
    async with client.connect() as etcd:
        yield lambda key: asyncio.wait_for(etcd.put(key.encode(), value), TIMEOUT_SECONDS)


@asynccontextmanager
async def aetcd(endpoints: list[str], value: bytes) -> AsyncIterator[Put]:
    import aetcd  # type: ignore[import-not-found]

    host, _, port = endpoints[0].rpartition(":")  # aetcd accepts only one endpoint
    async with aetcd.Client(host, int(port), timeout=TIMEOUT_SECONDS) as etcd:
        yield lambda key: etcd.put(key.encode(), value)


CLIENTS = {
    "etcd-sdk-python": python_etcd3,
    "etcd3aio": etcd3aio,
    "etcd-client-py": etcd_client_py,
    "aetcd": aetcd,
}


async def main(client: str, job: Job) -> None:
    loop = asyncio.get_running_loop()

    async def received() -> list[str]:
        return (await loop.run_in_executor(None, sys.stdin.readline)).split()

    async with CLIENTS[client](list(job.endpoints), b"v" * job.value_size) as put:

        async def call(number: int) -> str:
            await asyncio.wait_for(put(f"{job.prefix}{number:08}"), MAX_CALL_SECONDS)
            return ""

        await asyncio.wait_for(put(f"{job.prefix}warm"), MAX_CALL_SECONDS)
        print(READY, flush=True)
        word, when = await received()
        assert word == BEGIN
        puts = OpenLoop(call, every_seconds=job.every_ms / 1000, kind=PUT)
        await puts.run(float(when), job.seconds, asyncio.Event())
        Recording(calls=puts.calls, began=float(when)).save(Path(job.recording))
        print(DONE, flush=True)
        while (await received())[:1] not in ([AUDIT], []):
            pass


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1], Job.load(Path(sys.argv[2]))))
