"""Misspelled environments, and copies between environments."""

import pytest
from dynaconf import Dynaconf
from pydantic_settings import BaseSettings

from etcd_pinwheel import CallError, Client, PermissionDenied, SettingsError
from etcd_pinwheel.client.integrations.pydantic_settings import EtcdSettingsSource
from etcd_pinwheel.client.recipes.configuration.selection import Selection
from etcd_pinwheel.client.sync.recipes.release_reader import ReleaseReader
from etcd_pinwheel.testing import LocalMember

pytestmark = pytest.mark.process
MESSAGE = "'shop' has no active release in 'production'; published environments: 'default', 'prod'"


def publish(client):
    client.releases("shop").publish({"db": "test"})
    client.releases("shop", env="prod").publish({"db": "prod"})


def load(client, env="production", app="shop", **options):
    with client.settings(app, env=env, report=False, **options) as settings:
        return settings.current.db


def warnings(logged, field="reason"):
    return [each[field] for each in logged if each["event"] == "settings_env_unknown"]


def test_only_published_environments_of_the_namespace_are_named(etcd, logged):
    team = etcd.namespace("team/")
    publish(team)
    team.put("settings/shop/typo/instances/1", "{}")
    team.put("settings/shop/prod", "unrelated")
    etcd.releases("shop", env="production").publish({})
    assert load(team) == "test"
    assert warnings(logged) == [MESSAGE]
    assert warnings(logged, "environments") == [["default", "prod"]]
    with pytest.raises(SettingsError, match=f"^{MESSAGE}$"):
        load(team, require_env=True)


def test_an_existing_environment_needs_no_listing(direct, monkeypatch):
    publish(direct)
    direct.releases("shop", env="empty").publish({})
    monkeypatch.delattr(ReleaseReader, "missing_env")
    assert load(direct, "prod") == "prod"
    assert load(direct, "empty", require_env=True) == "test"
    assert load(direct, "prod", app="cart", inherits="shop", require_env=True) == "prod"


def test_an_application_with_only_default_settings_is_not_warned(etcd, logged):
    etcd.releases("shop").publish({"db": "test"})
    assert (load(etcd), warnings(logged)) == ("test", [])


def test_fallbacks_do_not_hide_the_mistake(direct, proxy, tmp_path, logged):
    publish(direct)
    good, bad = tmp_path / "good", tmp_path / "bad"
    load(direct, "prod", cache_file=good)
    load(direct, cache_file=bad)
    with pytest.raises(SettingsError, match=MESSAGE):
        load(direct, cache_file=bad, require_env=True)
    proxy.refuse()
    with Client(proxy.endpoint, timeout=0.2) as offline:
        assert load(offline, "prod", cache_file=good, require_env=True) == "prod"
        assert load(offline, cache_file=bad) == "test"
        assert "starting from the cache file" in warnings(logged)[-1]
        with pytest.raises(CallError, match="has no release of 'production'"):
            load(offline, cache_file=bad, defaults={"db": "local"}, require_env=True)


def test_a_user_who_cannot_list_environments_still_starts(logged):
    with LocalMember() as member, Client(member.endpoint, timeout=30) as root:
        publish(root)
        for name in ("root", "app"):
            root.auth.add_user(name, "password")
            root.auth.add_role(name)
            root.auth.grant_role(name, name)
        for env in ("default", "production"):
            root.auth.grant_permission("app", f"settings/shop/{env}/", prefix=True)
        root.auth.enable()
        with Client(member.endpoint, username="app", password="password", timeout=30) as app:
            assert load(app) == "test"
            assert "no permission to list 'settings/shop/'" in warnings(logged)[0]
            with pytest.raises(PermissionDenied, match="check the names in 'settings/shop/prd/'"):
                load(app, "prd")


def test_pydantic_settings(server, direct, logged):
    publish(direct)
    options = {"env": "production", "client": {"endpoints": [server.endpoint]}}
    EtcdSettingsSource(BaseSettings, "shop", **options)
    assert warnings(logged) == [MESSAGE]
    with pytest.raises(SettingsError, match=MESSAGE):
        EtcdSettingsSource(BaseSettings, "shop", require_env=True, **options)


def test_dynaconf(server, direct, proxy, logged):
    def read(env, **options):
        return Dynaconf(
            LOADERS_FOR_DYNACONF=["etcd_pinwheel.client.integrations.dynaconf"],
            ETCD_FOR_DYNACONF={"app": "shop", "endpoints": [server.endpoint], **options},
            **({"environments": True, "env": env} if env else {}),
        ).db

    publish(direct)
    assert (read(None), read("prod", require_env=True), warnings(logged)) == ("test", "prod", [])
    assert (read("production"), warnings(logged)) == ("test", [MESSAGE])
    with pytest.raises(SettingsError, match=MESSAGE):
        read("production", require_env=True)
    proxy.refuse()
    with pytest.raises(CallError):
        read("prod", require_env=True, endpoints=[proxy.endpoint], timeout=0.2)


def test_a_partial_copy_keeps_a_concurrent_change(direct, monkeypatch):
    direct.releases("shop", env="staging").publish({"size": 2})
    prod, apply = direct.releases("shop", env="prod"), Selection.apply
    prod.publish({"password": "old"})

    def rotate_meanwhile(selection, source, target):
        if target["password"] == "old":
            prod.publish({"password": "new"})
        return apply(selection, source, target)

    monkeypatch.setattr(Selection, "apply", rotate_meanwhile)
    assert prod.copy_from("staging", only="size").values == {"size": 2, "password": "new"}
