"""Background work while an interceptor raises for a while, as a circuit breaker does."""

import asyncio

import pytest

from etcd_pinwheel import Interceptor
from tests.support.faults.simulated import RECONNECT, outage, simulated, until

pytestmark = simulated(size=1)

RECOVERY = 15
"""Seconds that cover the longest backoff of a recipe."""


class Breaker(Interceptor):
    is_open = False

    def before(self, call):
        if self.is_open:
            raise RuntimeError("the circuit is open")


@pytest.fixture
def breaker():
    return Breaker()


@pytest.fixture
def etcd(connect, breaker):
    return connect(interceptors=[breaker])


async def test_recipes_recover(cluster, etcd, direct, breaker, caplog):
    await direct.releases("shop").publish({"size": 1})
    async with (
        etcd.mirror("limits/", int) as limits,
        etcd.settings("shop") as settings,
        etcd.services("db") as instances,
        etcd.register("web", "10.0.0.9:80", ttl=3, drain=0) as registration,
        etcd.make_mirror(direct, prefix="limits/", dest_prefix="copy/") as copy,
    ):
        breaker.is_open = True
        with outage(cluster):
            await direct.releases("shop").publish({"size": 2})
            await asyncio.sleep(6)
            await cluster.compact()
        await asyncio.sleep(RECOVERY)
        for recipe in (settings, registration, copy):
            assert "RuntimeError('the circuit is open')" in recipe.last_error
        assert "interceptor_failed" in caplog.text
        await direct.put("limits/a", "3")
        await direct.register("db", "10.0.0.8:5432", drain=0).open()

        breaker.is_open = False
        await asyncio.sleep(2 * RECOVERY)  # the copy's first attempt only finds the compaction
        assert (dict(limits), settings.current["size"], len(instances)) == ({"limits/a": 3}, 2, 1)
        assert await direct.count("services/web/", prefix=True) == await direct.count("copy/a") == 1


async def test_a_registration_raises_the_error_to_its_caller(etcd, breaker):
    breaker.is_open = True
    with pytest.raises(RuntimeError, match="the circuit is open"):
        await etcd.register("web", "10.0.0.9:80").open()


async def test_a_lock_on_a_shared_lease_is_released_later(etcd, direct, breaker):
    async with etcd.lease(600) as lease:
        lock = await etcd.lock("door", lease=lease).open()
        breaker.is_open = True
        with pytest.raises(RuntimeError):
            await lock.release()
        await asyncio.sleep(RECOVERY)
        breaker.is_open = False
        await direct.lock("door", timeout=RECONNECT).open()


async def test_a_release_that_keeps_failing_blocks_no_other(connect, direct):
    class Picky(Breaker):
        def before(self, call):
            if self.is_open or (is_strict and "x-tenant" in call.metadata):
                raise RuntimeError("the circuit is open")

    breaker, is_strict = Picky(), False
    etcd = connect(interceptors=[breaker])
    stuck, other = etcd.with_options(metadata={"x-tenant": "a"}).lease(600), etcd.lease(600)
    with pytest.raises(RuntimeError):
        async with other, stuck:
            breaker.is_open = is_strict = True
    breaker.is_open = False

    async def only_the_stuck_lease_is_left():
        return await direct.leases.list() == (stuck.id,)

    await until(only_the_stuck_lease_is_left, RECONNECT)


async def test_a_registration_that_closes_meanwhile_is_removed_later(etcd, direct, breaker):
    async with etcd.register("web", "10.0.0.9:80", ttl=600, drain=0):
        breaker.is_open = True
    breaker.is_open = False
    await asyncio.sleep(RECOVERY)
    assert await direct.count("services/web/", prefix=True) == 0
