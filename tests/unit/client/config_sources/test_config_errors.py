"""Errors about settings lead to the mistake, give only right hints, and show no secret."""

import os
import pickle
import re
import traceback
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel import Client, Config, ConfigError
from etcd_pinwheel.base.text.limits import MAX_FILE_BYTES
from etcd_pinwheel.benchmarks.failover.scenario_file import read_scenario
from tests.support.plugins.skips import not_applicable

SECRET = "hunter2zq"


@pytest.fixture(autouse=True)
def in_a_folder(no_variables, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def rejection(*arguments, **settings):
    with pytest.raises(ConfigError) as caught:
        Client(*arguments, **settings)
    return caught.value


def rejection_of(name, text):
    Path(name).write_text(text)
    return rejection(config=name)


def everything_in(error):
    return "".join([*traceback.format_exception(error), repr(error), repr(vars(error))])


@pytest.mark.parametrize(
    ("suffix", "text", "line"),
    [
        ("yaml", "etcd_pinwheel: {username: app,\n  password:%s}", 2),
        ("yaml", "etcd_pinwheel: {username: app, password: ab,%s}", 1),
        ("yaml", 'zone: a\nmetadata: {"authorization: Bearer %s"}', 2),
        ("yaml", "username: app\npassword: !!int %s", 2),
        ("yaml", "username: app\npassword: !!float %s", 2),
        ("yaml", "username: app\npassword: !!bool %s", 2),
        ("yaml", "username: app\npassword: !!timestamp %s", 2),
        ("yaml", "timeout: 3\n  password:%s", 1),
        ("yaml", "timeout:\n  password:%s", 1),
        ("yaml", "ca: ~/ca.pem\n  password:a %s", 1),
        ("yaml", "balancer_options: {token:%s}", 1),
        ("yaml", "username: app\nzone:\n  password: %s", 2),
        ("yaml", "endpoints: [{url: a, key_password:%s}]", 1),
        ("yaml", "endpoints: [{url: a, key_password: ab,%s}]", 1),
        ("yaml", "host: app:%s@127.0.0.1", 1),
        ("json", '["etcd://app:%s@127.0.0.1:1"]', 1),
        ("json", '{"grpc_options": {"grpc.http_proxy": ["http://app:%s@127.0.0.1:1"]}}', 1),
        ("json", '{"zone": "a",\n"balancer": "etcd://app:%s@127.0.0.1:1"}', 2),
        ("toml", 'zone = "a"\n"password=%s" = 1', 2),
    ],
)
def test_an_error_gives_the_line_instead_of_the_secret(suffix, text, line):
    error = rejection_of(f"etcd.{suffix}", text % SECRET)
    assert SECRET not in everything_in(error)
    assert re.search(rf"line {line}[,)]", str(error))


FILE = f"etcd_pinwheel:\n  timeout: 3\n  password: {SECRET}\n  retry: safe\n  username: app\n"


@given(st.integers(0, len(FILE)), st.integers(0, 3), st.text(" \n:,{}[]\"'#-", max_size=3))
def test_no_typo_in_the_punctuation_reveals_the_password(tmp_path_factory, at, removed, inserted):
    path = tmp_path_factory.getbasetemp() / "typo.yaml"
    path.write_text(FILE[:at] + inserted + FILE[at + removed :])
    try:
        Config.from_toml(path, endpoints="a")
    except ConfigError as error:
        assert SECRET not in everything_in(error)  # noqa: PT017, most typos are errors


@pytest.mark.parametrize(
    "settings",
    [
        {"config": {f"password:{SECRET}": None}},
        {"config": {"password": "ab", SECRET: None}},
        {"endpoints": f"etcd://a?{SECRET}"},
        {"endpoints": f"etcds://a?ca=ca.pem;token={SECRET}"},
        {"endpoints": f"etcd://a?token:{SECRET}%ff=%ff"},
        {"endpoints": f"etcd://a?timeout=3;token={SECRET}"},
        {"endpoints": f"etcd://a?retry=safe;token={SECRET}"},
    ],
)
def test_other_sources_show_no_secret_either(settings):
    assert SECRET not in str(rejection(**settings))


@pytest.mark.parametrize(
    ("variable", "text"),
    [
        (f"PASSWORD:{SECRET}", "="),
        ("CA", f"ca.pem ETCD_PINWHEEL_PASSWORD={SECRET}"),
        ("BALANCER_OPTIONS", f"password:{SECRET},hedge_ratio=1"),
    ],
)
def test_a_mistyped_variable_shows_no_secret(monkeypatch, variable, text):
    monkeypatch.setenv(f"ETCD_PINWHEEL_{variable}", text)
    assert SECRET not in everything_in(rejection()).lower()


@pytest.mark.parametrize(
    ("suffix", "text", "line"),
    [
        ("toml", "# colour\ncolour = 1\n[etcd_pinwheel]\nzone = 'colour'\ncolour = 2", 5),
        ("toml", "[tool.etcd-pinwheel]\ncolour.x = 2\n[tool.other]\ncolour = 1", 2),
        ("yaml", "app:\r\n  colour: 1\r\netcd_pinwheel:\r\n  'colour': 2\r\n", 4),
        ("json", '{"balancer_options": {"colour": 1},\n"colour": 2}', 2),
    ],
)
def test_the_line_is_that_of_the_clients_own_key(suffix, text, line):
    error = rejection_of(f"etcd.{suffix}", text)
    assert str(error).startswith(f"etcd.{suffix}: no such setting (line {line}); valid settings: ")
    assert error.field == "colour"


@pytest.mark.parametrize(
    ("text", "endpoints"),
    [
        ("host: 127.0.0.1:1", "127.0.0.1:1"),
        ("host: a\nport: 1", "a:1"),
        ("host: '::1'", "[::1]:2379"),
        ("protocol: https\nhosts: [a:1, b]", "https://a:1,https://b:2379"),
        ("hosts: a:1, b:2", "a:1,b:2"),
        ("host: ['http://a:1', 'http://b:2']", "http://a:1,http://b:2"),
    ],
)
def test_the_suggested_address_is_valid(text, endpoints):
    assert str(rejection_of("etcd.yaml", text)).endswith(f"endpoints={endpoints!r}")
    assert Config(endpoints=endpoints).endpoints


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("host: {a: 1}", "did you mean endpoints?"),
        ("host: a\nport: http", "did you mean endpoints?"),
        ("protocol: grpc", "did you mean endpoints?"),
        ("endpoints: [a]\nport: 1", "did you mean endpoints?"),
        ("protocol: https\nsrv: example.com", "did you mean endpoints?"),
        ("port: 1\nhostname: a", "did you mean endpoints?"),
        ("tls_ca_file: ca.pem", "did you mean ca?"),
        ("retry_backoff_min: 1", "did you mean retry_backoff_first?"),
        ("clusterid: 1234567890", "did you mean cluster_id?"),
        ("trusted-ca-file: ca.pem", "did you mean ca?"),
        ("dial-keep-alive-time: 10s", "did you mean keepalive_time?"),
        ("auto-sync-interval: 0", "did you mean sync_interval?"),
        ("dial-timeout: 2000000000", "connect_timeout? It is in seconds, not nanoseconds."),
        ("cluster: production", "slow_call_threshold, balancers, etcd_pinwheel"),
        ("discovery: https://a", "slow_call_threshold, balancers, etcd_pinwheel"),
        ("{username:app}", "write a colon and a space after username"),
    ],
)
def test_a_hint_is_right_or_absent(text, hint):
    assert str(rejection_of("etcd.yaml", text)).endswith(hint)


