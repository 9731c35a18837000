"""Measure a client's startup time and memory from inside a new interpreter.

It runs as a script, because other clients' environments contain neither this repository nor
etcd-pinwheel. Usage: ``fresh.py MEASURE TRANSPORT ENDPOINT...``. It prints one JSON object.
"""

from __future__ import annotations

import sys
import time
from typing import Any

WATCHES = 10_000
BATCH_SIZE = 500
"""Number of watches opened concurrently."""


def first_get(transport: Any, endpoints: list[str]) -> dict[str, float]:
    """Import the client and read a key; return the elapsed time and the CPU time."""
    began, cpu = time.perf_counter(), time.process_time()
    if transport == "python-etcd3":
        import etcd3  # type: ignore[import-not-found]

        host, _, port = endpoints[0].rpartition(":")
        etcd3.client(host, int(port)).get("k")
    else:
        from etcd_pinwheel import Client

        Client(endpoints, transport=transport).get("k")
    return {"seconds": time.perf_counter() - began, "cpu": time.process_time() - cpu}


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


def resident_mb() -> float:
    """Return this process's memory; Linux only."""
    with open("/proc/self/status") as status:
        line = next(line for line in status if line.startswith("VmRSS:"))
    return int(line.split()[1]) * 1024 / 1e6


MEASURES = {each.__name__: each for each in (first_get, connections, watches)}

if __name__ == "__main__":
    name, transport_name, *addresses = sys.argv[1:]
    found = MEASURES[name](transport_name, addresses)

    import json

    print(json.dumps(found))
