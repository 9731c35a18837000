"""What the screen of keys shows, of a real store, without a browser."""

from __future__ import annotations

import pytest

from etcd_pinwheel.client.aio.client import AsyncClient
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.screens.keys import SCREEN
from etcd_pinwheel.console.sources import history
from etcd_pinwheel.console.view_context import Moment
from etcd_pinwheel.console.visitor import Visitor


class Looker:
    """Somebody who looks, with the rights of a client."""

    def __init__(self, etcd):
        self.etcd = etcd
        self._visitor = Visitor(etcd, Notes(), {})
        self.close = self._visitor.close

    def context(self, at=0, **options):
        return self._visitor.context(Moment(at), options)

    async def sees(self, thing, at=0, **options):
        """Return a view, once its history was read."""
        while True:
            context = self.context(at, **options)
            view = await SCREEN.view(context, thing)
            if all(getattr(each, "progress", None) is None for each in context.needed):
                return view
            await context.changed(10)

    async def tree(self, folder="", at=0):
        while True:
            context = self.context(at)
            level = await SCREEN.reads["level"](context, folder)
            if not level["reading"]:
                return [(each.name, each.count, each.is_gone) for each in level["entries"]]
            await context.changed(10)


@pytest.fixture
async def looker(console_cluster):
    found = Looker(AsyncClient(console_cluster.endpoints))
    yield found
    await found.close()


async def test_a_key_tells_its_past(looker):
    first = await looker.etcd.put("past/a", '{"n": 1}')
    second = await looker.etcd.put("past/a", '{"n": 2}')
    deleted = await looker.etcd.delete("past/a")
    now = await looker.sees("past/a")
    assert now["lead"][0] == "keys.deleted"
    assert now["may"] == ("undo", "create")
    assert len(now["timeline"].marks) == 3
    then = await looker.sees("past/a", at=deleted.revision - 1)
    assert then["lead"][2:] == [1, 3, False]
    assert then["value"].text == '{"n": 2}'
    assert then["may"] == ("restore",)
    compared = await looker.sees("past/a", at=second.revision, **{"with": "before"})
    assert compared["lines"][1:3] == [("-", '  "n": 1'), ("+", '  "n": 2')]
    compared = await looker.sees("past/a", at=second.revision, **{"with": str(first.revision)})
    assert compared["lines"][1:3] == [("-", '  "n": 1'), ("+", '  "n": 2')]
    before = await looker.sees("past/a", at=first.revision - 1)
    assert before["lead"][0] == "keys.begins"
    assert before["begins"] == first.revision


async def test_there_never_was_a_key(looker):
    assert (await looker.sees("never/a"))["lead"] == ["keys.none"]


async def test_a_key_of_a_program_says_that_it_vanishes(looker):
    lease = await looker.etcd.leases.grant(60)
    await looker.etcd.put("program/a", "1", lease=lease)
    assert (await looker.sees("program/a"))["lead"][-1] is True
    await looker.etcd.leases.revoke(lease)
    assert "missing" not in await looker.sees("program/")


async def test_a_large_value_is_read_whole_once(looker):
    value = "x" * 100_000 + "end"
    await looker.etcd.put("whole/a", value)
    await looker.etcd.put("whole/a", value[:-3] + "END")
    view = await looker.sees("whole/a")
    assert (view["value"].size, view["value"].is_cut) == (len(value), True)
    answer = await SCREEN.reads["value"](looker.context(), "whole/a")
    assert answer.body.decode().endswith("END")


@pytest.mark.parametrize("most", [2_000, 3])
async def test_what_a_folder_has_lost_is_counted(looker, monkeypatch, most):
    """In a large folder, too, of which only the number of keys is followed."""
    monkeypatch.setattr(history, "MAX_KEYS", most)
    folder = f"lost-{most}/"
    for n in range(8):
        before = await looker.etcd.put(f"{folder}{n}", str(n))
    for n in (1, 2, 5):
        await looker.etcd.delete(f"{folder}{n}")
    await looker.etcd.put(f"{folder}2", "again")
    now = await looker.sees(folder)
    assert (now["count"], now["missing"], now["lead"][0]) == (6, 2, "keys.some-deleted")
    assert now["back"] == {"since": before.revision + 1}
    then = await looker.sees(folder, at=before.revision)
    assert (then["count"], then["missing"], then["lead"][0]) == (8, 2, "keys.then-some")
    assert then["back"] == {"at": before.revision}
    assert (f"{folder}1", 1, True) in await looker.tree(folder)


@pytest.mark.etcd_options(size=1)
async def test_where_history_was_compacted_it_begins(etcd_cluster):
    looker = Looker(AsyncClient(etcd_cluster.endpoints))
    for n in range(5):
        written = await looker.etcd.put("old/a", str(n))
    await looker.etcd.put("old/b", "")
    await looker.etcd.compact(written.revision)
    for thing in ("", "old/", "old/a"):
        view = await looker.sees(thing, at=2)
        assert view["lead"] == ["keys.compacted", written.revision]
    assert (await looker.sees("old/a", at=written.revision))["value"].text == "4"
    assert (await looker.sees("old/", at=written.revision))["count"] == 1
    assert (await looker.sees("old/a"))["lead"][2:4] == [0, 1]
    await looker.close()


@pytest.mark.etcd_options(size=1)
async def test_who_may_read_one_prefix_sees_it(etcd_cluster):
    root = AsyncClient(etcd_cluster.endpoints)
    for key in ("team/a/1", "team/a/2", "team/b/1", "other/1"):
        await root.put(key, "1")
    await root.auth.add_role("a")
    await root.auth.grant_permission("a", "team/a/", prefix=True)
    for user, role in (("root", "root"), ("ada", "a")):
        await root.auth.add_user(user, "secret")
        await root.auth.grant_role(user, role)
    await root.auth.enable()
    await root.close()
    looker = Looker(AsyncClient(etcd_cluster.endpoints, username="ada", password="secret"))
    assert await looker.tree() == [("team/", 2, False)]
    assert (await looker.sees(""))["count"] == 2
    assert (await looker.sees("team/"))["count"] == 2
    assert (await looker.sees("team/a/1"))["value"].text == "1"
    await looker.close()