def test_the_suggested_separator_is_that_of_the_source():
    assert str(rejection("etcd://a?timeout:3")).endswith("write = after timeout")
    assert "colon" not in str(rejection_of("etcd.toml", '"timeout=3" = 1'))


@pytest.mark.parametrize(
    ("variable", "text", "field"),
    [
        ("RETRY", "always", "retry"),
        ("TIMEOUT", "-1", "timeout"),
        ("BALANCER", "best", "balancer"),
        ("BALANCER_OPTIONS", "colour=1", "balancer_options"),
        ("CA", "missing.pem", "ca"),
        ("CONFIG", "missing.toml", "missing.toml"),
        ("CONFIG", "etcd://a", "config"),
        ("ENDPOINTS", "a,ftp://b", "endpoints[1]"),
        ("ENDPOINTS", "etcd://a?retry=always", "retry"),
        ("ENDPOINTS", "etcd://a?timeout=soon", "timeout"),
    ],
)
def test_a_bad_value_from_a_variable_names_the_variable(monkeypatch, variable, text, field):
    monkeypatch.setenv(f"ETCD_PINWHEEL_{variable}", text)
    error = pickle.loads(pickle.dumps(rejection()))
    assert str(error).endswith(f" (from ETCD_PINWHEEL_{variable})")
    assert (error.field, str(error)) == (field, f"{field}: {error.problem}")


