"""Applications that start while etcd is down, or while their releases are missing."""

import asyncio
from dataclasses import dataclass

import pytest

from etcd_pinwheel import AsyncClient, CallError, SettingsError
from tests.support.faults.simulated import outage, simulated, until

pytestmark = simulated(size=1)


@dataclass(frozen=True)
class Settings:
    db: str = "development"


def reasons(logged, event):
    return [each["reason"] for each in logged if each["event"] == event]


@pytest.mark.parametrize(
    ("options", "advice"),
    [
        ({}, "pass cache_file= or defaults="),
        ({"env": "prod"}, "pass cache_file=$"),
        ({"env": "prod", "defaults": {"db": "local"}}, "pass cache_file=$"),
        ({"require_env": True, "defaults": {"db": "local"}}, "pass cache_file=$"),
        ({"defaults": {"db": 5}}, "the defaults are invalid: db: "),
    ],
)
async def test_an_outage_stops_startup(etcd_cluster, options, advice):
    async with AsyncClient() as etcd:
        with outage(etcd_cluster), pytest.raises(CallError, match=advice):
            await etcd.settings("shop", Settings, **options).open()


@pytest.mark.parametrize(("defaults", "db"), [({}, "development"), ({"db": "local"}, "local")])
async def test_defaults_without_an_environment_apply_with_a_warning(
    etcd_cluster, logged, defaults, db
):
    async with AsyncClient() as etcd:
        await etcd.releases("shop").publish({"db": "published"})
        with outage(etcd_cluster):
            settings = await etcd.settings("shop", Settings, defaults=defaults).open()
            assert (settings.source, settings.current.db) == ("defaults", db)
        await until(lambda: settings.current.db == "published", 60)
    (reason,) = reasons(logged, "settings_fallback")
    assert reason.startswith("using the defaults: ")


@pytest.mark.parametrize(
    ("app", "options", "problem"),
    [
        ("shop", {"env": "production"}, "published environments: 'prod'"),
        ("shpo", {"env": "prod"}, "published environments: none"),
        ("common", {"env": "prod"}, "published environments: 'default'"),
        ("shpo", {"env": "prod", "inherits": "shop"}, "'shpo' has no active release in 'prod'"),
        ("shop", {"env": "prod", "inherits": "comon"}, "published for comon/default, comon/prod;"),
        ("shop", {"require_env": True}, "no active release in 'default'"),
    ],
)
async def test_a_missing_release_stops_startup(etcd_cluster, app, options, problem):
    async with AsyncClient() as etcd:
        await etcd.releases("shop", env="prod").publish({"db": "production"})
        await etcd.releases("common").publish({})
        with pytest.raises(SettingsError, match=problem):
            await etcd.settings(app, Settings, defaults={"db": "local"}, **options).open()


async def test_an_inherited_release_does_not_stand_in_for_the_environment(etcd):
    await etcd.releases("common", env="prod").publish({"db": "production"})
    await etcd.releases("shop").publish({})
    with pytest.raises(SettingsError, match="'shop' has no active release in 'prod'"):
        await etcd.settings("shop", Settings, env="prod", inherits="common").open()
    await etcd.releases("shop", env="prod").publish({})
    async with etcd.settings("shop", Settings, env="prod", inherits="common") as settings:
        assert settings.current.db == "production"


@pytest.mark.parametrize("options", [{}, {"defaults": {"db": "local"}}])
async def test_without_an_environment_a_missing_release_is_logged_once(
    etcd_cluster, logged, options
):
    async with (
        AsyncClient() as etcd,
        etcd.settings("shop", Settings, check_interval=20, **options) as settings,
    ):
        await asyncio.sleep(200)
        assert (settings.source, settings.last_error) == ("defaults", "")
    (reason,) = reasons(logged, "settings_doubtful")
    assert reason.startswith("nothing is published for shop/default:")


async def test_a_cache_file_does_not_bring_back_an_aborted_canary(etcd, tmp_path):
    releases, options = etcd.releases("shop"), {"cache_file": tmp_path / "cache.json"}
    await releases.publish({"db": ["invalid"]})
    canary = await releases.start_trial({"db": "canary"})
    async with etcd.settings("shop", Settings, **options):
        pass
    await releases.end_trial(canary.number)
    with pytest.raises(SettingsError, match="release 2 of shop/default is a canary that has ended"):
        await etcd.settings("shop", Settings, **options).open()


async def test_an_emptied_store_does_not_replace_the_cache_file(etcd, tmp_path):
    options = {"cache_file": tmp_path / "cache.json"}
    await etcd.releases("shop").publish({"db": "published"})
    for source in ("etcd", "copy", "copy"):
        async with etcd.settings("shop", Settings, **options) as settings:
            assert (settings.source, settings.current.db) == (source, "published")
            assert ("have disappeared" in settings.last_error) is (source == "copy")
        await etcd.delete_prefix("settings/")
    async with etcd.settings("shop", Settings, **options) as settings:
        await etcd.releases("shop").publish({"db": "again"})
        await until(lambda: settings.current.db == "again", 1)


async def test_an_empty_cache_file_is_no_choice_of_defaults(etcd_cluster, etcd, tmp_path):
    (cache_file := tmp_path / "cache.json").write_text('{"layers": ["shop/default"]}')
    with outage(etcd_cluster), pytest.raises(CallError, match="lacks a required release"):
        await etcd.settings("shop", Settings, cache_file=cache_file).open()


async def test_a_deleted_layer_does_not_replace_the_cache_file(etcd, tmp_path):
    options = {"env": "prod", "cache_file": tmp_path / "cache.json"}
    await etcd.releases("shop").publish({"db": "shared"})
    await etcd.releases("shop", env="prod").publish({})
    for source in ("etcd", "copy", "copy"):
        async with etcd.settings("shop", Settings, **options) as settings:
            assert (settings.source, settings.current.db) == (source, "shared")
        await etcd.delete_prefix("settings/shop/default/")


async def test_a_cache_file_does_not_bring_back_a_canary_for_other_instances(etcd, tmp_path):
    releases = etcd.releases("shop")
    options = {"cache_file": tmp_path / "cache.json", "labels": {"zone": "a"}}
    await releases.publish({"db": ["invalid"]})
    canary = await releases.start_trial({"db": "canary"})
    async with etcd.settings("shop", Settings, **options):
        pass
    await releases.widen_trial(canary.number, labels={"zone": "b"})
    with pytest.raises(SettingsError, match="is a canary for other instances"):
        await etcd.settings("shop", Settings, **options).open()


async def test_a_string_that_reads_as_false_does_not_replace_a_boolean(etcd):
    await etcd.releases("shop").publish({"door": {"closed": "off"}, "mode": "off"})
    with pytest.raises(SettingsError, match=r"door\.closed: is the string 'off', which counts as"):
        await etcd.settings("shop", defaults={"door": {"closed": False}}).open()
    async with etcd.settings("shop", defaults={"mode": "on"}) as settings:
        assert settings.current.mode == "off"
    await etcd.releases("common").publish({"mode": True})
    with pytest.raises(SettingsError, match="mode: is the string 'off'"):
        await etcd.settings("shop", dict, inherits="common").open()
