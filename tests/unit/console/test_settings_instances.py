"""The releases that instances run, and the sizes of canaries."""

import asyncio
import json
from dataclasses import replace

import pytest

from etcd_pinwheel.client.recipes.configuration.masking import DOTS
from etcd_pinwheel.client.recipes.configuration.reach import Reach
from etcd_pinwheel.client.recipes.configuration.release import Canary, Layer, Pointer
from etcd_pinwheel.client.recipes.configuration.reports import Report
from etcd_pinwheel.client.results import KeyValue
from etcd_pinwheel.console.screens.settings.instance_list import MAX_ROWS, instance_list
from etcd_pinwheel.console.screens.settings.instances import (
    groups,
    inherits_of,
    percent_for,
    possible_sizes,
    problems,
    title,
)
from etcd_pinwheel.console.screens.settings.lanes import MAX_BANDS, bands
from etcd_pinwheel.console.sentences import say
from etcd_pinwheel.console.sources.applications import (
    ALL_SETTINGS,
    MAX_LAYERS,
    Active,
    SettingsKeys,
    read_settings_keys,
)
from etcd_pinwheel.console.sources.versions import Version, Versions
from tests.support.console.keys_in_memory import KeysInMemory

SHOP = Layer("shop", "prod")


def instance(name, release=None, *, source="etcd", trouble="", labels=None, layer=SHOP, **others):
    releases = {f"{app}/prod": number for app, number in others.items()}
    own = {} if release is None else {"shop/prod": release}
    return Report(name, releases | own, source, trouble, labels, layer=layer)


def test_canaries_come_first_in_the_release_bar():
    reports = [
        instance("a", 3),
        instance("b", 2),
        instance("c", 5),
        instance("d", 3),
        instance("e"),
    ]
    pointer = Pointer(3, 5, (Canary(5, {}, 20),))
    found = [(each.release, each.names) for each in groups(reports, SHOP, pointer)]
    assert found == [(5, ["c"]), (3, ["a", "d"]), (2, ["b"]), (None, ["e"])]


def test_the_bar_of_a_large_fleet_has_no_names():
    (group,) = groups([instance(f"{n}", 1) for n in range(1000)], SHOP, Pointer(1, 1))
    assert (group.count, list(group.names)) == (1000, [])


def size_at(percent, reports):
    return sum(Canary(7, {}, percent).includes(each.instance, {}) for each in reports)


