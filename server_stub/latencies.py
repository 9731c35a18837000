"""Latency histograms for metrics."""

import math
import time
from bisect import bisect_left
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from decimal import Decimal
from itertools import accumulate
from typing import Final

DISK_BOUNDS_SECONDS: Final = tuple(0.001 * 2**n for n in range(14))
"""etcd's buckets, from 1 ms to 8 s."""
HASH_BOUNDS_SECONDS: Final = tuple(0.01 * 2**n for n in range(15))
COPY_BOUNDS_SECONDS: Final = tuple(0.01 * 2**n for n in range(17))
DEFRAGMENT_BOUNDS_SECONDS: Final = tuple(0.1 * 2**n for n in range(13))
APPLY_BOUNDS_SECONDS: Final = tuple(0.0001 * 2**n for n in range(20))
COMPACTION_PAUSE_BOUNDS_MS: Final = tuple(1.0 * 2**n for n in range(13))
COMPACTION_BOUNDS_MS: Final = tuple(100.0 * 2**n for n in range(14))
PEER_SNAPSHOT_BOUNDS_SECONDS: Final = tuple(0.1 * 2**n for n in range(10))
CALL_BOUNDS_SECONDS: Final = (0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0)
"""The default buckets of Prometheus."""
TTL_BOUNDS_SECONDS: Final = tuple(float(2**n) for n in range(24))


class Latencies:
    """A histogram of durations. One thread may observe, and any thread may read."""

    def __init__(self, bounds_seconds: Sequence[float]) -> None:
        self._bounds = bounds_seconds
        self._counts = [0] * (len(bounds_seconds) + 1)
        self.total_seconds = 0.0

    def observe(self, seconds: float) -> None:
        """Record one duration."""
        self._counts[bisect_left(self._bounds, seconds)] += 1
        self.total_seconds += seconds

    @contextmanager
    def timed(self) -> Iterator[None]:
        """Time a ``with`` block, even if it fails."""
        began = time.perf_counter()
        try:
            yield
        finally:
            self.observe(time.perf_counter() - began)

    def buckets(self) -> list[tuple[str, float]]:
        """Return each upper bound with its cumulative count, as Prometheus expects."""
        bounds = (*map(go_number, self._bounds), "+Inf")
        return list(zip(bounds, accumulate(self._counts), strict=True))


class LatenciesByKind:
    """Histograms of request durations, by request type and success."""

    def __init__(self, bounds_seconds: Sequence[float]) -> None:
        self._bounds = bounds_seconds
        self.found: dict[tuple[str, bool], Latencies] = {}

    def observe(self, kind: str, succeeded: bool, seconds: float) -> None:
        """Record one duration."""
        latencies = self.found.get((kind, succeeded))
        if latencies is None:
            latencies = self.found[kind, succeeded] = Latencies(self._bounds)
        latencies.observe(seconds)

    def timed(self, kind: str) -> _Timer:
        """Time a ``with`` block. An exception counts the request as failed."""
        return _Timer(self, kind)


class _Timer:
    """The context manager of :meth:`LatenciesByKind.timed`; a generator is too slow for gets."""

    __slots__ = ("_began", "_kind", "_latencies")

    def __init__(self, latencies: LatenciesByKind, kind: str) -> None:
        self._latencies = latencies
        self._kind = kind
        self._began = time.perf_counter()

    def __enter__(self) -> None:
        pass

    def __exit__(self, failure: object, error: object, traceback: object) -> None:
        self._latencies.observe(self._kind, failure is None, time.perf_counter() - self._began)


def go_number(value: float) -> str:
    """Format a number as Go does, with an exponent from a million up: 0.001, 1.048576e+06."""
    if value in (math.inf, -math.inf) or math.isnan(value):
        return "NaN" if math.isnan(value) else f"{value:+}".replace("inf", "Inf")
    if 1e-4 <= abs(value) < 1e6 or not value:
        return repr(float(value)).removesuffix(".0")
    digits, _, exponent = f"{Decimal(repr(float(value))).normalize():e}".partition("e")
    return f"{digits}e{int(exponent):+03d}"
