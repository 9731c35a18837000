"""Find's results, limits and coverage report, against a real store without a browser."""

import asyncio
import json

import pytest
from pydantic import BaseModel, Field, SecretStr

from etcd_pinwheel.client.aio.client import AsyncClient
from etcd_pinwheel.client.errors import Compacted
from etcd_pinwheel.console.json_text import as_json
from etcd_pinwheel.console.key_range import ALL_KEYS, KeyRange
from etcd_pinwheel.console.matching import Entry, Query
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.reader import Reader
from etcd_pinwheel.console.screens import find
from etcd_pinwheel.console.screens.find_coverage import not_searched
from etcd_pinwheel.console.screens.find_settings import ModelIndexer
from etcd_pinwheel.console.sources import catalog as catalog_source
from etcd_pinwheel.console.sources import search
from etcd_pinwheel.console.sources.catalog import Catalog
from etcd_pinwheel.console.sources.search import Search, outermost_match
from etcd_pinwheel.console.values import SHOWN_BYTES
from etcd_pinwheel.console.view_context import Moment
from etcd_pinwheel.console.visitor import Visitor
from tests.support.console.served_console import single_member


class Billing(BaseModel):
    pool_size: int = Field(5, title="Database connections")
    pin: SecretStr = SecretStr("")


@pytest.fixture
def console_cluster(shared, server_kind):
    return shared(single_member, server_kind)


@pytest.fixture
async def etcd(console_cluster):
    """A client of an empty store."""
    async with AsyncClient(console_cluster.endpoints) as client:
        await client.delete(ALL_KEYS.start, range_end=ALL_KEYS.end)
        yield client


@pytest.fixture
async def look_for(etcd):
    """A function that polls like the page, and returns the last view as JSON."""
    visitor = Visitor(etcd, Notes(), {"billing": Billing})

    async def poll(text, options=None):
        options = {"restart": "all"} if options is None else options
        view = await find.view(visitor.context(Moment(), options), text)
        while not view["done"]:
            view = await find.view(visitor.context(Moment(), {}), text)
        return json.loads(as_json(view))

    yield poll
    await visitor.close()


def matches(view):
    return [(each["kind"], each["name"], each["matched"]) for each in view["found"]]


def scope(view, name):
    return next((each["state"], each["text"]) for each in view["searched"] if each["name"] == name)


async def register(etcd, key, **labels):
    await etcd.put(key, json.dumps({"Addr": "10.0.0.7:80", "Metadata": {"metadata": labels}}))


