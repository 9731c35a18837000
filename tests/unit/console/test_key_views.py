"""The views of the Keys screen, on a real store."""

import pytest

from etcd_pinwheel.client.aio.client import AsyncClient
from etcd_pinwheel.client.recipes.configuration.masking import DOTS
from etcd_pinwheel.console.sources import history
from tests.support.console.keys_user import KeysUser, user

__all__ = ["user"]


async def test_a_key_shows_its_history(user):
    first = await user.etcd.put("past/a", '{"n": 1}')
    second = await user.etcd.put("past/a", '{"n": 2}')
    deleted = await user.etcd.delete("past/a")
    now = await user.view("past/a")
    assert now["lead"][0] == "keys.deleted"
    assert now["may"] == ("undo", "create")
    assert len(now["timeline"].marks) == 3
    then = await user.view("past/a", at=deleted.revision - 1)
    assert then["lead"][2:] == [1, 3, False]
    assert then["value"].text == '{"n": 2}'
    assert then["may"] == ("restore",)
    compared = await user.view("past/a", at=second.revision, **{"with": "before"})
    assert compared["lines"][1:3] == [("-", '  "n": 1'), ("+", '  "n": 2')]
    compared = await user.view("past/a", at=second.revision, **{"with": str(first.revision)})
    assert compared["lines"][1:3] == [("-", '  "n": 1'), ("+", '  "n": 2')]
    before = await user.view("past/a", at=first.revision - 1)
    assert before["lead"][0] == "keys.begins"
    assert before["begins"] == first.revision


async def test_a_key_that_never_existed(user):
    assert (await user.view("never/a"))["lead"] == ["keys.none"]


async def test_a_leased_key_shows_its_lease_and_is_not_listed_as_deleted(user):
    lease = await user.etcd.leases.grant(60)
    await user.etcd.put("leased/a", "1", lease=lease)
    view = await user.view("leased/a")
    assert (view["lead"][-1], view["lease"]) == (True, f"{lease.id:x}")
    assert (await user.view("leased/"))["leases"] == [view["lease"]]
    await user.etcd.leases.revoke(lease)
    assert "missing" not in await user.view("leased/")


async def test_secrets_are_masked_in_every_view(user):
    await user.etcd.put("db/config", "host: a\npassword: hunter2")
    await user.etcd.put("db/config", "host: b\npassword: hunter3")
    key = await user.view("db/config", **{"with": "before"})
    assert key["masked"] == f"host: b\npassword: {DOTS}"
    assert key["masked_lines"] == [
        (sign, line)
        for sign, host in ("-a", "+b")
        for line in (f"host: {host}", f"password: {DOTS}")
    ]
    assert "hunter" not in repr([key["timeline"], await user.view("db/")])
    await user.etcd.delete("db/config")
    assert "hunter" not in repr(await user.view("db/"))


async def test_a_masked_diff_marks_only_the_secrets_that_changed(user):
    await user.etcd.put("db/json", '{"host": "a", "password": "hunter2", "token": "same"}')
    await user.etcd.put("db/json", '{"host": "b", "password": "hunter3", "token": "same"}')
    lines = (await user.view("db/json", **{"with": "before"}))["masked_lines"]
    password, token = f'  "password": "{DOTS}"', f'  "token": "{DOTS}"'
    assert lines[3:6] == [("-", password), ("+", password), (" ", token)]


@pytest.mark.parametrize("value", [b"password=hunter2\xff", "password=hunter2".encode("utf-16")])
async def test_a_hex_dump_with_a_secret_is_masked(user, value):
    await user.etcd.put("dump/a", value)
    await user.etcd.put("dump/b", b"\xffport=1")
    assert (await user.view("dump/a"))["masked"] == DOTS
    assert (await user.view("dump/b"))["masked"] is None
    assert value[:8].hex(" ") not in repr(await user.view("dump/"))


async def test_a_large_value_is_truncated_and_can_be_downloaded(user):
    value = "x" * 100_000 + "end"
    await user.etcd.put("whole/a", value)
    await user.etcd.put("whole/a", value[:-3] + "END")
    view = await user.view("whole/a")
    assert (view["value"].size, view["value"].is_cut) == (len(value), True)
    response = await user.read("value", "whole/a")
    assert response.body.decode().endswith("END")


@pytest.mark.parametrize("max_keys", [2_000, 3])
async def test_the_deleted_keys_of_a_prefix_are_counted(user, monkeypatch, max_keys):
    """This also works in a prefix that is too large for a history."""
    monkeypatch.setattr(history, "MAX_KEYS", max_keys)
    prefix = f"lost-{max_keys}/"
    for n in range(8):
        before = await user.etcd.put(f"{prefix}{n}", str(n))
    for n in (1, 2, 5):
        await user.etcd.delete(f"{prefix}{n}")
    await user.etcd.put(f"{prefix}2", "again")
    now = await user.view(prefix)
    assert (now["count"], now["missing"], now["lead"][0]) == (6, 2, "keys.some-deleted")
    assert now["back"] == {"since": before.revision + 1}
    then = await user.view(prefix, at=before.revision)
    assert (then["count"], then["missing"], then["lead"][0]) == (8, 2, "keys.then-some")
    assert then["back"] == {"at": before.revision}
    assert (f"{prefix}1", 1, True) in await user.tree(prefix)


@pytest.mark.etcd_options(size=1)
async def test_the_history_starts_at_the_last_compaction(etcd_cluster):
    user = KeysUser(AsyncClient(etcd_cluster.endpoints))
    for n in range(5):
        written = await user.etcd.put("old/a", str(n))
    await user.etcd.put("old/b", "")
    await user.etcd.compact(written.revision)
    for thing in ("", "old/", "old/a"):
        view = await user.view(thing, at=2)
        assert view["lead"] == ["keys.compacted", written.revision]
    assert (await user.view("old/a", at=written.revision))["value"].text == "4"
    assert (await user.view("old/", at=written.revision))["count"] == 1
    assert (await user.view("old/a"))["lead"][2:4] == [0, 1]
    await user.close()


@pytest.mark.etcd_options(size=1)
async def test_a_user_sees_only_readable_prefixes(etcd_cluster):
    root = AsyncClient(etcd_cluster.endpoints)
    for key in ("team/a/1", "team/a/2", "team/b/1", "other/1"):
        await root.put(key, "1")
    await root.auth.add_role("a")
    await root.auth.grant_permission("a", "team/a/", prefix=True)
    for name, role in (("root", "root"), ("ada", "a")):
        await root.auth.add_user(name, "secret")
        await root.auth.grant_role(name, role)
    await root.auth.enable()
    await root.close()
    user = KeysUser(AsyncClient(etcd_cluster.endpoints, username="ada", password="secret"))
    assert await user.tree() == [("team/", 2, False)]
    assert (await user.view(""))["count"] == 2
    assert (await user.view("team/"))["count"] == 2
    assert (await user.view("team/a/1"))["value"].text == "1"
    await user.close()


@pytest.mark.parametrize(("count", "last"), [(200, ("+", "a")), (201, (" ", "⋯"))])
async def test_a_truncated_draft_diff_ends_with_a_gap(user, count, last):
    lines = await user.preview("difference", before="", after="\n".join("a" * count))
    assert (len(lines), lines[-1]) == (count, last)
