"""Writes keys to a cluster from one process, at a pace, with many writes under way at a time."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from random import SystemRandom
from typing import Final

from ...client.aio.client import AsyncClient
from ...client.config import Config
from ...client.errors import EtcdError
from ..exits import in_a_line
from .figures import Figures

_WRITE_SECONDS: Final = 30.0
"""Then a write counts as failed."""
_LOOK_SECONDS: Final = 0.05


@dataclass(frozen=True, slots=True)
class Task:
    """What one process writes: for some time at a pace, or a number of keys as fast as it can."""

    config: Config
    prefix: bytes
    key_bytes: int
    value_bytes: int
    writers: int
    keys: int | None = None
    per_second: float | None = None
    seconds: float | None = None


class Pace:
    """Gives each write its time, evenly. A pause is not made up for afterwards."""

    def __init__(self, task: Task, now: float) -> None:
        self._left = task.keys
        self._gap_seconds = 1 / task.per_second if task.per_second else 0.0
        self._next = now
        self._end = None if task.seconds is None else now + task.seconds

    def seconds_until_next(self, now: float) -> float | None:
        """Return how long the next write has to wait; None: there is none."""
        start = max(self._next, now)
        if self._left == 0 or (self._end is not None and start >= self._end):
            return None
        if self._left is not None:
            self._left -= 1
        self._next = start + self._gap_seconds
        return start - now


def write(task: Task, report: Callable[[int], None]) -> Figures:
    """Do a task; ``report`` is called now and then with the number of keys written so far."""
    return asyncio.run(_write(task, report))


async def _write(task: Task, report: Callable[[int], None]) -> Figures:
    figures = Figures()
    random = SystemRandom()
    value = bytes(task.value_bytes)
    async with AsyncClient(config=task.config) as etcd:
        await etcd.get(task.prefix, timeout=_WRITE_SECONDS)  # connects
        began, processor = time.monotonic(), time.process_time()
        pace = Pace(task, began)

        async def write_on() -> None:
            while (pause := pace.seconds_until_next(time.monotonic())) is not None:
                if pause:
                    await asyncio.sleep(pause)
                key = task.prefix + random.randbytes(8).ljust(task.key_bytes, b"\0")
                sent = time.monotonic()
                try:
                    await etcd.put(key, value, timeout=_WRITE_SECONDS)
                except EtcdError as error:
                    figures.errors[in_a_line(error)] += 1
                else:
                    figures.answered(time.monotonic() - sent)

        delays: list[float] = []
        watching = asyncio.create_task(_watch(figures, report, delays))
        try:
            await asyncio.gather(*(write_on() for _ in range(task.writers)))
        finally:
            watching.cancel()
            with suppress(asyncio.CancelledError):
                await watching
        figures.elapsed_seconds = time.monotonic() - began
        figures.busy_share = (time.process_time() - processor) / figures.elapsed_seconds
        figures.latest_seconds = max(delays, default=0.0)
        figures.late_share = sum(delays) / figures.elapsed_seconds
    return figures


async def _watch(figures: Figures, report: Callable[[int], None], delays: list[float]) -> None:
    """Report the progress, and note how late this process is each time."""
    while True:
        due = time.monotonic() + _LOOK_SECONDS
        await asyncio.sleep(_LOOK_SECONDS)
        delays.append(time.monotonic() - due)
        report(figures.writes)
