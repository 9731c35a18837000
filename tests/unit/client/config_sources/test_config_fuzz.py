"""Any URL, variable or TOML file gives a Config or a ConfigError."""

from contextlib import suppress
from random import Random
from urllib.parse import quote

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from etcd_pinwheel import Config, ConfigError
from etcd_pinwheel.client.balancing import BUILT_IN, policy_of
from etcd_pinwheel.client.config_sources.proxy import parse_proxy
from etcd_pinwheel.client.config_sources.schema import NAMES
from etcd_pinwheel.client.config_sources.srv import endpoints_of, records_of
from etcd_pinwheel.client.endpoints import is_local, normalize, parse_endpoints
from etcd_pinwheel.client.transport.http2.setup import connection_setup
from tests.support.malformed import DEPTHS, EXTREME_JSON, as_bytes, mutated

ENDPOINTS = ("a:2379,b", "https://[::1]:2379", "http://10.0.0.1:1/", "unix:///run/etcd.sock")
URLS = (
    "etcd://user:pass%40word@a:2379,[::1]:2379/?timeout=3&balancer=round_robin",
    "etcds://a?server_name=b&keepalive_time=off&balancer_options.probe_interval=2",
    'etcd://a?balancer_options={"a":[1]}&cluster_id=cdf818194e3a8c32&proxy=http://b:3128',
)
VALUES = ("1", "2.5", "true", "off", "a=1,b=x", '{"a": [1]}', "safe", "http://a:1", "example.org")
FILE = """\
name = "shop"
[etcd_pinwheel]
endpoints = ["a:2379", {url = "https://b", zone = "z", labels = {rack = "1"}}]
timeout = 2.5
metadata = {a = "b"}
[etcd_pinwheel.balancers.health_aware]
"""
TOML_VALUES = (
    *("1", "-1", "0", "1.5", "nan", "inf", "1e999", "9" * 400, "0x" + "f" * 5000, "true", '""'),
    *('"a"', '"\\u0000"', "1979-05-27", "07:32:00", "[]", "[1]", "[[]]", "[{}]", "{}", "{a = 1}"),
    *("{a = {}}", "{a = []}", '[{url = "a", ca = 1}]', '[{url = "a", labels = 1}]'),
)


def use(read, *arguments):
    """Read a Config, and prepare its balancer and plaintext connections as a client does."""
    with suppress(ConfigError):
        config = read(*arguments)
        repr(config)
        if config.balancer in BUILT_IN:  # any other name would be imported
            policy_of(config.balancer).build(Random(0), config.balancer_options)
        for endpoint in config.endpoints:
            is_local(endpoint.url)
            if not endpoint.secure:
                setup = connection_setup(config, endpoint)
                if not setup.is_unix:
                    assert isinstance(setup.host_and_port[1], int)


@pytest.fixture(scope="module")
def file(tmp_path_factory):
    path = tmp_path_factory.mktemp("config") / "etcd.toml"

    def write(text):
        path.write_bytes(as_bytes(text))
        return path

    return write


@given(mutated(*ENDPOINTS, tokens=("://", "unix:", "::", "[v1.a]", "%25eth0")))
def test_endpoints_are_rejected_or_survive_a_round_trip(text):
    try:
        urls = [endpoint.url for endpoint in parse_endpoints(text)]
    except ConfigError:
        return
    assert [normalize(url) for url in urls] == urls
    use(Config.from_url, text)


@given(mutated(*URLS, tokens=[f"&{name}=" for name in NAMES]))
def test_any_connection_url(url):
    use(Config.from_url, url)


@given(st.text(min_size=1), st.text(min_size=1), st.text(min_size=1), st.floats(0.001, 1e9))
def test_url_settings_survive_percent_encoding(username, password, zone, timeout):
    user, secret, place = (quote(text, safe="") for text in (username, password, zone))
    config = Config.from_url(f"etcd://{user}:{secret}@a?zone={place}&timeout={timeout!r}")
    read = config.username, config.password, config.zone, config.timeout
    assert read == (username, password, zone, timeout)


@given(
    st.dictionaries(st.sampled_from(NAMES), st.sampled_from(VALUES) | mutated(*VALUES), max_size=2)
)
def test_any_variables(texts):
    environ = {f"ETCD_PINWHEEL_{name.upper()}": text for name, text in texts.items()}
    use(Config.from_environment, environ)


@pytest.mark.parametrize("extreme", EXTREME_JSON)
def test_extreme_json_in_a_variable(extreme):
    value = EXTREME_JSON[extreme].decode(errors="surrogateescape")
    for option in ("probe_interval", "hedge_ratio", "monotonic_reads"):
        use(Config.from_environment, {"ETCD_PINWHEEL_BALANCER_OPTIONS": f'{{"{option}": {value}}}'})


@given(text=mutated(FILE, tokens=TOML_VALUES))
def test_any_file(file, text):
    use(Config.from_toml, file(text))


@given(
    table=st.sampled_from(("", "[etcd_pinwheel]", "[etcd_pinwheel.balancer_options]")),
    name=st.sampled_from((*NAMES, "balancers", "host", "port", "protocol")),
    value=st.sampled_from(TOML_VALUES),
)
@example(table="", name="zone", value="0x" + "f" * 5000)
@example(table="", name="timeout", value="9" * 400)
def test_any_type_of_value_in_a_file(file, table, name, value):
    use(Config.from_toml, file(f"{name} = {value}\n{table}"))


@pytest.mark.parametrize("depth", DEPTHS)
@pytest.mark.parametrize("form", ["arrays", "inline tables", "dotted key", "table name"])
def test_a_deeply_nested_file_is_rejected(file, form, depth):
    text = {
        "arrays": "timeout = " + "[" * depth + "]" * depth,
        "inline tables": "timeout = " + "{a = " * depth + "1" + "}" * depth,
        "dotted key": "timeout" + ".a" * depth + " = 1",
        "table name": "[timeout" + ".a" * depth + "]",
    }[form]
    with pytest.raises(ConfigError, match="nesting exceeds"):
        Config.from_toml(file(text))


@given(mutated("http://user:pass%40word@proxy:3128/", "[::1]:3128"))
def test_any_proxy_url(url):
    with suppress(ConfigError):
        proxy = parse_proxy(url)
        assert proxy.host
        assert 0 <= proxy.port < 65536


@given(
    st.lists(
        st.tuples(mutated("etcd-0.example.org.", "::1"), st.integers() | st.floats()), max_size=2
    )
)
@example([("a", float("inf"))])
def test_any_srv_records(given_records):
    try:
        records = records_of(given_records)
    except ValueError:
        return
    for endpoint in endpoints_of(records, "https"):
        assert normalize(endpoint.url) == endpoint.url
