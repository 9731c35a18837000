"""A permission that is revoked later is named by whatever notices, including background tasks."""

import asyncio

import pytest

from etcd_pinwheel import PermissionDenied
from tests.support.faults.simulated import simulated
from tests.support.secured.simulated import ALICE, ROOT, enable_auth

pytestmark = simulated(size=1)

TTL = 10
RECIPES = {
    "lock": (lambda etcd: etcd.lock("a", ttl=TTL), "lock_lost", "the request needs"),
    "lease": (lambda etcd: etcd.lock("a", ttl=TTL), "lease_lost", "every key of lease"),
    "party": (lambda etcd: etcd.party("a", ttl=TTL), "recipe_failing", "'a.party/"),
    "cache": (lambda etcd: etcd.mirror("a/"), "recipe_failing", "the prefix 'a/'"),
    "services": (
        lambda etcd: etcd.namespace("a/").services("b"),
        "recipe_failing",
        "a/services/b/",
    ),
}


async def revoke(cluster, connect):
    """Revoke alice's permission, and break her streams, since etcd checks only new watches."""
    await connect(**ROOT).auth.revoke_permission("alice", "a", prefix=True)
    cluster[0].kill()
    await cluster[0].start()


@pytest.mark.sampled(cases=2)
@pytest.mark.parametrize(("recipe", "event", "text"), RECIPES.values(), ids=RECIPES)
async def test_a_background_task_logs_what_it_needs(cluster, connect, logged, recipe, event, text):
    await enable_auth(cluster)
    await recipe(connect(**ALICE)).open()
    await revoke(cluster, connect)
    await asyncio.sleep(3 * TTL)
    assert text in str([list(each.values()) for each in logged if each["event"] == event])


async def test_a_watch_that_cannot_resume_names_its_keys(cluster, connect):
    await enable_auth(cluster)
    async with connect(**ALICE).watch_prefix("a/") as watch:
        await revoke(cluster, connect)
        with pytest.raises(PermissionDenied, match="needs read permission on the prefix 'a/'"):
            await watch.next_event(3 * TTL)


async def test_each_get_of_a_denied_batch_names_only_its_own_key(cluster, connect):
    await enable_auth(cluster)
    etcd = connect(**ALICE, batch_reads=True)
    errors = await asyncio.gather(*map(etcd.get, "xyz"), return_exceptions=True)
    assert [each.needs for each in errors] == [f"read permission on {key!r}" for key in "xyz"]
