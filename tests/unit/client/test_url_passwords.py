"""The password in a URL appears in no error or repr, wherever the URL is passed by mistake."""

import traceback
from itertools import product
from pathlib import PurePath

import pytest

from etcd_pinwheel import AsyncClient, Config, ConfigError, Endpoint
from etcd_pinwheel.compat import etcd3

PASSWORD = "s3cret"
URLS = [
    f"{scheme}root:{PASSWORD}{special}@127.0.0.1:1"
    for scheme, special in product(
        ["", "http://", "etcd://", "etcd:/", "ftp://", "unix://"],
        ["", ",x", "/x", "?x", "#x", "@x"],
    )
]
USES = {
    "endpoints": Config.from_url,
    "list": lambda url: Config(endpoints=[url, "127.0.0.1:2"]),
    "table": lambda url: Config(endpoints={"url": url}),
    "object": lambda url: Config(endpoints=PurePath(url)),
    "Endpoint": Endpoint,
    "variable": lambda url: Config.from_environment({"ETCD_PINWHEEL_ENDPOINTS": url}),
    "file": Config.from_toml,
    "discovery_srv": lambda url: Config(discovery_srv=url),
    "proxy": lambda url: Config(proxy=url),
    "set_endpoints": lambda url: AsyncClient("127.0.0.1:2").set_endpoints(url),
    "compat": lambda url: etcd3.client(host=url),
}


@pytest.mark.parametrize("use", USES)
def test_the_password_is_never_shown(use):
    for url in URLS:
        try:
            shown = repr(USES[use](url))
        except ConfigError as error:
            shown = repr(error) + "".join(traceback.format_exception(error))
        assert PASSWORD not in shown, url


@pytest.mark.parametrize("url", ["unix://@etcd", "unix:///run/etcd@1:2.sock", "unix://a:2379"])
def test_a_socket_path_may_contain_an_at_sign_or_a_colon(url):
    assert Endpoint(url).url == url
