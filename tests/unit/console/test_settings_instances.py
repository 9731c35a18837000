"""Who runs which release, and who tries one."""

from __future__ import annotations

import json

import pytest

from etcd_pinwheel.client.recipes.configuration.release import Canary, Layer, Pointer, SettingsUser
from etcd_pinwheel.client.results import KeyValue
from etcd_pinwheel.console.screens.settings.instances import (
    canary_size,
    groups,
    inherits_of,
    percent_for,
    problems,
    title,
)
from etcd_pinwheel.console.screens.settings.lanes import MAX_BANDS, bands
from etcd_pinwheel.console.sentences import say
from etcd_pinwheel.console.sources.applications import Active, SettingsKeys
from etcd_pinwheel.console.sources.versions import Version, Versions

SHOP = Layer("shop", "prod")


def user(name, release=None, *, source="etcd", trouble="", **others):
    releases = {f"{app}/prod": number for app, number in others.items()}
    own = {} if release is None else {"shop/prod": release}
    return SettingsUser(name, releases | own, source, trouble)


def test_the_band_begins_with_those_who_try_something():
    users = [user("a", 3), user("b", 2), user("c", 5), user("d", 3), user("e")]
    pointer = Pointer(3, 5, (Canary(5, {}, 20),))
    found = [(each.release, each.names) for each in groups(users, SHOP, pointer)]
    assert found == [(5, ["c"]), (3, ["a", "d"]), (2, ["b"]), (None, ["e"])]


def test_of_many_instances_only_the_number_is_told():
    (group,) = groups([user(f"{n}", 1) for n in range(1000)], SHOP, Pointer(1, 1))
    assert (group.count, list(group.names)) == (1000, [])


@pytest.mark.parametrize("count", [1, 12, 300])
def test_as_many_instances_try_a_release_as_were_asked_for(count):
    users = [user(f"shop-{n}") for n in range(count)]
    for wanted in {1, count // 3 + 1, count}:
        percent = percent_for(7, users, wanted)
        assert canary_size(Canary(7, {}, percent), users, SHOP) == wanted


def test_instances_with_the_same_name_try_a_release_together():
    users = [user("host"), user("host"), user("host")]
    assert canary_size(Canary(7, {}, percent_for(7, users, 1)), users, SHOP) == 3


@pytest.mark.parametrize(
    ("users", "pointer", "second"),
    [
        ([], Pointer(2, 2), say("settings.all-run", 0)),
        ([user("a", 2), user("b", 2)], Pointer(2, 2), say("settings.all-run", 2)),
        ([user("a", 2), user("b", 1)], Pointer(2, 2), say("settings.to-take", 1, 2)),
        ([user("a", 2), user("b", 1, trouble="bad")], Pointer(2, 2), []),
        ([user("a", 3)], Pointer(2, 3, (Canary(3, {}, 100),)), say("settings.tried", 3, 1, 1)),
    ],
)
def test_the_title_says_what_is_notable(users, pointer, second):
    assert title(SHOP, "", Active(pointer), users) == [say("settings.uses", "shop", "", 2), second]


def test_without_a_release_the_title_says_what_instances_use():
    first, second = title(SHOP, "prod", Active(), [user("a", base=3), user("b")])
    assert first == say("settings.no-release", "shop", "prod")
    assert second == say("settings.without", 2, 1)


def test_instances_with_the_same_trouble_are_named_together():
    users = [user(f"{n}", 1, trouble="size: too many") for n in range(5)]
    users += [user("x", 1, source="copy", trouble="etcd is away"), user("y", source="defaults")]
    assert problems(users) == [
        say("settings.kept", ["0", "1", "2"], 5, "size: too many"),
        say("settings.copy", ["x"], 1, "etcd is away"),
        say("settings.defaults", ["y"], 1, ""),
    ]


def kv(key, value, revision=1):
    return KeyValue(key.encode(), json.dumps(value).encode(), 1, revision, 1, 0)


def report(name, **releases):
    named = {f"{app}/prod": number for app, number in releases.items()}
    return {"instance": name, "releases": named, "source": "etcd", "trouble": ""}


def test_those_who_inherit_settings_use_them_too():
    keys = SettingsKeys()
    keys.put(kv("settings/shop/prod/current", {"release": 2, "latest": 2}))
    keys.put(kv("settings/shop/prod/instances/a", report("a", base=1, shop=2)))
    keys.put(kv("settings/mail/prod/instances/b", report("b", base=1)))
    keys.put(kv("settings/mail/prod/instances/c", "no report"))
    keys.put(kv("settings/other", 1))
    users = keys.instances()
    assert [each.instance for each in users[Layer("base", "prod")]] == ["a", "b"]
    assert [each.instance for each in users[SHOP]] == ["a"]
    assert inherits_of(users[SHOP], "shop") == ("base",)
    keys.delete(b"settings/shop/prod/instances/a")
    assert SHOP not in keys.instances()


def test_a_pointer_that_cannot_be_read_is_named():
    keys = SettingsKeys()
    keys.put(kv("settings/shop/prod/current", "?"))
    assert "cannot be read" in keys.layers[SHOP].trouble


def history(*changes):
    versions = Versions()
    for revision, key, name, release in changes:
        value = None if name is None else json.dumps(report(name, shop=release)).encode()
        versions.add(key, Version(revision, value))
    return [versions]


def test_an_instance_has_one_band_though_it_restarts():
    changes = [(1, b"k1", "a", 1), (5, b"k1", "a", 2), (7, b"k2", "a", 2), (8, b"k1", None, 0)]
    changes += [(9, b"k2", None, 0), (12, b"k3", "a", 3)]
    (runs,) = bands(history(*changes), SHOP)
    assert [(run.start, run.release) for run in runs] == [(1, 1), (5, 2), (9, None), (12, 3)]


def test_of_many_instances_some_have_bands():
    changes = [(n + 1, str(n).encode(), f"i{n}", 1) for n in range(1000)]
    assert MAX_BANDS / 2 < len(bands(history(*changes), SHOP)) <= MAX_BANDS
