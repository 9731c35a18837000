"""Recognition and protection of the keys that recipes own."""

import pytest

from etcd_pinwheel.client.recipes.discovery import layouts
from etcd_pinwheel.client.recipes.discovery.instance import Instance
from etcd_pinwheel.console.screen import ActionRejected
from etcd_pinwheel.console.screens.keys import actions
from etcd_pinwheel.console.screens.keys.ownership import owner_of
from tests.support.console.keys_user import as_file, user

__all__ = ["user"]

LEASE = 0x694D77AA9E38260F
POINTER = '{"release": 1, "latest": 1}'
JOB = "0000-0000000000000007-0badcafe"


def kind_of(key, value="", lease=0):
    owner = owner_of(key.encode(), value.encode(), lease)
    return owner and owner.kind


@pytest.mark.parametrize("namespace", ["", "/prod/", "team-"])
@pytest.mark.parametrize(
    ("key", "value", "lease", "kind"),
    [
        ("settings/shop/prod/releases/0000000001", "damaged", 0, "release"),
        ("settings/shop/prod/current", POINTER, 0, "pointer"),
        ("settings/shop/prod/current", POINTER[:-3], 0, "pointer"),
        (f"settings/shop/prod/instances/{LEASE:x}", "{}", LEASE, "report"),
        (f"locks/backup/{LEASE:x}", "", LEASE, "claim"),
        (f"locks/backup/shared/{LEASE:x}", "host", LEASE, "claim"),
        (f"report.once/turn/{LEASE:x}", "host", LEASE, "claim"),
        (f"locks/backup/{LEASE:x}", "", 0, "orphan"),
        (f"mail.queue/jobs/{JOB}", "", 0, "job"),
        (f"mail.queue/later/001798222900000-{JOB}", "", 0, "job"),
        (f"mail.queue/failed.queue/notes/{JOB}", "", 0, "job"),
        ("mail.queue/dedup/order-7", JOB, 0, "job"),
        (f"mail.queue/claims/{JOB}", "worker", LEASE, "job-claim"),
        (f"crew.party/{LEASE:x}", "host", LEASE, "group"),
        (f"start.barrier/arrived/{LEASE:x}", "", LEASE, "group"),
        ("start.barrier/baton/1f", "", LEASE, "group"),
        ("start.barrier/entered", "[]", 0, "group"),
        ("report.once/done/2026-12-22", "host", LEASE, "once"),
        ("__etcd_pinwheel/once/0badcafe/1", "id", LEASE, "marker"),
        ("__etcd_pinwheel/mirrors/app/", "{}", 0, "mirror"),
        ("settings/theme", "dark", 0, None),
        ("settings/ui/theme/current", "dark", 0, None),
        ("settings/ui/notes/releases/1.2", "text", 0, None),
        ("settings/db/prod/instances/1", "10.0.0.1", 0, None),
        ("services/web/static", '{"Op":0,"Addr":"10.0.0.1:80"}', 0, None),
        ("print.queue/jobs/limit", "5", 0, None),
        ("events/1798222900000000", "", 0, None),
        ("traces/1f86d081884c7d65", "", 0, None),
        ("sessions/abc123", "", LEASE, None),
        (f"users/{LEASE:x}", "Ada", 0, None),
    ],
)
def test_keys_are_recognized_in_any_namespace(namespace, key, value, lease, kind):
    assert kind_of(namespace + key, value, lease) == kind


@pytest.mark.parametrize("name", ["Own", "Kratos", "GoZero", "SkyDns", "Traefik"])
def test_every_service_layout_is_recognized(name):
    keys = getattr(layouts, f"{name}Layout")().write("web", Instance("a", "10.0.0.1:80"), LEASE)
    assert {kind_of(key, value, LEASE) for key, value in keys.items()} == {"registration"}


async def publish(user, namespace, *sizes):
    releases = user.etcd.namespace(namespace).releases("shop", env="live")
    for size in sizes:
        await releases.publish({"pool_size": size})
    return releases


async def history_of(releases):
    return sorted((each.number, each.values["pool_size"]) for each in await releases.history())


async def renamed_export(user, source, target):
    text, _ = await user.export(source)
    return {"file": as_file(text.replace(source, target)), "known": 2**62}


async def test_importing_staging_into_production_keeps_its_history(user):
    await publish(user, "/staging/", 1, 2, 3)
    await user.etcd.put("/staging/settings/theme", "dark")
    production = await publish(user, "/prod/", 10, 20)
    fields = await renamed_export(user, "/staging/", "/prod/")
    assert not (await user.review("import", **fields)).can_override
    for choice, why in [("", "protected"), ("override", "forbidden")]:
        with pytest.raises(ActionRejected, match=why):
            await user.do("import", **fields, protected=choice)
    assert await user.etcd.get("/prod/settings/theme") is None

    await user.do("import", **fields, protected="skip")
    assert (await user.etcd.get("/prod/settings/theme")).text == "dark"
    await production.publish({"pool_size": 30})
    assert await history_of(production) == [(1, 10), (2, 20), (3, 30)]


async def test_a_backup_of_releases_is_imported_into_an_empty_environment(user):
    await publish(user, "/backup/", 1, 2)
    await user.do("import", **await renamed_export(user, "/backup/", "/empty/"))
    assert await history_of(await publish(user, "/empty/", 3)) == [(1, 1), (2, 2), (3, 3)]


async def test_releases_are_duplicated_in_parts_into_an_empty_environment(user, monkeypatch):
    monkeypatch.setattr(actions, "PART_KEYS", 1)
    await publish(user, "/original/", 1, 2)
    await user.do("duplicate", name="/original/settings/", to="/copy/settings/")
    assert await history_of(await publish(user, "/copy/")) == [(1, 1), (2, 2)]


