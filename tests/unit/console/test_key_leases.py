"""TTLs, and the rule that a restored key never loses its lease by default."""

import pytest

from etcd_pinwheel import AsyncClient
from etcd_pinwheel.client.errors import InvalidArgument, RequestTooLarge
from etcd_pinwheel.console import guarded
from etcd_pinwheel.console.screen import ActionRejected
from etcd_pinwheel.console.screens.keys.ttl import is_console_lease
from tests.support.console.keys_user import user

__all__ = ["user"]


async def expire(user, key):
    """Create a leased key and revoke its lease. Return the fields that restore the key."""
    lease = await user.etcd.leases.grant(600)
    created = await user.etcd.put(key, "1", lease=lease)
    revoked = await user.etcd.leases.revoke(lease)
    return {"names": [key], "at": created.revision, "known": revoked.revision}


async def console_leases(user):
    """A member lists its own leases, so a linearizable read first lets it catch up."""
    async with AsyncClient(user.etcd.config.endpoints[:1]) as member:
        await member.get("any")
        return set(filter(is_console_lease, await member.leases.list()))


async def test_an_expired_key_is_not_restored_without_a_choice(user):
    fields = await expire(user, "expired/a")
    (group,) = (await user.review("restore", **fields)).groups
    assert (group.risk, group.names) == ("expired", ["expired/a"])
    for choice in ({}, {"expired": "ttl"}, {"expired": "former-ttl"}, {"protected": "override"}):
        with pytest.raises(ActionRejected, match="lease-expired"):
            await user.do("restore", **fields, **choice)
    assert await user.etcd.get("expired/a") is None


@pytest.mark.parametrize(("choice", "ttl"), [("ttl", 300), ("permanent", 0)])
async def test_an_expired_key_is_restored_as_chosen_and_confirmed(user, choice, ttl):
    user.word, key = "shop", f"chosen/{choice}"
    fields = await expire(user, key) | {"expired": choice, "ttl": ttl}
    with pytest.raises(ActionRejected, match=r"keys\.word"):
        await user.do("restore", **fields)
    await user.do("restore", **fields, word="shop")
    assert await user.granted_ttl(key) == ttl


async def test_a_prefix_is_restored_with_live_leases_and_without_expired_keys(user):
    lease = await user.etcd.leases.grant(600)
    await user.etcd.put("mixed/alive", "1", lease=lease)
    await user.etcd.put("mixed/permanent", "1")
    since = (await expire(user, "mixed/expired"))["at"]
    await user.etcd.delete_prefix("mixed/")
    result = await user.do("bring-back", folder="mixed/", since=since)
    assert result.said == ["keys.did-bring-back", 2, "mixed/", [], "", 1, {}]
    assert [kv.lease for kv in await user.etcd.get_prefix("mixed/")] == [lease.id, 0]


async def test_restoring_a_value_keeps_the_current_lease(user):
    fields = await expire(user, "renewed/a")
    lease = await user.etcd.leases.grant(600)
    fields["known"] = (await user.etcd.put("renewed/a", "2", lease=lease)).revision
    await user.do("restore", **fields)
    restored = await user.etcd.get("renewed/a")
    assert (restored.text, restored.lease) == ("1", lease.id)


async def test_the_review_reports_a_restore_that_changes_a_lease(user):
    lease = await user.etcd.leases.grant(600)
    for before, now, expected in [(0, lease.id, (1, 0)), (lease.id, 0, (0, 1)), (0, 0, (0, 0))]:
        at = (await user.etcd.put("relinked/a", "1", lease=before)).revision
        known = (await user.etcd.put("relinked/a", "1", lease=now)).revision
        (group,) = (await user.review("restore", names=["relinked/a"], at=at, known=known)).groups
        assert (group.made_permanent, group.leased) == expected


async def test_a_lease_that_expires_during_a_write_skips_only_its_key(user):
    writes = [guarded.Write(b"race/a", b"1", 0, lease=404), guarded.Write(b"race/b", b"1", 0)]
    assert (await guarded.write(user.etcd, writes)).skipped == ["race/a"]
    assert await user.values("race/") == {"race/b": "1"}


async def test_a_ttl_is_set_changed_and_removed_without_leaking_leases(user):
    before = await console_leases(user)
    result = await user.do("save", name="ttl/a", value="1", known=0, ttl=600)
    assert await user.granted_ttl("ttl/a") == 600
    result = await user.do("set-ttl", name="ttl/a", known=result.revision, ttl=6000)
    assert await user.granted_ttl("ttl/a") == 6000
    result = await user.undo(result)
    assert 0 < await user.granted_ttl("ttl/a") <= 600
    assert len(await console_leases(user) - before) == 1
    await user.do("set-ttl", name="ttl/a", known=result.revision, ttl=0)
    assert await user.granted_ttl("ttl/a") == 0
    assert await console_leases(user) == before


async def test_undoing_a_first_ttl_makes_the_key_permanent_again(user):
    before, created = await console_leases(user), await user.etcd.put("first/a", b"\xff")
    await user.undo(await user.do("set-ttl", name="first/a", known=created.revision, ttl=600))
    restored = await user.etcd.get("first/a")
    assert (restored.value, restored.lease) == (b"\xff", 0)
    assert await console_leases(user) == before


async def test_undoing_a_creation_revokes_its_lease(user):
    before = await console_leases(user)
    await user.undo(await user.do("save", name="undone/a", value="1", known=0, ttl=600))
    assert await console_leases(user) == before


async def test_a_rejected_write_leaks_no_lease(user):
    before = await console_leases(user)
    with pytest.raises(RequestTooLarge):
        await user.do("save", name="rejected/a", value="x" * 1_600_000, known=0, ttl=600)
    assert await console_leases(user) == before


async def test_a_conflict_leaks_no_lease(user):
    fields, before = await expire(user, "conflict/a"), await console_leases(user)
    await user.etcd.put("conflict/a", "2")
    with pytest.raises(ActionRejected, match="changed-meanwhile"):
        await user.do("restore", **fields, expired="ttl", ttl=600)
    assert await console_leases(user) == before


async def test_an_applications_lease_is_never_revoked(user):
    lease = await user.etcd.leases.grant(600)
    created = await user.etcd.put("own/a", "1", lease=lease)
    await user.undo(await user.do("set-ttl", name="own/a", known=created.revision, ttl=0))
    assert (await user.etcd.get("own/a")).lease == lease.id


async def test_other_keys_keep_a_shared_lease(user):
    created = await user.do("save", name="shared/a", value="1", known=0, ttl=600)
    await user.do("duplicate", name="shared/a", to="shared/b")
    await user.do("set-ttl", name="shared/a", known=created.revision, ttl=0)
    assert await user.granted_ttl("shared/b") == 600


@pytest.mark.parametrize("ttl", [-1, 10**10, 1.5, "60"])
async def test_an_invalid_ttl_is_rejected(user, ttl):
    with pytest.raises(InvalidArgument, match="ttl"):
        await user.do("save", name="invalid/a", value="1", known=0, ttl=ttl)
