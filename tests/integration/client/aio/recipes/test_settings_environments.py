"""Misspelled environments, and copies between environments."""

import json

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


def test_only_published_environments_of_the_namespace_are_named(etcd):
    team = etcd.namespace("team/")
    publish(team)
    team.put("settings/shop/typo/instances/1", "{}")
    team.put("settings/shop/prod", "unrelated")
    etcd.releases("shop", env="production").publish({})
    with pytest.raises(SettingsError, match=f"^{MESSAGE}; check the names, or publish"):
        load(team)


def test_an_existing_environment_needs_no_listing(direct, monkeypatch):
    publish(direct)
    direct.releases("shop", env="empty").publish({})
    monkeypatch.delattr(ReleaseReader, "missing_env")
    assert load(direct, "prod") == "prod"
    assert load(direct, "empty") == "test"


def test_a_cache_file_without_the_environment_does_not_hide_the_mistake(direct, proxy, tmp_path):
    publish(direct)
    good, bad = tmp_path / "good", tmp_path / "bad"
    load(direct, "prod", cache_file=good)
    layers = ["shop/default", "shop/production"]
    bad.write_text(json.dumps({"layers": layers, layers[0]: {"release": 1, "values": {"db": "a"}}}))
    with pytest.raises(SettingsError, match=MESSAGE):
        load(direct, cache_file=bad)
    proxy.refuse()
    with Client(proxy.endpoint, timeout=0.2) as offline:
        assert load(offline, "prod", cache_file=good) == "prod"
        with pytest.raises(CallError, match="lacks a required release"):
            load(offline, cache_file=bad, defaults={"db": "local"})


def test_a_user_who_cannot_list_environments_learns_what_is_missing():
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
            with pytest.raises(SettingsError, match="no permission to list 'settings/shop/'"):
                load(app)
            with pytest.raises(PermissionDenied, match="check the names in 'settings/shop/prd/'"):
                load(app, "prd")


def test_pydantic_settings(server, direct):
    publish(direct)
    client = {"endpoints": [server.endpoint]}
    with pytest.raises(SettingsError, match=MESSAGE):
        EtcdSettingsSource(BaseSettings, "shop", env="production", client=client)


def test_dynaconf(server, direct, proxy, logged):
    def read(env, **options):
        return Dynaconf(
            LOADERS_FOR_DYNACONF=["etcd_pinwheel.client.integrations.dynaconf"],
            ETCD_FOR_DYNACONF={"app": "shop", "endpoints": [server.endpoint], **options},
            **({"environments": True, "env": env} if env else {}),
        ).db

    publish(direct)
    local = {"db": "local"}
    assert (read(None, defaults=local), read("prod")) == ("test", "prod")
    with pytest.raises(SettingsError, match=MESSAGE):
        read("production")
    proxy.refuse()
    offline = {"endpoints": [proxy.endpoint], "timeout": 0.2}
    for env, options in ((None, {}), ("prod", {"defaults": local})):
        with pytest.raises(CallError):
            read(env, **options, **offline)
    assert read(None, defaults=local, **offline) == "local"
    assert logged[-1]["event"] == "settings_fallback"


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
