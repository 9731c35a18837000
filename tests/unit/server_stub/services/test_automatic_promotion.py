"""A leader's view of its members, and their promotion."""

import asyncio
from collections.abc import Mapping
from typing import Any

import pytest

from etcd_pinwheel.protos.errors import LEARNER_NOT_READY, Refused
from etcd_pinwheel.server_stub.apply.membership import Membership
from etcd_pinwheel.server_stub.cluster.membership import ClusterMember, save_members
from etcd_pinwheel.server_stub.config import Settings
from etcd_pinwheel.server_stub.services import automatic_promotion
from etcd_pinwheel.server_stub.services.automatic_promotion import AutomaticPromotion
from etcd_pinwheel.server_stub.services.learner_monitor import POLL_SECONDS, Promotion
from tests.support.server_stub.memory_backend import MemoryBackend


class Known:
    def __init__(self, match: int, *, is_heard: bool = True) -> None:
        self.match = match
        self.is_heard = is_heard


class Log:
    last_index = 2000


class Core:
    id = leader = 1
    log = Log()

    def __init__(self) -> None:
        self.progress: Mapping[int, Known] = {1: Known(2000), 2: Known(2000), 3: Known(1500)}

    def has_heard_from(self, member: int) -> bool:
        return self.progress[member].is_heard


class Asked:
    """Records the promotions that it is asked for, and refuses the first ones."""

    may_demote = True

    def __init__(self, refusals: int) -> None:
        self.refusals = refusals
        self.promoted: list[int] = []
        self.done = asyncio.Event()

    async def promote_as_leader(self, learner: int) -> None:
        self.promoted.append(learner)
        if len(self.promoted) <= self.refusals:
            raise Refused(LEARNER_NOT_READY)
        self.done.set()


class Site:
    def __init__(self, refusals: int = 0, **settings: Any) -> None:
        backend = MemoryBackend()
        members = [
            ClusterMember(1, ()),
            ClusterMember(2, ()),
            ClusterMember(3, (), is_learner=True),
        ]
        save_members(backend, members)
        self.core, self.asked, self.now = Core(), Asked(refusals), 0.0
        core: Any = self.core
        asked: Any = self.asked
        self.promotion = AutomaticPromotion(
            core, Membership(backend, 7), asked, Settings(**settings), self.clock
        )

    def clock(self) -> float:
        """Each call is one look later."""
        self.now += POLL_SECONDS
        return self.now


ON: dict[str, Any] = {"learner_auto_promote": True, "learner_promote_healthy_seconds": 1.0}


def test_a_leader_detects_a_learner_that_keeps_up() -> None:
    site = Site(**ON)
    steps = [site.promotion.poll() for _ in range(6)]
    assert [isinstance(step, Promotion) for step in steps] == [False] * 4 + [True] * 2
    assert steps[-1] is not None
    assert steps[-1].id == 3


@pytest.mark.parametrize(
    "known", [Known(999), Known(1500, is_heard=False)], ids=["far behind", "not heard of"]
)
def test_a_leader_detects_a_lagging_learner(known: Known) -> None:
    site = Site(**ON)
    site.core.progress = {**site.core.progress, 3: known}
    assert not any(site.promotion.poll() for _ in range(40))


def test_only_the_leader_monitors_learners() -> None:
    site = Site(**ON)
    site.core.leader = 2
    assert not any(site.promotion.poll() for _ in range(40))


async def test_without_the_flags_nothing_is_done() -> None:
    async with asyncio.timeout(5):
        await Site().promotion.run()


async def test_a_rejected_promotion_is_retried(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(automatic_promotion, "POLL_SECONDS", 0.0)
    monkeypatch.setattr(automatic_promotion, "_RETRY_SECONDS", 0.0)
    site = Site(refusals=2, **ON)
    running = asyncio.create_task(site.promotion.run())
    async with asyncio.timeout(10):
        await site.asked.done.wait()
    running.cancel()
    assert site.asked.promoted[:3] == [3, 3, 3]
    assert site.now >= 3.0, "it had to keep up again each time"
