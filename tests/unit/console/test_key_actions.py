"""Saving, deleting and restoring keys on a real store, without overwriting concurrent changes."""

import pytest

from etcd_pinwheel.console import guarded
from etcd_pinwheel.console.screen import ActionRejected
from etcd_pinwheel.console.screens.keys import actions, review
from tests.support.console.keys_user import as_file, user

__all__ = ["user"]

CONFIG_MAP = b"k8s\0\n\x0f\n\x02v1\x12\tConfigMap\x12\0"


async def test_a_value_is_saved_and_undone(user):
    seen = await user.etcd.put("save/a", "1\r\n2")
    done = await user.do("save", name="save/a", value="1\n3", known=seen.revision)
    assert (await user.etcd.get("save/a")).value == b"1\r\n3"
    await user.undo(done)
    assert (await user.etcd.get("save/a")).value == b"1\r\n2"


async def test_a_key_is_created_only_if_it_does_not_exist(user):
    done = await user.do("save", name="create/a", value="", known=0)
    with pytest.raises(ActionRejected, match="exists"):
        await user.do("save", name="create/a", value="2", known=0)
    await user.undo(done)
    assert await user.etcd.get("create/a") is None


@pytest.mark.parametrize("name", ["", "prefix/"])
async def test_a_key_needs_a_name(user, name):
    with pytest.raises(ActionRejected, match="needs-name"):
        await user.do("save", name=name, value="", known=0)


@pytest.mark.parametrize("is_deleted", [False, True])
async def test_a_newer_value_is_never_overwritten(user, is_deleted):
    seen = await user.etcd.put("newer/a", "1")
    await (user.etcd.delete("newer/a") if is_deleted else user.etcd.put("newer/a", "2"))
    with pytest.raises(ActionRejected, match="changed-meanwhile"):
        await user.do("save", name="newer/a", value="3", known=seen.revision)
    if is_deleted:
        await user.etcd.put("newer/a", "4")
        again = {"names": ["newer/a"], "at": seen.revision - 1, "known": seen.revision}
        with pytest.raises(ActionRejected, match="changed-meanwhile"):
            await user.do("restore", **again)
    else:
        with pytest.raises(ActionRejected, match="changed-meanwhile"):
            await user.do("delete", name="newer/a", known=seen.revision)
    assert (await user.etcd.get("newer/a")).text == ("4" if is_deleted else "2")


async def test_no_edit_and_no_undo_drops_a_lease(user):
    lease = await user.etcd.leases.grant(60)
    seen = await user.etcd.put("lease/a", "1", lease=lease)
    saved = await user.do("save", name="lease/a", value="2", known=seen.revision)
    await user.undo(saved)
    deleted = await user.do("delete", name="lease/a", known=saved.revision + 1)
    await user.undo(deleted)
    assert (await user.etcd.get("lease/a")).lease == lease.id


async def test_kubernetes_keys_cannot_be_changed(user):
    seen = await user.etcd.put("k8s/a", CONFIG_MAP)
    for name, fields in {
        "save": {"name": "k8s/a", "value": ""},
        "delete": {"folder": "k8s/"},
        "restore": {"names": ["k8s/a"], "at": seen.revision - 1},
    }.items():
        with pytest.raises(ActionRejected, match="kubernetes"):
            await user.do(name, **fields, known=seen.revision)
    await user.etcd.delete("k8s/a")
    with pytest.raises(ActionRejected, match="kubernetes"):
        await user.do("bring-back", folder="k8s/", at=seen.revision)


async def test_production_requires_the_cluster_name_for_a_deletion(user):
    seen = await user.etcd.put("word/a", "1")
    user.word = "shop"
    for typed in ({}, {"word": "Shop"}):
        with pytest.raises(ActionRejected, match="word"):
            await user.do("delete", name="word/a", known=seen.revision, **typed)
    await user.do("delete", name="word/a", known=seen.revision, word="shop")
    assert await user.etcd.get("word/a") is None


async def test_production_requires_the_cluster_name_for_every_destructive_action(user):
    user.word = "shop"
    created = await user.do("save", name="prod/a", value="1", known=0)
    edited = await user.do("save", name="prod/a", value="2", known=created.revision)
    known = edited.revision
    for action, fields in [
        ("restore", {**created.undo[1], "known": known}),
        ("set-ttl", {"name": "prod/a", "known": known, "ttl": 60}),
        ("rename", {"name": "prod/a", "to": "prod/b"}),
    ]:
        assert (await user.review(action, **fields)).is_destructive
        with pytest.raises(ActionRejected, match=r"keys\.word"):
            await user.do(action, **fields)
    assert (await user.etcd.get("prod/a")).mod_revision == known


