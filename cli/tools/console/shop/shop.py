"""The shop's workload: a scripted history followed by random activity."""

import asyncio
import json
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import batched
from random import Random
from types import TracebackType
from typing import Final, Self, TypeAlias

from .....client.aio.client import AsyncClient
from .....client.config import Config
from .....client.errors import EtcdError
from .....client.operations.txn import Txn, put
from .data import ENV, HISTORY, INITIAL_KEYS, INITIAL_RELEASES, PROMOTION_KEYS, Publish, Write
from .instance import SMALL_INSTANCE, all_instances
from .models import MODELS

CARTS: Final = 2_000
PRODUCTS: Final = ("boots", "coat", "scarf", "gloves", "hat")
MAX_TXN_OPS: Final = 100
"""Operations per transaction. etcd's default limit is 128."""

Activity: TypeAlias = Callable[[Random], Awaitable[None]]


class Shop:
    """An async context manager that runs the shop's workload against a cluster.

    Args:
        config: The client configuration.
        seed: Determines the activity. Its exact timing also depends on the machine's load.
        pause_seconds: The delay between history steps, which separates them on the timeline.
    """

    def __init__(self, config: Config, *, seed: int = 0, pause_seconds: float = 0.2) -> None:
        # A member may fail during a write.
        self._etcd = AsyncClient(config=replace(config, retry="at_least_once", timeout=30))
        self._seed = seed
        self._pause_seconds = pause_seconds
        self._instances = all_instances(self._etcd)
        self._task: asyncio.Task[None] | None = None
        self.has_history = asyncio.Event()
        """Set once the scripted history has been written."""

    async def __aenter__(self) -> Self:
        self._task = asyncio.ensure_future(self._run())
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        assert self._task is not None
        self._task.cancel()
        try:
            with suppress(asyncio.CancelledError):
                await self._task
        finally:
            await self._etcd.close()

    async def _run(self) -> None:
        await self._write_history()
        async with asyncio.TaskGroup() as tasks:
            for name, (seconds, activity) in self._activities().items():
                tasks.create_task(self._repeat(name, seconds, activity))

    def _activities(self) -> Mapping[str, tuple[float, Activity]]:
        """Return the recurring activities by name, each with its mean interval in seconds."""
        backup, stock = "locks/nightly-backup", "locks/stock-count"
        return {
            "cart": (0.15, self._fill_cart),
            "price": (9, self._change_price),
            "instance": (20, self._restart_instance),
            **{f"backup-{n}": (5, partial(self._hold, backup, f"backup-{n}", 25)) for n in (1, 2)},
            **{f"worker-{n}": (2, partial(self._hold, stock, f"worker-{n}", 6)) for n in (1, 2, 3)},
            **{f"timer-{n}": (9, partial(self._lead, f"timer-{n}", 90)) for n in (1, 2)},
        }

    # Scripted history

    async def _write_history(self) -> None:
        """Write the initial data, start the instances and replay the history."""
        for each in INITIAL_RELEASES:
            await self._publish(each)
        await self._put(INITIAL_KEYS)
        await asyncio.gather(*(instance.start() for instance in self._instances))
        await self._put({_cart(n): _contents(Random(n)) for n in range(CARTS)})
        await self._put(PROMOTION_KEYS)
        for step in HISTORY:
            await asyncio.sleep(self._pause_seconds)
            await (self._publish(step) if isinstance(step, Publish) else self._write(step))
        self.has_history.set()

    async def _put(self, keys: Mapping[str, str]) -> None:
        puts = [put(key, value) for key, value in keys.items()]
        for batch in batched(puts, MAX_TXN_OPS, strict=False):
            await self._etcd.commit(Txn().then(*batch))

    async def _write(self, step: Write) -> None:
        if step.value is None:
            await self._etcd.delete(step.key, prefix=step.key.endswith("/"))
        else:
            await self._etcd.put(step.key, step.value)

    async def _publish(self, step: Publish) -> None:
        releases = self._etcd.releases(step.app, MODELS[step.app], env=ENV)
        publish = releases.publish
        if step.percent < 100:
            publish = partial(releases.start_trial, percent=step.percent)
        await publish(step.values, author=step.author, comment=step.comment)

    # Recurring activities

    async def _repeat(self, name: str, seconds: float, activity: Activity) -> None:
        random = Random(f"{self._seed} {name}")
        while True:
            with suppress(EtcdError):  # expected during a fault; the next round retries
                await activity(random)
            await asyncio.sleep(random.uniform(0.5, 1.5) * seconds)

    async def _fill_cart(self, random: Random) -> None:
        await self._etcd.put(_cart(random.randrange(CARTS)), _contents(random))

    async def _change_price(self, random: Random) -> None:
        product = random.choice(PRODUCTS)
        await self._etcd.put(f"shop/prices/{product}", f"{random.randrange(19, 199)}.00")

    async def _restart_instance(self, random: Random) -> None:
        """Stop or crash a random instance, and restart it later."""
        instance = random.choice([each for each in self._instances if each.name != SMALL_INSTANCE])
        await (instance.stop() if random.random() < 0.5 else instance.crash())
        await asyncio.sleep(random.uniform(10, 30))
        await instance.start()

    async def _hold(self, lock: str, owner: str, seconds: float, random: Random) -> None:
        """Acquire a lock and hold it for about ``seconds``."""
        async with self._etcd.lock(lock, ttl=30, value=owner):
            await asyncio.sleep(random.uniform(0.5, 1.5) * seconds)

    async def _lead(self, owner: str, seconds: float, random: Random) -> None:
        async with self._etcd.election("leaders/timer").campaign(owner, ttl=10):
            await asyncio.sleep(random.uniform(0.5, 1.5) * seconds)


def _cart(number: int) -> str:
    return f"carts/{number:06}"


def _contents(random: Random) -> str:
    products = random.choices(PRODUCTS, k=random.randint(1, 3))
    return json.dumps({"customer": random.randrange(1_000, 91_000), "items": products})
