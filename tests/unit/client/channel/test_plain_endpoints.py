"""Endpoints without a scheme: TLS settings are never without effect."""

import copy
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest

from etcd_pinwheel import AsyncClient, Client, Config, ConfigError, Endpoint, Tls
from etcd_pinwheel.client.config import resolve_config
from etcd_pinwheel.client.endpoints import find_url

BARE, PLAIN, SECURE = "10.0.0.1:2379", "http://10.0.0.1:2379", "https://10.0.0.1:2379"
NAME = {"server_name": "etcd.example"}
CLIENT_CLASSES = pytest.mark.parametrize("api", [Client, AsyncClient])


def urls(config: Config) -> list[str]:
    return [endpoint.url for endpoint in config.endpoints]


def test_an_endpoint_without_a_scheme_uses_tls_with_tls_settings(tmp_path: Path) -> None:
    """Wherever the two come from."""
    file = tmp_path / "etcd.toml"
    file.write_text(f'endpoints = ["{BARE}"]\nserver_name = "etcd.example"')
    settings: Mapping[str, Any] = {"endpoints": BARE, **NAME}
    variables = {"ETCD_PINWHEEL_ENDPOINTS": BARE, "ETCD_PINWHEEL_SERVER_NAME": "etcd.example"}
    for config in [
        resolve_config(arguments=settings),
        resolve_config(settings),
        resolve_config(environ=variables),
        resolve_config(file=file),
        resolve_config(arguments={"endpoints": BARE}, environ={"ETCD_PINWHEEL_CA": "ca.pem"}),
        resolve_config(Config(endpoints=(Endpoint(BARE),)), arguments=NAME),
        resolve_config(Config(endpoints=(copy.copy(Endpoint(BARE)),)), arguments=NAME),
        resolve_config({"endpoints": [{"url": BARE, **NAME}]}),
        resolve_config({"endpoints": [Endpoint(BARE, Tls(**NAME))]}),
    ]:
        assert urls(config) == [SECURE]
        assert config.tls_of(config.endpoints[0])
    assert urls(Config(**NAME)) == ["https://127.0.0.1:2379"]


def test_an_endpoint_without_a_scheme_is_plaintext_by_default() -> None:
    for config in [
        resolve_config({"endpoints": BARE}),
        resolve_config({"endpoints": BARE, "ca": ""}),
    ]:
        assert urls(config) == [PLAIN]


def test_a_unix_socket_may_stay_plaintext() -> None:
    config = resolve_config({"endpoints": "unix:///run/etcd.sock", **NAME})
    assert config.tls_of(config.endpoints[0]) is None


@CLIENT_CLASSES
def test_tls_settings_apply_to_endpoints_added_later(api: Any) -> None:
    client = api(SECURE, **NAME)
    client.set_endpoints(["10.0.0.2", "https://10.0.0.3"])
    assert "https://10.0.0.2:2379, https://10.0.0.3:2379" in repr(client)
    with pytest.raises(ConfigError, match=r"endpoints\[0\]: http://10\.0\.0\.1:2379 is plaintext"):
        client.set_endpoints(PLAIN)
    assert "10.0.0.2" in repr(client)


def test_a_call_may_name_an_endpoint_as_it_was_written() -> None:
    assert find_url(BARE, [PLAIN]) == PLAIN
    assert find_url(BARE, [SECURE]) == SECURE
    assert find_url(BARE, [PLAIN, SECURE]) == PLAIN
    assert find_url(PLAIN, [SECURE]) == PLAIN  # which is not among them
    assert find_url("unix:etcd.sock", []) == "unix://etcd.sock"
