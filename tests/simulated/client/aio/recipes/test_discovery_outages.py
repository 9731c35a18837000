"""Service registration and discovery across outages."""

import asyncio

from tests.support.faults.simulated import PROMPT, RECONNECT, outage, simulated, until

pytestmark = simulated(size=1)

WEB = "10.0.0.7:80"
TTL = 6


async def expect(view, seconds, *, stale):
    """Wait until the view has exactly one instance, in this state."""
    await view.wait_for(
        lambda _: {name: each.stale for name, each in view.snapshot().items()} == {WEB: stale},
        timeout=seconds,
    )


async def test_an_instance_stays_visible_and_registers_again_after_data_loss(cluster, etcd, direct):
    """alibaba/nacos#4470: clients dropped all instances."""
    for number in range(9):
        await etcd.put("history", str(number))
    async with etcd.services("web") as web, etcd.register("web", WEB, ttl=TTL, drain=0):
        await expect(web, PROMPT, stale=False)
        changes = []
        web.add_callback(lambda change: changes.append(change.kind))
        cluster[0].wipe()
        await cluster.start()
        assert await until(lambda: direct.count("services/", prefix=True), RECONNECT) == 1
        await web.sync(timeout=RECONNECT)
        await expect(web, PROMPT, stale=False)
        assert "deleted" not in changes


async def test_an_instance_registers_again_after_its_lease_expires(cluster, connect, direct):
    """apache/dubbo#5625: an instance stayed unregistered after its process was suspended."""
    client = connect(timeout=1)
    async with direct.services("web") as web, client.register("web", WEB, ttl=TTL, drain=0):
        await expect(web, PROMPT, stale=False)
        with outage(cluster, resets=False):
            await expect(web, TTL + 1, stale=True)
        await expect(web, RECONNECT, stale=False)
        assert await direct.count("services/web/", prefix=True) == 1


async def test_an_instance_that_starts_during_an_outage_registers_afterward(cluster, connect):
    cluster[0].kill()
    async with connect(timeout=0.3).register("web", WEB, drain=0) as registration:
        assert not registration.registered
        await until(lambda: "connect" in registration.last_error.lower(), PROMPT)
        await cluster.start()
        await until(lambda: registration.registered, RECONNECT)
        assert registration.last_error == ""


async def test_a_rejection_after_starting_from_the_cache_file_is_logged(
    cluster, connect, direct, tmp_path, logged
):
    path = tmp_path / "web.json"
    async with direct.register("web", WEB, drain=0), direct.services("web", cache_file=path) as web:
        await expect(web, PROMPT, stale=False)
    await direct.auth.add_user("root", "secret")
    await direct.auth.grant_role("root", "root")
    await direct.auth.enable()
    with outage(cluster):
        web = await connect(timeout=0.2).services("web", cache_file=path).open()
    await asyncio.sleep(RECONNECT)
    assert web.source == "copy"
    failures = [line for line in logged if line["event"] == "recipe_failing"]
    assert "user name is empty" in str(failures[0])