async def test_only_the_page_asks_for_the_cluster_name_before_overwriting(user):
    user.word = "shop"
    first = await user.etcd.put("overwritten/a", "1")
    for action, fields, value in [
        ("import", {"file": as_file({"overwritten/a": "2"})}, "2"),
        ("restore", {"names": ["overwritten/a"], "at": first.revision}, "1"),
    ]:
        assert (await user.review(action, **fields, known=2**62)).is_destructive
        await user.do(action, **fields, known=2**62)
        assert await user.values("overwritten/") == {"overwritten/a": value}


async def test_production_allows_creating_keys_without_the_cluster_name(user):
    user.word = "shop"
    imported = await user.do("import", file=as_file({"free/a": "1"}), known=1)
    await user.do("duplicate", name="free/a", to="free/b")
    await user.etcd.delete("free/a")
    await user.do("bring-back", folder="free/", since=imported.revision)
    assert await user.values("free/") == {"free/a": "1", "free/b": "1"}


async def test_only_keys_with_concurrent_changes_are_skipped(user):
    for n in range(20):
        seen = await user.etcd.put(f"skip/{n:02}", "1")
    await user.etcd.put("skip/07", "2")
    done = await user.do("delete", folder="skip/", known=seen.revision)
    assert done.said == ["keys.did-delete", 19, "skip/", ["skip/07"], ""]
    assert await user.values("skip/") == {"skip/07": "2"}
    await user.undo(done)
    assert len(await user.values("skip/")) == 20


async def test_a_large_prefix_is_deleted_and_restored_in_parts(user, monkeypatch):
    monkeypatch.setattr(actions, "PART_KEYS", 300)
    keys = {f"large/{n:04}": str(n) for n in range(1_200)}
    done = await user.do("delete", folder="large/", known=await user.fill(keys))
    assert user.progress[0][0] == "keys.deleting"
    assert done.said[1] == 1_200
    assert await user.values("large/") == {}
    done = await user.undo(done)
    assert user.progress[-1] == ["keys.bringing-back", 900, 1_200]
    assert done.said[1] == 1_200
    assert await user.values("large/") == keys


async def test_each_deleted_key_gets_its_last_value_back(user):
    since = (await user.etcd.put("last/a", "1")).revision
    await user.etcd.delete("last/a")
    await user.etcd.put("last/a", "2")
    await user.etcd.put("last/b", "1")
    await user.etcd.delete("last/a")
    await user.etcd.put("last/b", "2")
    await user.etcd.delete("last/b")
    await user.do("bring-back", folder="last/", since=since)
    assert await user.values("last/") == {"last/a": "2", "last/b": "2"}


async def test_a_transaction_whose_response_was_lost_counts_as_applied(user):
    """The retry fails its comparisons, because the first attempt changed the keys."""
    seen = await user.etcd.put("lost/a", "1")
    await user.etcd.put("lost/b", "1")
    writes = [
        guarded.Write(b"lost/a", b"2", seen.revision),
        guarded.Write(b"lost/b", None, seen.revision + 1),
    ]
    assert (await guarded.write(user.etcd, writes)).count == 2
    again = await guarded.write(user.etcd, writes)
    assert (again.count, again.skipped) == (2, [])


@pytest.mark.parametrize(
    ("prefix", "typed", "name", "exists"),
    [
        ("", "C:\\temp", r"C:\\temp", False),
        (r"\xff/", "\\xff/a\u3000b", r"\xff/a\u3000b", False),
        ("other/", "typed/a", "typed/a", True),
    ],
)
async def test_a_typed_name_is_literal(user, prefix, typed, name, exists):
    await user.etcd.put("typed/a", "")
    found = await user.preview("new-name", folder=prefix, typed=typed)
    assert found == {"name": name, "exists": exists}


async def test_a_review_stops_at_its_bound_and_says_so(user, monkeypatch):
    monkeypatch.setattr(review, "MAX_KEYS", 7)
    revision = await user.fill({f"bound/{n}": "" for n in range(8)})
    found = await user.review("delete", folder="bound/", known=revision)
    (group,) = found.groups
    assert (found.is_partial, group.deleted, len(group.names)) == (True, 7, review.MAX_NAMED)
    assert len(await user.values("bound/")) == 8


@pytest.mark.parametrize(
    ("name", "before", "after", "language"),
    [
        ("app.yaml", "", "", "yaml"),
        ("app", "", '{"a": 1', "json"),
        ("app", '{"a": 1}', '"a": 1}', "json"),
        ("app", "on", "off", "text"),
    ],
)
async def test_a_draft_has_a_language(user, name, before, after, language):
    found = await user.preview("language", name=name, before=before, after=after)
    assert found == {"language": language}


async def test_a_new_name_reports_the_lock_that_it_would_block(user):
    lease = await user.etcd.leases.grant(600)
    await user.etcd.put(f"near/backup/{lease.id:x}", "", lease=lease)
    await user.etcd.put("near/users/123", "")
    for typed, lock in {"near/backup/a": "near/backup", "near/a": "", "near/users/a": ""}.items():
        assert (await user.preview("new-name", folder="", typed=typed)).get("lock", "") == lock