@pytest.mark.parametrize(
    ("text", "name", "expected"),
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
def test_a_prefix_matches_once_instead_of_every_key_under_it(text, name, expected):
    assert outermost_match(Query(text), name) == expected


def test_names_that_start_with_the_query_come_first(monkeypatch):
    monkeypatch.setattr(find, "MAX_PER_KIND", 2)
    entries = [
        Entry("setting", "mode", "a/b", [("value", "serial")]),
        Entry("service", "se", "se"),
        Entry("service", "web", "web"),
        *(Entry("application", name, name) for name in ("b/se", "c/se", "search/prod")),
    ]
    results, unlisted = find.best_results(Query("Se"), entries)
    assert ([each.name for each in results], unlisted) == (["search/prod", "se", "b/se", "mode"], 1)


def test_an_excerpt_surrounds_the_match():
    entry = Entry("key", "k", "k", [("value", f"{'İ' * 500}Needle{'b' * 500}")])
    assert Query("needle").match(entry).excerpt == (f"…{'İ' * 20}", "Needle", f"{'b' * 120}…")


async def test_settings_match_by_name_title_and_value(etcd, look_for):
    releases = etcd.releases("billing", env="prod")
    await releases.publish({"pool_size": 1, "region": "mars"})
    await releases.publish({"pool_size": 20, "region": "europe"})
    await releases.start_trial({"pool_size": 40, "region": "europe"}, percent=10)
    view = await look_for("pool_size")
    assert [(each["thing"], each["options"], each["detail"]) for each in view["found"]] == [
        ("billing/prod", {"setting": "pool_size"}, "20"),
        ("billing/prod", {"setting": "pool_size", "release": "3"}, "40"),
    ]
    assert scope(view, "settings") == ("done", ["find.settings", 4, 1])
    assert matches(await look_for("connections")) == [("setting", "pool_size", "title")] * 2
    assert matches(await look_for("EUROPE")) == [("setting", "region", "value")]
    inactive = await look_for("mars")
    assert inactive["found"] == []
    assert ["find.skip.history"] in inactive["not_searched"]


async def test_a_model_is_searched_before_its_first_release(look_for):
    [result] = (await look_for("connections"))["found"]
    assert (result["screen"], result["thing"]) == ("settings", "billing/default")


async def test_instances_match_by_id_address_and_label(etcd, look_for):
    for lease in ("1f", "2f"):
        await register(etcd, f"services/team/web/blue/{lease}", zone="west")
    report = {"instance": "till", "releases": {}, "source": "etcd", "trouble": ""}
    await etcd.put("settings/shop/prod/instances/1", json.dumps(report | {"labels": {"zone": "w"}}))
    for text, attribute in [("blue", "name"), ("0.7:80", "address"), ("zone=west", "label")]:
        [result] = [each for each in (await look_for(text))["found"] if each["screen"] != "keys"]
        assert (result["thing"], result["matched"]) == ("team/web", attribute)
    assert matches(await look_for("till")) == [("settings-instance", "till", "name")]
    view = await look_for("zone=w")
    assert matches(view) == [("instance", "blue", "label"), ("settings-instance", "till", "label")]
    assert scope(view, "instances") == ("done", ["find.instances", 1, 1])


async def test_members_match_by_name_address_and_id(etcd, look_for):
    [member] = await etcd.members.list()
    texts = {"name": member.name, "address": member.peer_urls[0], "id": f"{member.id:x}"}
    for attribute, text in texts.items():
        assert ("member", member.name, attribute) in matches(await look_for(text))


async def test_secrets_are_neither_shown_nor_matched(etcd, look_for):
    secrets = {"pin": "hunter2", "api": {"key": "hunter2"}, "dsn": "db://me:hunter2@host/"}
    await etcd.releases("billing", env="prod").publish(secrets)
    await register(etcd, "services/web/blue/1f", token="hunter2")
    await etcd.put("db/password", "hunter2")
    await etcd.put("db/config", "host: primary\npassword: hunter2\n")
    for text in ("hunter2", "hunt", "••", "password: h", "token=h"):
        assert (await look_for(text))["found"] == []
    for text in ("pin", "api.key", "dsn", "token", "password", "primary"):
        view = await look_for(text)
        assert view["found"]
        assert "hunter2" not in json.dumps(view)


async def test_unsearchable_data_is_reported(etcd, look_for):
    await etcd.put("settings/broken/prod/current", "{")
    await etcd.put("settings/missing/prod/current", '{"release": 1, "latest": 1}')
    await etcd.put("services/web/blue/1f", "[]")
    await etcd.put("binary", b"\xffneedle")
    await etcd.put("large/early", "needle".ljust(SHOWN_BYTES + 1))
    await etcd.put("large/late", "needle".rjust(SHOWN_BYTES + 1))
    view = await look_for("needle")
    assert matches(view) == [("key", "large/early", "value")]
    assert view["not_searched"] == [
        ["find.skip.secrets"],
        ["find.skip.history"],
        ["find.skip.titles", 2],
        ["find.skip.releases", 2],
        ["find.skip.registrations", 1],
        ["find.skip.binary", 1],
        ["find.skip.large", 2, 64],
    ]


@pytest.mark.parametrize(
    ("limit", "value", "text", "name", "expected"),
    [
        ("MAX_FOUND", 3, "key", "names", ("full", ["find.some-keys", 3, 12])),
        ("MAX_FOUND", 12, "key", "names", ("done", ["find.all-keys", 12])),
        ("MAX_FOUND", 3, "value", "values", ("full", ["find.some-keys", 3, 12])),
        ("MAX_NAMES", 5, "none", "names", ("limit", ["find.some-keys", 5, 12])),
        ("MAX_VALUES", 11, "none", "values", ("limit", ["find.some-keys", 11, 12])),
        ("MAX_VALUES", 12, "none", "values", ("done", ["find.all-keys", 12])),
        ("MAX_VALUE_BYTES", 1, "none", "values", ("limit", ["find.some-keys", 10, 12])),
        ("MIN_VALUE_QUERY", 2, "v", "values", ("skipped", ["find.too-short", 2])),
    ],
)
async def test_key_limits_are_reported(
    etcd, look_for, monkeypatch, limit, value, text, name, expected
):
    monkeypatch.setattr(search, "PAGE_KEYS", 5)
    monkeypatch.setattr(search, "PREFIX_KEYS", 1)
    monkeypatch.setattr(search, limit, value)
    await asyncio.gather(*(etcd.put(f"key{n:02}", "value") for n in range(12)))
    view = await look_for(text)
    assert scope(view, name) == expected
    assert view["full"] == (expected[0] == "full")


@pytest.mark.parametrize(
    ("limit", "name"),
    [
        ("MAX_SETTINGS", "settings"),
        ("MAX_RELEASE_BYTES", "settings"),
        ("MAX_REGISTRATIONS", "instances"),
    ],
)
async def test_catalog_limits_are_reported(etcd, look_for, monkeypatch, limit, name):
    monkeypatch.setattr(catalog_source, limit, 1)
    for each in ("a", "b"):
        await etcd.releases("billing", env=each).publish({"pool_size": 1})
        await register(etcd, f"services/web/{each}/1f")
    assert scope(await look_for("none"), name)[0] == "limit"


async def test_only_readable_keys_are_searched(etcd):
    for app in ("mine", "theirs"):
        await etcd.releases(app).publish({"name": "needle"})
        await etcd.put(f"{app}/key", "needle")
    readable = (KeyRange.prefix(b"mine/"), KeyRange.prefix(b"settings/mine/"))
    catalog = Catalog(Reader(etcd), Notes(), readable, 0, ModelIndexer(()))
    keys = Search(Reader(etcd), Notes(), "needle", readable, 0)
    for scan in (catalog, keys):
        await scan.advance(float("inf"))
    assert {each.thing for each in catalog.settings.entries} == {"mine/default"}
    assert list(keys.values.found) == ["mine/key"]
    assert ["find.skip.denied"] in not_searched(catalog, keys, readable == (ALL_KEYS,), {})


async def test_a_search_reads_only_while_it_is_polled(etcd, monkeypatch):
    monkeypatch.setattr(search, "PAGE_KEYS", 1)
    for key in "abc":
        await etcd.put(key, "")
    keys = Search(Reader(etcd), Notes(), "none", (ALL_KEYS,), 0)
    await keys.follow()
    assert keys.names.keys == 0
    for expected in (1, 2, 3):
        changes = keys.changes
        await keys.advance(0)
        assert (keys.names.keys, keys.finished_at) == (expected, None)
        assert keys.changes > changes  # This keeps api/find/live going.


async def test_a_search_starts_over_after_an_error(etcd, monkeypatch):
    monkeypatch.setattr(search, "PAGE_KEYS", 1)
    for key in ("a1", "b1"):
        await etcd.put(key, "")
    keys = Search(Reader(etcd), Notes(), "1", (ALL_KEYS,), 0)
    await keys.advance(0)
    await etcd.compact((await etcd.put("c1", "")).revision)
    with pytest.raises(Compacted):
        await keys.advance(0)
    await keys.advance(float("inf"))
    assert list(keys.names.found) == ["a1", "b1", "c1"]


async def test_a_finished_search_is_repeated_on_request_or_when_stale(etcd, look_for, monkeypatch):
    monkeypatch.setattr(find, "FRESH_SECONDS", float("inf"))
    await look_for("needle")
    await etcd.put("needle/1", "")
    assert len((await look_for("needle", {}))["found"]) == 0
    assert len((await look_for("needle", {"restart": "keys"}))["found"]) == 1
    await etcd.put("other", "needle")
    monkeypatch.setattr(find, "FRESH_SECONDS", -1)
    assert len((await look_for("needle", {}))["found"]) == 2