@pytest.mark.parametrize("count", [1, 12, 300])
def test_a_canary_has_the_requested_size(count):
    reports = [instance(f"shop-{n}") for n in range(count)]
    for wanted in {1, count // 3 + 1, count}:
        percent = percent_for(7, reports, wanted)
        assert size_at(percent, reports) == wanted
    assert possible_sizes(7, reports) is None


def test_instances_with_the_same_name_join_a_canary_together():
    reports = [instance(name) for name in "aaabbc"]
    sizes = possible_sizes(7, reports)
    assert (len(sizes), sizes[-1]) == (3, 6)
    for wanted in range(1, 7):
        expected = next(size for size in sizes if size >= wanted)
        assert size_at(percent_for(7, reports, wanted), reports) == expected


@pytest.mark.parametrize(
    ("reports", "pointer", "second"),
    [
        ([], Pointer(2, 2), say("settings.all-run", 0)),
        ([instance("a", 2), instance("b", 2)], Pointer(2, 2), say("settings.all-run", 2)),
        ([instance("a", 2), instance("b", 1)], Pointer(2, 2), say("settings.to-take", 1, 2)),
        ([instance("a", 2), instance("b", 1, trouble="bad")], Pointer(2, 2), []),
    ],
)
def test_the_title_reports_the_state_of_the_rollout(reports, pointer, second):
    assert title(SHOP, "", Active(pointer), reports) == [
        say("settings.uses", "shop", "", 2),
        second,
    ]


@pytest.mark.parametrize(
    ("reach", "second"),
    [
        (Reach(1, 3), say("settings.tried", 3, 1, 3, False)),
        (Reach(1, 3, "no permission"), say("settings.tried", 3, 1, 3, True)),
        (Reach(2, 3, rejected_by=("a",)), say("settings.rejected", 3, 1, 2)),
    ],
)
def test_the_title_reports_the_state_of_a_canary(reach, second):
    assert title(SHOP, "", Active(Pointer(2, 3, (Canary(3, {}, 50),))), [], reach)[1] == second


def test_a_failed_callback_is_not_shown_as_a_rejection():
    failing = replace(instance("a", 2, trouble="resize raised"), rejected={})
    assert problems([failing]) == [say("settings.failing", ["a"], 1, "resize raised")]
    assert listed([failing]).rows[0].state == "failing"


def test_without_a_release_the_title_says_what_instances_use():
    first, second = title(SHOP, "prod", Active(), [instance("a", base=3), instance("b")])
    assert first == say("settings.no-release", "shop", "prod")
    assert second == say("settings.without", 2, 1)


def test_instances_with_the_same_name_are_named_once():
    reports = [instance(name, 1, trouble="bad") for name in "aab"]
    assert problems(reports) == [say("settings.kept", ["a", "b"], 3, "bad")]


def test_instances_with_the_same_error_are_grouped():
    reports = [instance(f"{n}", 1, trouble="size: too many") for n in range(5)]
    reports += [
        instance("x", 1, source="copy", trouble="etcd is unavailable"),
        instance("y", source="defaults"),
    ]
    assert problems(reports) == [
        say("settings.kept", ["0", "1", "2"], 5, "size: too many"),
        say("settings.copy", ["x"], 1, "etcd is unavailable"),
        say("settings.defaults", ["y"], 1, ""),
    ]


def listed(reports, pointer=None, **options):
    return instance_list(reports, SHOP, pointer or Pointer(2, 2), {"instances": "all", **options})


def test_instances_are_only_listed_on_request():
    assert listed([instance("a", 2)], instances="") is None


@pytest.mark.parametrize(
    ("running", "state"),
    [
        (instance("a", 2, labels={"zone": "b"}), "current"),
        (instance("a", 3, labels={"zone": "a"}), "current"),
        (instance("a", 2, labels={"zone": "a"}), "pending"),
        (instance("a", 3, labels={}), "pending"),
        (instance("a", 2), "current"),
        (instance("a", 3), "current"),
        (instance("a", 1), "pending"),
        (instance("a"), "pending"),
        (instance("a", 1, trouble="size: too large"), "rejected"),
        (instance("a", 1, source="copy", trouble="timed out"), "cache"),
        (instance("a", source="defaults"), "defaults"),
    ],
)
def test_the_state_compares_an_instance_with_its_expected_release(running, state):
    (row,) = listed([running], Pointer(2, 3, (Canary(3, {"zone": "a"}, 100),))).rows
    assert row.state == state


@pytest.mark.parametrize(
    ("options", "names"),
    [
        ({}, ["web-11", "mail", "web-2", "web-10"]),
        ({"instances": "2"}, ["web-2", "web-10"]),
        ({"instances": "none"}, ["mail"]),
        ({"instances": "7"}, []),
        ({"filter": "WEB zone=a"}, ["web-10"]),
        ({"filter": "large"}, ["web-11"]),
        ({"filter": "mail/prod"}, ["mail"]),
    ],
)
def test_the_list_is_filtered_and_starts_with_problems(options, names):
    reports = [
        instance("web-10", 2, labels={"zone": "a"}),
        instance("web-2", 2, labels={"zone": "b"}),
        instance("web-11", 1, trouble="size: too large"),
        instance("mail", layer=Layer("mail", "prod")),
    ]
    assert [row.name for row in listed(reports, **options).rows] == names


def test_the_list_of_a_large_fleet_is_bounded():
    reports = [*(instance(f"{n}", 2) for n in range(1000)), instance("z", 1, trouble="bad " * 9999)]
    found = listed(reports)
    assert (found.count, len(found.rows), found.rows[0].name) == (1001, MAX_ROWS, "z")
    assert len(found.rows[0].error) < 3000
    assert [row.name for row in listed(reports, filter="999").rows] == ["999"]


@pytest.mark.parametrize(
    ("stored", "labels"),
    [
        ({}, None),
        ({"labels": ["a"]}, None),
        ({"labels": {}}, []),
        ({"labels": {"zone": 1, "token": "abc"}}, [f"token={DOTS}", "zone=1"]),
    ],
)
def test_labels_are_read_from_the_report(stored, labels):
    parsed = Report.from_json(json.dumps(report("a", shop=2) | stored).encode(), layer=SHOP)
    assert listed([parsed]).rows[0].labels == labels


def kv(key, value, revision=1):
    return KeyValue(key.encode(), json.dumps(value).encode(), 1, revision, 1, 0)


def report(name, **releases):
    named = {f"{app}/prod": number for app, number in releases.items()}
    return {"instance": name, "releases": named, "source": "etcd", "trouble": ""}


def test_instances_count_for_the_layers_that_they_inherit():
    keys = SettingsKeys()
    keys.put(kv("settings/shop/prod/current", {"release": 2, "latest": 2}))
    keys.put(kv("settings/shop/prod/instances/a", report("a", base=1, shop=2)))
    keys.put(kv("settings/mail/prod/instances/b", report("b", base=1)))
    keys.put(kv("settings/mail/prod/instances/c", "no report"))
    keys.put(kv("settings/other", 1))
    reports = keys.instances()
    assert [each.instance for each in reports[Layer("base", "prod")]] == ["a", "b"]
    assert [each.instance for each in reports[SHOP]] == ["a"]
    assert inherits_of(reports[SHOP], "shop") == ("base",)
    keys.delete(b"settings/shop/prod/instances/a")
    assert SHOP not in keys.instances()


def test_an_unreadable_pointer_is_reported():
    keys = SettingsKeys()
    keys.put(kv("settings/shop/prod/current", "?"))
    assert "cannot be read" in keys.layers[SHOP].error


@pytest.mark.parametrize(("count", "is_truncated"), [(MAX_LAYERS, False), (MAX_LAYERS + 1, True)])
def test_the_scan_reports_when_it_stops_at_its_limit(count, is_truncated):
    class Store(KeysInMemory):
        async def range(self, start, end, *, limit, revision, keys_only=False):
            return await super().range(start, end, limit=limit, revision=revision, keys_only=True)

        async def scan(self, start, end, *, page_size, revision, next_size):
            yield await self.range(start, end, limit=page_size, revision=revision)

    store = Store(f"settings/app{n}/prod/releases/1".encode() for n in range(count))
    found, _ = asyncio.run(read_settings_keys(store, [ALL_SETTINGS]))
    assert (len(found.layers), found.is_truncated) == (MAX_LAYERS, is_truncated)


def history(*changes):
    versions = Versions()
    for revision, key, name, release in changes:
        value = None if name is None else json.dumps(report(name, shop=release)).encode()
        versions.add(key, Version(revision, value))
    return [versions]


def test_an_instance_keeps_its_band_across_restarts():
    changes = [(1, b"k1", "a", 1), (5, b"k1", "a", 2), (7, b"k2", "a", 2), (8, b"k1", None, 0)]
    changes += [(9, b"k2", None, 0), (12, b"k3", "a", 3)]
    (runs,) = bands(history(*changes), SHOP)
    assert [(run.start, run.release) for run in runs] == [(1, 1), (5, 2), (9, None), (12, 3)]


def test_the_timeline_samples_a_large_fleet():
    changes = [(n + 1, str(n).encode(), f"i{n}", 1) for n in range(1000)]
    assert MAX_BANDS / 2 < len(bands(history(*changes), SHOP)) <= MAX_BANDS
