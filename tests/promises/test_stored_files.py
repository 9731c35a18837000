"""Cache files and client configuration that a release wrote are still readable."""

import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcd_pinwheel import Client, Config, balancers
from tests.support.promises.stored_clusters import (
    ARCHIVES,
    WEB_INSTANCES,
    Archive,
    instances_of,
)


@pytest.fixture(scope="module")
def files(stored: Archive, tmp_path_factory: pytest.TempPathFactory) -> Path:
    return stored.extract(tmp_path_factory.mktemp("stored")) / "files"


@pytest.fixture
def offline() -> Iterator[Client]:
    """A client whose endpoint refuses connections."""
    with socket.socket() as not_listening:
        not_listening.bind(("127.0.0.1", 0))
        with Client(f"127.0.0.1:{not_listening.getsockname()[1]}", timeout=0.1) as etcd:
            yield etcd


def test_settings_load_from_the_cache_file(files: Path, offline: Client) -> None:
    with offline.settings(
        "billing",
        env="prod",
        inherits=["common"],
        cache_file=files / "billing.json",
        resolve=str.upper,
        report=False,
    ) as settings:
        current = settings.current
        assert settings.source == "copy"
        assert (current.db.pool_size, current.db.password) == (30, "VAULT/DB")
        assert (list(current.hosts), current.region) == (["a", "b"], "eu")


def test_a_service_loads_from_the_cache_file(files: Path, offline: Client) -> None:
    with offline.services("web", cache_file=files / "web.json") as web:
        assert web.source == "copy"
        assert instances_of(web) == WEB_INSTANCES
        assert web.pick().stale


def test_the_toml_configuration_loads(files: Path) -> None:
    config = Config.from_toml(files / "client.toml")
    assert [(each.url, each.tls and each.tls.server_name) for each in config.endpoints] == [
        ("http://a.invalid:2379", None),
        ("https://b.invalid:2379", "etcd-b"),
    ]
    assert (config.timeout, config.retry, config.keepalive_time) == (25.0, "exactly_once", None)
    assert (config.transport, config.max_concurrent_retries) == ("http2", 64)
    with pytest.warns(FutureWarning, match="eject_after"):
        balancers.HealthAwareOptions.of(config.balancer_options)


def test_a_configuration_with_trial_within_loads(tmp_path: Path) -> None:
    path = ARCHIVES["2bf4425"].extract(tmp_path) / "files" / "client.toml"
    assert "trial_within = 1.5" in path.read_text("utf-8")
    with pytest.warns(FutureWarning, match="eject_after, .*trial_within"):
        Client.from_toml(path, endpoints=["127.0.0.1:1"]).close()


@pytest.mark.parametrize("release", ["2bf4425", "75b7593"])
def test_the_yaml_and_json_configurations_load(release: str, tmp_path: Path) -> None:
    files = ARCHIVES[release].extract(tmp_path) / "files"
    with pytest.warns(FutureWarning, match="silence"), Client(config=files / "client.yaml") as etcd:
        config = etcd.config
    assert [(each.url, each.zone) for each in config.endpoints] == [
        ("http://a.invalid:2379", None),
        ("https://b.invalid:2379", "west"),
    ]
    assert (config.balancer, config.timeout) == ("health_aware", 90.0)

    with Client(config=files / "client.json") as etcd:
        config = etcd.config
    assert [each.url for each in config.endpoints] == ["http://a.invalid:2379"]
    assert (config.balancer, config.timeout) == ("round_robin", 2.5)