async def test_deleted_settings_are_restored_without_an_override(user):
    releases = await publish(user, "/deleted/", 1, 2)
    deleted = await user.etcd.delete_prefix("/deleted/")
    await user.do("bring-back", folder="/deleted/", since=deleted.revision)
    assert await history_of(releases) == [(1, 1), (2, 2)]


async def test_deleted_releases_are_not_restored_into_a_new_history(user):
    await publish(user, "/reset/", 1, 2, 3)
    deleted = await user.etcd.delete_prefix("/reset/")
    releases = await publish(user, "/reset/", 10, 20)
    await user.etcd.delete("/reset/settings/shop/live/releases/0000000001")
    await user.do("bring-back", folder="/reset/", since=deleted.revision)
    assert await history_of(releases) == [(1, 10), (2, 20)]


async def test_no_action_overwrites_a_release(user):
    await publish(user, "/fixed/", 1)
    name = "/fixed/settings/shop/live/releases/0000000001"
    first = await user.etcd.get(name)
    known = (await user.etcd.put(name, "{}")).revision
    for action, fields in {
        "save": {"name": name, "value": "[]"},
        "set-ttl": {"name": name, "ttl": 60},
        "restore": {"names": [name], "at": first.mod_revision},
        "import": {"file": as_file({name: "[]"})},
    }.items():
        with pytest.raises(ActionRejected, match="forbidden"):
            await user.do(action, **fields, known=known, protected="override")
    assert (await user.etcd.get(name)).mod_revision == known
    assert (await user.view(name))["may"] == ("delete",)


async def test_settings_are_deleted_or_renamed_only_with_an_override(user):
    await publish(user, "/kept/", 1)
    prefix = "/kept/settings/"
    known = (await user.etcd.put(f"{prefix}theme", "dark")).revision
    for action, fields in {"delete": {"folder": prefix}, "rename": {"name": prefix}}.items():
        with pytest.raises(ActionRejected, match="protected"):
            await user.do(action, **fields, to="/moved/", known=known)
    assert len(await user.values(prefix)) == 3
    await user.do("delete", folder=prefix, known=known, protected="skip")
    assert len(await user.values(prefix)) == 2
    await user.do("delete", folder=prefix, known=known, protected="override")
    assert await user.values(prefix) == {}


async def test_a_pointer_is_repaired_with_a_confirmed_override(user):
    """The repair sets the pointer back, and the next release must not reuse a number."""
    user.word, name = "shop", "/repair/settings/shop/live/current"
    releases = await publish(user, "/repair/", 1, 2)
    fields = {"name": name, "value": POINTER, "known": (await user.etcd.put(name, "?")).revision}
    with pytest.raises(ActionRejected, match="protected"):
        await user.do("save", **fields, word="shop")
    with pytest.raises(ActionRejected, match=r"keys\.word"):
        await user.do("save", **fields, protected="override")
    await user.do("save", **fields, protected="override", word="shop")
    await releases.publish({"pool_size": 3})
    assert await history_of(releases) == [(1, 1), (2, 2), (3, 3)]


@pytest.mark.parametrize("is_revoked", [False, True])
async def test_a_released_claim_is_never_recreated(user, is_revoked):
    lease, prefix = await user.etcd.leases.grant(600), f"locks/{is_revoked}/"
    name = f"{prefix}{lease.id:x}"
    held = await user.etcd.put(name, "", lease=lease)
    text, _ = await user.export(prefix, leased="1")
    released = await (user.etcd.leases.revoke(lease) if is_revoked else user.etcd.delete(name))
    insisting = {"protected": "override", "expired": "permanent", "known": released.revision}
    for action, fields in {
        "restore": {"names": [name], "at": held.revision},
        "bring-back": {"folder": prefix, "since": held.revision},
        "import": {"file": as_file(text)},
    }.items():
        with pytest.raises(ActionRejected, match="all-withheld"):
            await user.do(action, **fields, **insisting)
    assert await user.values(prefix) == {}
    assert (await user.view(name))["may"] == (await user.view(name, at=held.revision))["may"] == ()


async def test_a_held_claim_keeps_its_name_and_lease(user):
    lease = await user.etcd.leases.grant(600)
    name = f"locks/held/{lease.id:x}"
    known = (await user.etcd.put(name, "", lease=lease)).revision
    for action in ("set-ttl", "duplicate", "rename"):
        with pytest.raises(ActionRejected, match="forbidden"):
            await user.do(action, name=name, to="locks/held/copy", known=known, ttl=0)


async def test_an_orphaned_claim_is_deleted_but_not_restored_by_default(user):
    name = f"locks/orphan/{LEASE:x}"
    deleted = await user.do("delete", name=name, known=(await user.etcd.put(name, "")).revision)
    with pytest.raises(ActionRejected, match="protected"):
        await user.undo(deleted)


async def test_a_participant_that_left_is_restored_only_with_an_override(user):
    lease = await user.etcd.leases.grant(600)
    name = f"left/crew.party/{lease.id:x}"
    fields = {"folder": "left/", "at": (await user.etcd.put(name, "", lease=lease)).revision}
    await user.etcd.delete(name)
    with pytest.raises(ActionRejected, match="all-withheld"):
        await user.do("bring-back", **fields)
    await user.do("bring-back", **fields, protected="override")
    assert (await user.etcd.get(name)).lease == lease.id


async def test_a_finished_job_is_not_restored_by_default(user):
    queue = user.etcd.queue("done")
    await queue.put("job")
    (job,) = await user.etcd.get_prefix("done.queue/")
    await user.etcd.delete(job.key)
    with pytest.raises(ActionRejected, match="all-withheld"):
        await user.do("bring-back", folder="done.queue/", at=job.mod_revision)
