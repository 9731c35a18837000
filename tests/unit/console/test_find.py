"""The search for everything that has a name."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import pytest

from etcd_pinwheel.console.key_range import ALL_KEYS, KeyRange
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.screens.find import named
from etcd_pinwheel.console.sources import search, titles
from etcd_pinwheel.console.sources.search import MAX_FOUND, Search, entry_with
from etcd_pinwheel.console.sources.titles import Titles


@pytest.mark.parametrize(
    ("text", "name", "entry"),
    [
        ("prices", "shop/prices/boots", "shop/prices/"),
        ("PRICES/", "shop/prices/boots", "shop/prices/"),
        ("prices/b", "shop/prices/boots", "shop/prices/boots"),
        ("boots", "shop/prices/boots", "shop/prices/boots"),
        ("shop", "shop/prices/boots", "shop/"),
        (".", "shop/banner.json", "shop/banner.json"),
        (".", "shop/banner", ""),
    ],
)
def test_a_folder_is_found_once_and_not_each_key_in_it(text, name, entry):
    assert entry_with(text, name) == entry


def test_what_begins_with_the_text_comes_first():
    found = named("Se", {"settings": ["b/se", "search"], "services": ["se", "web"]})
    assert [(each["screen"], each["thing"]) for each in found] == [
        ("settings", "search"),
        ("services", "se"),
        ("settings", "b/se"),
    ]


class Page(list):
    revision = 7

    @property
    def kvs(self):
        return self


class Keys:
    """Reads keys as a client does, and counts the reads."""

    def __init__(self, keys):
        self._keys = sorted(keys)
        self.reads = 0

    def _in(self, start, end):
        return [SimpleNamespace(key=key) for key in self._keys if key in KeyRange(start, end)]

    async def count(self, start, end, revision):
        return len(self._in(start, end))

    async def range(self, start, end, limit, keys_only, revision):
        self.reads += 1
        return Page(self._in(start, end)[:limit])

    async def pages(self, start, end, page_size, revision, keys_only):
        found = self._in(start, end)
        for position in range(0, len(found), page_size):
            self.reads += 1
            yield Page(found[position : position + page_size])


async def _searched(source):
    """Follow a source, and return the task and its search as soon as it has begun."""
    task = asyncio.ensure_future(source.follow())
    await source.next_change(10)
    return task


def test_a_search_goes_on_only_while_somebody_looks(monkeypatch):
    monkeypatch.setattr(search, "PAGE_KEYS", 10)
    monkeypatch.setattr(search, "UNSEEN_SECONDS", -1.0)  # each page has to be asked for
    keys = Keys(b"%03d" % n for n in range(100))

    async def looked():
        found = Search(keys, Notes(), "99", (ALL_KEYS,), 5)
        task = await _searched(found)
        for _ in range(50):
            await asyncio.sleep(0)
        unseen = found.looked_through
        while not found.is_done:
            await found.results(0)
            await asyncio.sleep(0)
        task.cancel()
        return unseen, found.looked_through, found.found

    assert asyncio.run(looked()) == (10, 100, ["099"])


def test_a_search_that_finds_very_much_ends():
    keys = Keys(b"key%04d" % n for n in range(MAX_FOUND + 50))

    async def looked():
        found = Search(keys, Notes(), "key", (ALL_KEYS,), 5)
        task = await _searched(found)
        await found.results(10)
        task.cancel()
        return found.is_full, len(found.found)

    assert asyncio.run(looked()) == (True, MAX_FOUND)


def test_names_are_read_without_all_their_keys():
    releases = [b"settings/billing/production/releases/%d" % n for n in range(50)]
    instances = [b"services/team/web/web-%d/1f" % n for n in range(50)]
    others = [b"services/search/one/2a", b"settings/billing/test/current", b"shop/banner"]
    keys = Keys([*releases, *instances, *others])

    async def read():
        found = Titles(keys, Notes(), (ALL_KEYS,), 5)
        await found.follow()
        return found.names

    assert asyncio.run(read()) == {
        "settings": ["billing/production", "billing/test"],
        "services": ["search", "team/web"],
    }
    assert keys.reads == 4 + len(titles.FOLDERS)
