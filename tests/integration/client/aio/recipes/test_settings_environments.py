"""Misspelled environments, and copies between environments."""

import json

import pytest
from dynaconf import Dynaconf
from pydantic_settings import BaseSettings

from etcd_pinwheel import CallError, Client, InvalidArgument, PermissionDenied, SettingsError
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
        arguments = {"environments": True, "env": env} if env else {}
        return dynaconf_of(server.endpoint, options, **arguments).get("db")

    publish(direct)
    local = {}
    assert (read(None, defaults=local), read("prod")) == ("test", "prod")
    with pytest.raises(SettingsError, match=MESSAGE):
        read("production")
    proxy.refuse()
    offline = {"endpoints": [proxy.endpoint], "timeout": 0.2}
    for env, options in ((None, {}), ("prod", {"defaults": local})):
        with pytest.raises(CallError):
            read(env, **options, **offline)
    assert read(None, defaults=local, **offline) is None
    assert logged[-1]["event"] == "settings_fallback"
    with pytest.raises(InvalidArgument, match="put default values into dynaconf's files"):
        read(None, defaults={"db": "local"})


def dynaconf_of(endpoint, options=(), **arguments):
    return Dynaconf(
        LOADERS_FOR_DYNACONF=["etcd_pinwheel.client.integrations.dynaconf"],
        ETCD_FOR_DYNACONF={"app": "shop", "endpoints": [endpoint], **dict(options)},
        **arguments,
    )


def test_dynaconf_reads_and_requires_the_environment_that_the_user_names(server, direct):
    publish(direct)
    assert dynaconf_of(server.endpoint, env="prod").db == "prod"
    assert dynaconf_of(server.endpoint, force_env="prod").db == "prod"
    assert dynaconf_of(server.endpoint, environments=True).from_env("prod").db == "prod"
    with pytest.raises(SettingsError, match=MESSAGE):
        dynaconf_of(server.endpoint, env="production").get("db")


def test_dynaconf_keeps_its_releases_if_a_reload_fails(direct, proxy, tmp_path):
    publish(direct)
    (file := tmp_path / "settings.toml").write_text('db = "file"')
    settings = dynaconf_of(proxy.endpoint, env="prod", settings_files=[str(file)])
    assert settings.db == "prod"
    direct.delete_prefix("settings/")
    with pytest.raises(SettingsError, match="have disappeared"):
        settings.reload()
    assert settings.db == "prod"
    proxy.refuse()
    settings.set("ETCD_FOR_DYNACONF.timeout", 0.2)
    settings.reload()
    assert (settings.db, settings.get_fresh("db")) == ("prod", "prod")


def test_the_integrations_start_from_a_cache_file(server, direct, proxy, tmp_path):
    def read(client):
        source = EtcdSettingsSource(
            BaseSettings, "shop", env="prod", client=client, cache_file=tmp_path / "source"
        )
        options = client | {"cache_file": str(tmp_path / "dynaconf")}
        return source()["db"], dynaconf_of(server.endpoint, options, env="prod").db

    publish(direct)
    proxy.refuse()
    offline = {"endpoints": [proxy.endpoint], "timeout": 0.2}
    with pytest.raises(CallError, match="does not exist yet"):
        read(offline)
    online = {"endpoints": [server.endpoint]}
    assert read(online) == ("prod", "prod")
    assert dynaconf_of(server.endpoint, {"cache_file": str(tmp_path / "dynaconf")}).db == "test"
    direct.delete_prefix("settings/shop/prod/")
    assert read(online) == read(offline) == ("prod", "prod")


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
