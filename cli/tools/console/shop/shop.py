"""Opens the shop, and keeps it busy."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from random import Random
from types import TracebackType
from typing import Final, Self, TypeAlias

from .....client.aio.client import AsyncClient
from .....client.config import Config
from .....client.errors import EtcdError
from .....client.operations.txn import Txn, put
from .goods import ENV, FIRST_KEYS, HISTORY, OPENING, PROMOTION_KEYS, Published, Written
from .instance import SMALL, all_instances
from .models import MODELS

CARTS: Final = 2_000
THINGS: Final = ("boots", "coat", "scarf", "gloves", "hat")
MAX_TXN_OPS: Final = 100
"""Operations per transaction. etcd's default limit is 128."""

Habit: TypeAlias = Callable[[Random], Awaitable[None]]


class Shop:
    """A shop that writes to a cluster; use it in ``async with``.

    What it does is decided by its seed; when exactly, also by how busy the machine is.
    """

    def __init__(self, config: Config, *, seed: int = 0, pause_seconds: float = 0.2) -> None:
        """``pause_seconds``: between the steps of its history, so that they can be told apart."""
        # A member may fail while it writes
        self._etcd = AsyncClient(config=replace(config, retry="at_least_once", timeout=30))
        self._seed = seed
        self._pause_seconds = pause_seconds
        self._instances = all_instances(self._etcd)
        self._living: asyncio.Task[None] | None = None
        self.has_history = asyncio.Event()
        """Set when all is written that it begins with."""

    async def __aenter__(self) -> Self:
        self._living = asyncio.ensure_future(self._live())
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        assert self._living is not None
        self._living.cancel()
        try:
            with suppress(asyncio.CancelledError):
                await self._living
        finally:
            await self._etcd.close()

    async def _live(self) -> None:
        await self._open()
        async with asyncio.TaskGroup() as tasks:
            for name, (seconds, habit) in self._habits().items():
                tasks.create_task(self._repeat(name, seconds, habit))

    def _habits(self) -> Mapping[str, tuple[float, Habit]]:
        """Return what it does all day, and how many seconds lie between two times."""
        backup, stock = "locks/nightly-backup", "locks/stock-count"
        return {
            "cart": (0.15, self._fill_cart),
            "price": (9, self._change_price),
            "instance": (20, self._replace_instance),
            **{f"backup-{n}": (5, partial(self._hold, backup, f"backup-{n}", 25)) for n in (1, 2)},
            **{f"worker-{n}": (2, partial(self._hold, stock, f"worker-{n}", 6)) for n in (1, 2, 3)},
            **{f"timer-{n}": (9, partial(self._lead, f"timer-{n}", 90)) for n in (1, 2)},
        }

    # What it begins with

    async def _open(self) -> None:
        """Write the history, step by step."""
        for each in OPENING:
            await self._publish(each)
        await self._put(FIRST_KEYS)
        await asyncio.gather(*(instance.start() for instance in self._instances))
        await self._put({_cart(n): _contents(Random(n)) for n in range(CARTS)})
        await self._put(PROMOTION_KEYS)
        for step in HISTORY:
            await asyncio.sleep(self._pause_seconds)
            await (self._publish(step) if isinstance(step, Published) else self._write(step))
        self.has_history.set()

    async def _put(self, keys: Mapping[str, str]) -> None:
        puts = [put(key, value) for key, value in keys.items()]
        for start in range(0, len(puts), MAX_TXN_OPS):
            await self._etcd.commit(Txn().then(*puts[start : start + MAX_TXN_OPS]))

    async def _write(self, step: Written) -> None:
        if step.value is None:
            await self._etcd.delete(step.key, prefix=step.key.endswith("/"))
        else:
            await self._etcd.put(step.key, step.value)

    async def _publish(self, step: Published) -> None:
        releases = self._etcd.releases(step.app, MODELS[step.app], env=ENV)
        publish = releases.publish
        if step.percent < 100:
            publish = partial(releases.start_trial, percent=step.percent)
        await publish(step.values, author=step.author, comment=step.comment)

    # What it does all day

    async def _repeat(self, name: str, seconds: float, habit: Habit) -> None:
        random = Random(f"{self._seed} {name}")
        while True:
            with suppress(EtcdError):  # the cluster is ill: the next time it may work
                await habit(random)
            await asyncio.sleep(random.uniform(0.5, 1.5) * seconds)

    async def _fill_cart(self, random: Random) -> None:
        await self._etcd.put(_cart(random.randrange(CARTS)), _contents(random))

    async def _change_price(self, random: Random) -> None:
        thing = random.choice(THINGS)
        await self._etcd.put(f"shop/prices/{thing}", f"{random.randrange(19, 199)}.00")

    async def _replace_instance(self, random: Random) -> None:
        """Have an instance end, with a word or without, and come back later."""
        instance = random.choice([each for each in self._instances if each.name != SMALL])
        await (instance.stop() if random.random() < 0.5 else instance.crash())
        await asyncio.sleep(random.uniform(10, 30))
        await instance.start()

    async def _hold(self, lock: str, who: str, seconds: float, random: Random) -> None:
        """Wait for a lock, and hold it for about so long."""
        async with self._etcd.lock(lock, ttl=30, value=who):
            await asyncio.sleep(random.uniform(0.5, 1.5) * seconds)

    async def _lead(self, who: str, seconds: float, random: Random) -> None:
        async with self._etcd.election("leaders/timer").campaign(who, ttl=10):
            await asyncio.sleep(random.uniform(0.5, 1.5) * seconds)


def _cart(number: int) -> str:
    return f"carts/{number:06}"


def _contents(random: Random) -> str:
    things = random.choices(THINGS, k=random.randint(1, 3))
    return json.dumps({"customer": random.randrange(1_000, 91_000), "items": things})