def test_an_overridden_variable_is_not_blamed(monkeypatch):
    monkeypatch.setenv("ETCD_PINWHEEL_RETRY", "safe")
    monkeypatch.setenv("ETCD_PINWHEEL_CA", "other.pem")
    assert "ETCD_" not in str(rejection(retry="always"))
    assert "ETCD_" not in str(rejection("etcd://a?retry=always"))
    assert "ETCD_" not in str(rejection({"url": "a", "ca": "missing.pem"}))


@pytest.mark.parametrize("read", [Config.from_toml, read_scenario])
def test_an_oversized_file_is_rejected(read):
    Path("large.toml").write_bytes(b"#" * (MAX_FILE_BYTES + 1))
    with pytest.raises(ConfigError, match=r"^large\.toml: .* the limit of 4,000,000 bytes"):
        read("large.toml")


@not_applicable(os.name == "nt", "Windows has no such device")
def test_an_endless_file_is_rejected():
    assert "exceeds the limit" in str(rejection(config="/dev/zero"))


@pytest.mark.parametrize(
    ("name", "text"), [("a.toml", ""), ("a.json", "\n"), ("a.yaml", "# endpoints: [a]\n")]
)
def test_an_empty_file_is_rejected(name, text):
    Path(name).write_text(text)
    assert str(rejection(config=name)).startswith(f"{name}: is empty")
    assert "is empty" in str(rejection("a", config=name))  # it may have had the namespace
    Client(config=os.devnull)


def test_an_empty_namespace_is_rejected_in_every_source(monkeypatch):
    Path("a.yaml").write_text("timeout: 3\nnamespace:\n")
    problem = "namespace: must be a non-empty string; omit it to use none"
    assert str(rejection(config="a.yaml")) == f"{problem} (a.yaml, line 2)"
    assert str(rejection("etcd://a?namespace=")) == problem
    monkeypatch.setenv("ETCD_PINWHEEL_NAMESPACE", "")
    assert str(rejection()) == f"{problem} (from ETCD_PINWHEEL_NAMESPACE)"
    assert Client(namespace="a/").config.namespace == "a/"


@pytest.mark.parametrize(
    ("name", "selecting", "overriding"),
    [
        ("CONFIG", {"endpoints": "a"}, {"config": os.devnull}),
        ("DISCOVERY_SRV", {}, {"endpoints": "a"}),
        ("DISCOVERY_SRV_NAME", {"discovery_srv": "example.test"}, {"endpoints": "a"}),
    ],
)
def test_an_empty_variable_never_changes_the_cluster(monkeypatch, name, selecting, overriding):
    monkeypatch.setenv(f"ETCD_PINWHEEL_{name}", "")
    message = str(rejection(**selecting))
    assert "is empty" in message
    assert f"ETCD_PINWHEEL_{name}" in message
    Client(**overriding)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("etcd_pinwheel:", "a.yaml: has only an empty [etcd_pinwheel] table"),
        ("discovery_srv:", "discovery_srv: is empty, which would select the default endpoint"),
        ("discovery_srv: a.test\ndiscovery_srv_name:", "discovery_srv_name: is empty"),
        ("cluster_id:", "cluster_id: must be a 64-bit ID"),
        ("endpoints: a\nca:", "ca: is empty, which would select plaintext"),
        ("discovery_srv: a.test\nserver_name: ''", "server_name: is empty"),
    ],
)
def test_a_missing_value_in_a_file_never_changes_the_target(text, problem):
    Path("a.yaml").write_text(text)
    assert str(rejection(config="a.yaml")).startswith(problem)


def test_a_missing_value_without_effect_is_ignored():
    Path("a.yaml").write_text("endpoints: http://a\ndiscovery_srv:\ndiscovery_srv_name:\nca:")
    Client(config="a.yaml")


def test_an_empty_cluster_id_variable_is_rejected(monkeypatch):
    monkeypatch.setenv("ETCD_PINWHEEL_CLUSTER_ID", "")
    assert "from ETCD_PINWHEEL_CLUSTER_ID" in str(rejection("a"))


def test_an_empty_tls_variable_never_selects_plaintext(monkeypatch):
    monkeypatch.setenv("ETCD_PINWHEEL_CA", "")
    assert str(rejection("a")).startswith("ETCD_PINWHEEL_CA: is empty, which would select plain")
    Client("http://a,https://b")
    Client("a", server_name="a")
    Client("a", ca=None)


def test_a_host_that_is_named_like_a_setting_is_shown():
    assert "etcd-proxy:2379 is plaintext" in str(rejection("http://etcd-proxy:2379", ca="ca.pem"))
