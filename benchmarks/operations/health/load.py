"""A steady write load whose rate and value size can change while it runs."""

import asyncio
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from itertools import count, islice
from typing import Final

from etcd_pinwheel import AsyncClient, EtcdError
from etcd_pinwheel.benchmarks.loadgen.background import in_background
from etcd_pinwheel.benchmarks.loadgen.open_loop import OpenLoop

EVERY_SECONDS: Final = 0.05
TIMEOUT_SECONDS: Final = 2.0
MAX_IN_FLIGHT: Final = 400


@dataclass(slots=True)
class Load:
    """The parameters of the load. Another thread changes them while it runs."""

    value_bytes: int = 100
    puts: int = 1
    """The number of puts that start at each interval."""


@contextmanager
def load_on(endpoints: list[str]) -> Iterator[Load]:
    """Write until the block ends."""
    load, done = Load(), threading.Event()
    thread = threading.Thread(target=lambda: asyncio.run(_write(endpoints, load, done)))
    thread.start()
    try:
        yield load
    finally:
        done.set()
        thread.join()


async def _write(endpoints: list[str], load: Load, done: threading.Event) -> None:
    numbers = count(1)
    in_flight: set[int] = set()

    async def put(number: int) -> None:
        with suppress(EtcdError):  # failures show up in the metrics
            await etcd.put(f"health/{number % 1000}", b"v" * load.value_bytes)
        in_flight.remove(number)

    async def burst(_: int) -> str:
        batch = list(islice(numbers, min(load.puts, MAX_IN_FLIGHT - len(in_flight))))
        in_flight.update(batch)
        await asyncio.gather(*map(put, batch))
        return ""

    async with (
        AsyncClient(endpoints, timeout=TIMEOUT_SECONDS) as etcd,
        in_background(OpenLoop(burst, every_seconds=EVERY_SECONDS, failures=EtcdError)),
    ):
        await asyncio.to_thread(done.wait)
