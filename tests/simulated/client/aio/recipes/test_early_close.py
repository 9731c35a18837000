"""Closing the client before a recipe's background task has begun."""

import asyncio
from contextlib import suppress
from functools import partial

import pytest

from etcd_pinwheel import ClientClosed

pytestmark = pytest.mark.etcd_simulation(size=1)


@pytest.mark.parametrize("iterations", [1, 2])
@pytest.mark.parametrize("check", [None, partial(asyncio.sleep, 10)], ids=["plain", "checked"])
async def test_a_registration_stops_opening(etcd, iterations, check):
    opening = asyncio.create_task(etcd.register("web", "10.0.0.9:80", check=check).open())
    for _ in range(iterations):
        await asyncio.sleep(0)
    await etcd.close()
    await asyncio.sleep(0.1)
    assert opening.done()
    with suppress(ClientClosed):
        await opening


async def test_the_changes_of_a_cache_end(etcd):
    changes = (await etcd.mirror("keys/").open()).changes()
    await etcd.close()
    async with asyncio.timeout(1):
        assert [each async for each in changes] == []
