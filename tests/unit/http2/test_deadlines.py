"""Deadlines on a fake clock."""

import asyncio
from collections.abc import AsyncIterator

import pytest

from etcd_pinwheel.http2.deadlines import Deadlines
from tests.support.virtual_time import ManualClock


class Due:
    def __init__(self, deadline: float) -> None:
        self.deadline: float | None = deadline
        self.tick = 0
        self.expired = 0

    def expire(self) -> None:
        self.expired += 1


@pytest.fixture
async def clock() -> ManualClock:
    return ManualClock()


@pytest.fixture
async def deadlines(clock: ManualClock) -> AsyncIterator[Deadlines]:
    watched = Deadlines(clock, asyncio.get_running_loop().call_later)
    yield watched
    watched.close()


async def test_deadlines_expire_promptly_and_never_early(
    clock: ManualClock, deadlines: Deadlines
) -> None:
    dues = [Due(1000.0 + n / 997) for n in range(1000)]
    for due in dues:
        deadlines.add(due)
    for step in range(120):
        clock.now = 1000.0 + step / 100
        deadlines.expire()
        for due in dues:
            assert due.deadline is not None
            if due.deadline > clock.now:
                assert due.expired == 0
            elif due.deadline < clock.now - 0.02:
                assert due.expired == 1


async def test_discarded_deadlines_do_not_expire(clock: ManualClock, deadlines: Deadlines) -> None:
    kept, dropped = Due(1001.0), Due(1001.0)
    deadlines.add(kept)
    deadlines.add(dropped)
    deadlines.discard(dropped)
    clock.now = 1002.0
    deadlines.expire()
    assert (kept.expired, dropped.expired) == (1, 0)


async def test_an_old_deadline_can_be_discarded(clock: ManualClock, deadlines: Deadlines) -> None:
    """Long calls end too, and must not be kept in memory until their deadline."""
    due = Due(1000.0 + 3600)
    deadlines.add(due)
    for _ in range(20):
        clock.now += 10
        deadlines.expire()
    deadlines.discard(due)
    assert not any(deadlines._ticks.values())
    clock.now = 1000.0 + 3601
    deadlines.expire()
    assert due.expired == 0


async def test_distant_deadlines_share_ticks(clock: ManualClock, deadlines: Deadlines) -> None:
    due = Due(1000.0 + 3600 * 99_999_999)
    near = Due(1000.0 + 150)
    deadlines.add(due)
    deadlines.add(near)
    for _ in range(20):
        clock.now += 10
        deadlines.expire()
        assert near.expired == (clock.now > 1150.0)
    assert due.expired == 0
    assert len(deadlines._ticks) == 1


async def test_expires_on_the_event_loop() -> None:
    loop = asyncio.get_running_loop()
    expired = loop.create_future()

    class Recorded(Due):
        def expire(self) -> None:
            expired.set_result(loop.time())

    deadlines = Deadlines(loop.time, loop.call_later)
    due = Recorded(loop.time() + 0.05)
    deadlines.add(due)
    assert due.deadline is not None
    assert await asyncio.wait_for(expired, 10) >= due.deadline
    deadlines.close()
