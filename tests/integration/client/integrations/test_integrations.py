"""Settings for pydantic-settings and dynaconf."""

from pathlib import Path
from typing import Any

import pytest
from dynaconf import Dynaconf
from pydantic_settings import BaseSettings

from etcd_pinwheel import Client, EtcdError, InvalidArgument
from etcd_pinwheel.client.integrations.pydantic_settings import EtcdSettingsSource
from etcd_pinwheel.server_stub.local import FaultProxy, LocalMember

pytestmark = [pytest.mark.process, pytest.mark.release_independent]
WAIT_SECONDS = 30.0
LOADERS = ["etcd_pinwheel.client.integrations.dynaconf"]


def test_pydantic_settings(
    server: LocalMember, direct: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    values = {"size": 7, "name": "etcd", "password": "secret://x"}
    direct.releases("billing").publish(values)

    class Settings(BaseSettings):
        size: int
        name: str
        password: str

        @classmethod
        def settings_customise_sources(cls, settings_cls: Any, **sources: Any) -> Any:
            etcd = EtcdSettingsSource(
                settings_cls,
                "billing",
                client={"endpoints": [server.endpoint]},
                resolve=lambda name: f"the {name}",
            )
            return sources["env_settings"], etcd

    monkeypatch.setenv("NAME", "environment")
    settings = Settings()
    assert (settings.size, settings.name, settings.password) == (7, "environment", "the x")


def test_dynaconf(server: LocalMember, direct: Client, proxy: FaultProxy) -> None:
    direct.releases("billing").publish({"db": {"size": 7, "url": "x"}, "name": "all"})
    direct.releases("billing", env="production").publish({"db": {"size": 8}})

    proxy.refuse()

    def settings(endpoint: str, **more: Any) -> Any:
        timeout = WAIT_SECONDS if endpoint == server.endpoint else 0.3
        etcd = {"app": "billing", "endpoints": [endpoint], "timeout": timeout}
        return Dynaconf(
            environments=True, LOADERS_FOR_DYNACONF=LOADERS, ETCD_FOR_DYNACONF=etcd, **more
        )

    found = settings(server.endpoint, env="production")
    assert (found.db.size, found.DB.url, found.name) == (8, "x", "all")
    direct.releases("billing").publish({"name": "new"})
    found.reload()
    assert found.name == "new"
    with pytest.raises(EtcdError):
        settings(proxy.endpoint, env="production").get("name")


def test_dynaconf_with_files_and_variables(
    server: LocalMember,
    direct: Client,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """Releases override files and replace whole lists. Environment variables override both."""
    file = tmp_path / "settings.toml"
    file.write_text(
        '[default]\nallowed = ["localhost"]\npool = 1\n'
        '[default.db]\nhosts = ["a"]\nuser = "ann"\nsize = 1\n'
    )
    released = {"allowed": ["prod.example"], "pool": 50, "db": {"hosts": ["b"], "size": 7}}
    direct.releases("billing", env="prod").publish(released)
    monkeypatch.setenv("DYNACONF_POOL", "9")
    monkeypatch.setenv("DYNACONF_DB__SIZE", "8")

    def read(found: Any) -> Any:
        return found.pool, found.allowed, dict(found.db)

    def settings(endpoint: str, env: str) -> Any:
        return Dynaconf(
            environments=True,
            env=env,
            settings_files=[str(file)],
            LOADERS_FOR_DYNACONF=LOADERS,
            ETCD_FOR_DYNACONF={"app": "billing", "endpoints": [endpoint], "timeout": WAIT_SECONDS},
        )

    from_file = (9, ["localhost"], {"hosts": ["a"], "user": "ann", "size": 8})
    merged = (9, ["prod.example"], {"hosts": ["b"], "user": "ann", "size": 8})
    assert read(settings(server.endpoint, "prod")) == merged
    direct.releases("billing", env="test").publish({})
    other = settings(server.endpoint, "test")
    assert read(other) == from_file
    assert read(other.from_env("prod")) == read(other.from_env("test").from_env("prod")) == merged


def test_dynaconf_has_only_what_is_published(
    server: LocalMember, direct: Client, tmp_path: Path
) -> None:
    """A name with dots stays one name, whatever its value is."""
    file = tmp_path / "settings.json"
    file.write_text('{"hosts": {"a.example": ["old"], "c.example": ["z"]}, "roles": [{"a": [1]}]}')
    hosts = {"a.example": ["x"], "b.example": 1, "d__e": ["y"]}
    direct.releases("billing", dict).publish({"hosts": hosts, "roles": [{"a": [2]}]})
    found = Dynaconf(
        settings_files=[str(file)],
        LOADERS_FOR_DYNACONF=LOADERS,
        ETCD_FOR_DYNACONF={"app": "billing", "endpoints": [server.endpoint]},
    )
    for _ in range(2):
        assert dict(found.hosts) == {**hosts, "c.example": ["z"]}
        assert found.roles == [{"a": [2]}]
        found.reload()


def test_dynaconf_needs_an_application() -> None:
    assert Dynaconf(LOADERS_FOR_DYNACONF=LOADERS).get("name") is None, "not set up, so not asked"
    unnamed = Dynaconf(LOADERS_FOR_DYNACONF=LOADERS, ETCD_FOR_DYNACONF={"timeout": 0.3})
    with pytest.raises(InvalidArgument, match="ETCD_FOR_DYNACONF must include 'app'"):
        unnamed.get("name")
