"""The worker of reads.py. Like worker.py, it runs as a script, and has the same protocol.

Usage: ``reads_worker.py CLIENT HOST:PORT``. A turn runs one operation on the main thread, over the
number of ``keys`` under ``prefix``. ``signals`` names the handlers to install meanwhile.
"""

import asyncio
import gc
import json
import signal
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

TIMEOUT_SECONDS = 60
Turn = dict[str, Any]


@contextmanager
def measured(turn: Turn) -> Iterator[Callable[[int], None]]:
    """Measure a block, which must pass the number of keys that it has read, and send the result."""
    numbers = [signal.Signals[name] for name in turn["signals"]]
    before = {number: signal.signal(number, lambda *_: sys.exit(1)) for number in numbers}
    counts: list[int] = []
    gc.collect()
    began, cpu_began = time.perf_counter(), time.process_time()
    yield counts.append
    seconds, cpu_seconds = time.perf_counter() - began, time.process_time() - cpu_began
    for number, handler in before.items():
        signal.signal(number, handler)
    tally = {"calls": sum(counts), "seconds": seconds, "cpu_seconds": cpu_seconds, "error": ""}
    print(json.dumps(tally), flush=True)


async def count_events(watch: Any, wanted: int) -> int:
    count = 0
    async for _ in watch:
        count += 1
        if count == wanted:
            break
    return count


def pinwheel(target: str, turn: Turn) -> None:
    from itertools import islice

    from etcd_pinwheel import Client

    prefix, keys = turn["prefix"], turn["keys"]
    with Client(target, timeout=TIMEOUT_SECONDS) as etcd:
        etcd.put("benchmark/reads/key", b"v" * 64)
        with measured(turn) as report:
            match turn["operation"]:
                case "get":
                    report(sum(1 for _ in range(keys) if etcd.get("benchmark/reads/key")))
                case "get_prefix":
                    report(len({kv.key: kv.value for kv in etcd.get_prefix(prefix)}))
                case "pages":
                    report(sum(map(len, etcd.pages(prefix, prefix=True))))
                case "mirror":
                    with etcd.mirror(prefix) as mirror:
                        report(len(mirror))
                case "watch":
                    with etcd.watch(prefix, prefix=True, start_revision=1) as watch:
                        report(sum(1 for _ in islice(watch, keys)))


async def pinwheel_aio(target: str, turn: Turn) -> None:
    from etcd_pinwheel import AsyncClient

    prefix = turn["prefix"]
    async with AsyncClient(target, timeout=TIMEOUT_SECONDS) as etcd:
        await etcd.get(prefix)
        with measured(turn) as report:
            match turn["operation"]:
                case "get_prefix":
                    report(len({kv.key: kv.value for kv in await etcd.get_prefix(prefix)}))
                case "to_dict":
                    report(len((await etcd.get_prefix(prefix)).to_dict()))
                case "pages":
                    async for page in etcd.pages(prefix, prefix=True):
                        report(len(page))
                case "watch":
                    async with etcd.watch(prefix, prefix=True, start_revision=1) as watch:
                        report(await count_events(watch, turn["keys"]))


async def aetcd(target: str, turn: Turn) -> None:
    import aetcd  # type: ignore[import-not-found]

    host, _, port = target.rpartition(":")
    prefix, options = turn["prefix"].encode(), {"grpc.max_receive_message_length": -1}
    async with aetcd.Client(host, int(port), timeout=TIMEOUT_SECONDS, options=options) as etcd:
        await etcd.get(prefix)
        with measured(turn) as report:
            if turn["operation"] == "watch":
                watch = await etcd.watch_prefix(prefix, start_revision=1)
                report(await count_events(watch, turn["keys"]))
            else:
                found = await etcd.get_prefix(prefix)
                kvs = found.kvs if turn["operation"] == "messages" else found
                report(len({kv.key: kv.value for kv in kvs}))


def main() -> None:
    client, target = sys.argv[1:]
    print(json.dumps({"releases": {}}), flush=True)
    for turn in map(json.loads, sys.stdin):
        if client == "pinwheel":
            pinwheel(target, turn)
        else:
            asyncio.run({"pinwheel-aio": pinwheel_aio, "aetcd": aetcd}[client](target, turn))


if __name__ == "__main__":
    main()
