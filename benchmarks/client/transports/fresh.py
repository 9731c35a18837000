"""Measure a client's memory from inside a new interpreter.

Usage: ``fresh.py MEASURE TRANSPORT ENDPOINT...``. It prints one JSON object.
"""

import sys
import time
from typing import Any

WATCHES = 10_000
BATCH_SIZE = 500
"""Number of watches opened concurrently."""


def scan(transport: Any, endpoints: list[str], page_size: int = 1000) -> dict[str, float]:
    """Read all keys in pages; return this process's peak memory."""
    from etcd_pinwheel import Client

    with Client(endpoints, transport=transport, timeout=60) as etcd:
        keys = sum(map(len, etcd.pages("", prefix=True, page_size=page_size)))
    return {"mb": resident_mb("VmHWM"), "keys": keys}


def scan_without_stream(transport: Any, endpoints: list[str]) -> dict[str, float]:
    """Scan with the largest pages for which the client opens no stream."""
    return scan(transport, endpoints, page_size=999)


def connections(transport: Any, endpoints: list[str]) -> dict[str, float]:
    """Connect to all endpoints; return this process's memory."""
    from etcd_pinwheel import Client

    with Client(endpoints, transport=transport, balancer="round_robin") as etcd:
        until = time.monotonic() + 10.0
        while any(each.state.value != "ready" for each in etcd.endpoints.values()):
            etcd.get("k")
            if time.monotonic() > until:
                raise SystemExit(f"not all endpoints connected within 10 s: {etcd.endpoints}")
        return {"mb": resident_mb()}


def watches(transport: Any, endpoints: list[str]) -> dict[str, float]:
    """Open one watch per key; return the added memory and the CPU time."""
    import asyncio

    from etcd_pinwheel import AsyncClient

    async def measure() -> dict[str, float]:
        async with AsyncClient(endpoints, transport=transport) as etcd:
            await etcd.get("k")
            before, cpu = resident_mb(), time.process_time()
            opened = []
            for first in range(0, WATCHES, BATCH_SIZE):
                batch = [etcd.watch(f"k/{number}") for number in range(first, first + BATCH_SIZE)]
                opened += await asyncio.gather(*(each.__aenter__() for each in batch))
            measured = {"mb": resident_mb() - before, "cpu": time.process_time() - cpu}
            await asyncio.gather(*(each.__aexit__(None, None, None) for each in opened))
            return measured

    return asyncio.run(measure())


def resident_mb(field: str = "VmRSS") -> float:
    """Return this process's memory; Linux only."""
    with open("/proc/self/status") as status:
        line = next(line for line in status if line.startswith(field))
    return int(line.split()[1]) * 1024 / 1e6


MEASURES = {each.__name__: each for each in (connections, watches, scan, scan_without_stream)}

if __name__ == "__main__":
    name, transport_name, *addresses = sys.argv[1:]
    found = MEASURES[name](transport_name, addresses)

    import json

    print(json.dumps(found))
