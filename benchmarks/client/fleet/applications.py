"""The applications of a fleet: real clients that send requests at random times."""

import asyncio
from collections import Counter, defaultdict
from collections.abc import Callable
from random import Random
from typing import Final

from etcd_pinwheel import AsyncClient, Call, CallError, Interceptor
from etcd_pinwheel.benchmarks.loadgen.stats import SLOW_SECONDS
from etcd_pinwheel.protos import rpcs

TIMEOUT_SECONDS: Final = 3.0
KEY: Final = b"fleet"


class Traffic(Interceptor):
    """The requests of all applications. Times are in seconds since the first one started."""

    per_attempt = True

    def __init__(self, clock: Callable[[], float]) -> None:
        self.calls = self.slow = 0
        self.failed: Counter[int] = Counter()
        """The requests that failed in each second."""
        self.picks = defaultdict[str, Counter[int]](Counter)
        """The attempts in each second, by endpoint."""
        self.reads: Counter[str] = Counter()
        """The attempts of all gets, by endpoint."""
        self.retries: Counter[int] = Counter()
        """The attempts after a request's first, including hedges."""
        self.clock = clock

    def before(self, call: Call) -> None:
        if not call.is_internal:
            self.picks[call.endpoint or ""][int(self.clock())] += 1
            self.reads[call.endpoint or ""] += call.rpc is rpcs.KV_RANGE
            self.retries[int(self.clock())] += call.attempt > 1

    async def send(self, etcd: AsyncClient, random: Random, calls_per_second: float) -> None:
        """Start puts and linearizable gets in equal shares, until canceled."""
        async with asyncio.TaskGroup() as calls:
            while True:
                await asyncio.sleep(random.expovariate(calls_per_second))
                calls.create_task(self._call(etcd, is_put=random.random() < 0.5))

    async def _call(self, etcd: AsyncClient, *, is_put: bool) -> None:
        self.calls += 1
        started = self.clock()
        try:
            await (etcd.put(KEY, b"value") if is_put else etcd.get(KEY))
        except CallError:
            self.failed[int(self.clock())] += 1
        else:
            self.slow += self.clock() - started > SLOW_SECONDS
