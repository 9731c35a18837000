"""Concurrent, rate-limited writers within one process."""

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
from ..exits import failure_reason
from .stats import WriteStats

_WRITE_TIMEOUT_SECONDS: Final = 30.0
_SAMPLE_INTERVAL_SECONDS: Final = 0.05


@dataclass(frozen=True, slots=True)
class Task:
    """A write workload: either ``per_second`` for ``seconds``, or ``keys`` at full speed."""

    config: Config
    prefix: bytes
    key_bytes: int
    value_bytes: int
    writers: int
    keys: int | None = None
    per_second: float | None = None
    seconds: float | None = None


class Pacer:
    """Scheduler that spaces writes evenly. It does not burst to catch up after a stall."""

    def __init__(self, task: Task, now: float) -> None:
        self._remaining = task.keys
        self._interval_seconds = 1 / task.per_second if task.per_second else 0.0
        self._next = now
        self._end = None if task.seconds is None else now + task.seconds

    def seconds_until_next(self, now: float) -> float | None:
        """Reserve the next write and return its delay in seconds, or None if the task is done."""
        start = max(self._next, now)
        if self._remaining == 0 or (self._end is not None and start >= self._end):
            return None
        if self._remaining is not None:
            self._remaining -= 1
        self._next = start + self._interval_seconds
        return start - now


def write(task: Task, report: Callable[[int], None]) -> WriteStats:
    """Run a task, periodically calling ``report`` with the number of keys written so far."""
    return asyncio.run(_write(task, report))


async def _write(task: Task, report: Callable[[int], None]) -> WriteStats:
    stats = WriteStats()
    random = SystemRandom()
    value = bytes(task.value_bytes)
    async with AsyncClient(config=task.config) as etcd:
        await etcd.get(task.prefix, timeout=_WRITE_TIMEOUT_SECONDS)  # connect before timing starts
        started, cpu_started = time.perf_counter(), time.process_time()
        pacer = Pacer(task, started)

        async def run_writer() -> None:
            while (delay := pacer.seconds_until_next(time.perf_counter())) is not None:
                if delay:
                    await asyncio.sleep(delay)
                key = task.prefix + random.randbytes(8).ljust(task.key_bytes, b"\0")
                sent = time.perf_counter()
                try:
                    await etcd.put(key, value, timeout=_WRITE_TIMEOUT_SECONDS)
                except EtcdError as error:
                    stats.errors[failure_reason(error)] += 1
                else:
                    stats.record_write(time.perf_counter() - sent)

        lags: list[float] = []
        monitor = asyncio.create_task(_monitor(stats, report, lags))
        try:
            await asyncio.gather(*(run_writer() for _ in range(task.writers)))
        finally:
            monitor.cancel()
            with suppress(asyncio.CancelledError):
                await monitor
        stats.elapsed_seconds = time.perf_counter() - started
        stats.cpu_utilization = (time.process_time() - cpu_started) / stats.elapsed_seconds
        stats.max_lag_seconds = max(lags, default=0.0)
        stats.lag_fraction = sum(lags) / stats.elapsed_seconds
    return stats


async def _monitor(stats: WriteStats, report: Callable[[int], None], lags: list[float]) -> None:
    """Report progress periodically, and append each sample of event loop lag to ``lags``."""
    while True:
        due = time.perf_counter() + _SAMPLE_INTERVAL_SECONDS
        await asyncio.sleep(_SAMPLE_INTERVAL_SECONDS)
        lags.append(time.perf_counter() - due)
        report(stats.writes)
