"""Settings from arguments, mappings, files and variables; errors that name the field."""

import codecs
import gc
import threading
import weakref
from collections.abc import Callable
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from grpc.experimental.session_cache import ssl_session_cache_lru

from etcd_pinwheel import AsyncClient, Client, Config, ConfigError, Endpoint, Tls
from etcd_pinwheel.client.config import resolve_config
from tests.support.certificates import sign

TOML = """
balancer = "round_robin"
timeout = 2.5
ca = "ca.pem"

[[endpoints]]
url = "https://10.0.0.1:2379"

[[endpoints]]
url = "https://10.0.0.2"
ca = "other.pem"
server_name = "node2.example"
"""


pytestmark = pytest.mark.usefixtures("no_variables")


def test_defaults() -> None:
    config = resolve_config()
    assert config == Config()
    assert [endpoint.url for endpoint in config.endpoints] == ["http://127.0.0.1:2379"]
    assert config.timeout == 5.0
    assert config.balancer == "health_aware"


def test_a_file(tmp_path: Path) -> None:
    path = tmp_path / "etcd.toml"
    path.write_text(TOML)
    config = Config.from_toml(path)
    first, second = config.endpoints
    assert config.timeout == 2.5
    assert first.url == "https://10.0.0.1:2379"
    assert config.tls_of(first) == Tls(ca="ca.pem")
    assert second.url == "https://10.0.0.2:2379"
    assert config.tls_of(second) == Tls(ca="other.pem", server_name="node2.example")


def test_a_file_with_a_table_around_the_settings(tmp_path: Path) -> None:
    path = tmp_path / "service.toml"
    path.write_text('[service]\nname = "x"\n[etcd_pinwheel]\ntimeout = 7\n')
    assert Config.from_toml(path).timeout == 7.0


@pytest.mark.parametrize("name", ["keepalive_time", "sync_interval"])
def test_none_disables_an_optional_duration_in_a_file(tmp_path: Path, name: str) -> None:
    path = tmp_path / "etcd.toml"
    path.write_text(f"{name} = 'none'")
    assert getattr(Config.from_toml(path), name) is None
    for wrong in (f"{name} = ''", "keepalive_timeout = 'none'"):
        path.write_text(wrong)
        with pytest.raises(ConfigError, match="must be a number of seconds"):
            Config.from_toml(path)


def test_variables() -> None:
    environ = {
        "ETCD_PINWHEEL_ENDPOINTS": "a:1, https://b:2",
        "ETCD_PINWHEEL_TIMEOUT": "1.5",
        "ETCD_PINWHEEL_KEEPALIVE_TIME": "none",
        "ETCD_PINWHEEL_MAX_RECEIVE_BYTES": "1000",
        "ETCD_PINWHEEL_RETRY": "at_least_once",
        "ETCD_PINWHEEL_MAX_CONCURRENT_RETRIES": "7",
        "ETCD_NAME": "is the server's",
    }
    config = Config.from_environment(environ)
    assert [endpoint.url for endpoint in config.endpoints] == ["http://a:1", "https://b:2"]
    assert (config.timeout, config.keepalive_time, config.max_receive_bytes) == (1.5, None, 1000)
    assert (config.retry, config.max_concurrent_retries) == ("at_least_once", 7)


def test_precedence(tmp_path: Path) -> None:
    path = tmp_path / "etcd.toml"
    path.write_text("timeout = 1\nconnect_timeout = 1\nkeepalive_timeout = 1\nserver_name = 'f'")
    config = resolve_config(
        {"timeout": 2, "connect_timeout": 2},
        arguments={"timeout": 3},
        file=path,
        environ={
            "ETCD_PINWHEEL_TIMEOUT": "4",
            "ETCD_PINWHEEL_CONNECT_TIMEOUT": "4",
            "ETCD_PINWHEEL_KEEPALIVE_TIMEOUT": "4",
        },
    )
    assert config.timeout == 3  # the argument
    assert config.connect_timeout == 2  # the mapping
    assert config.keepalive_timeout == 4  # the variable
    assert config.server_name == "f"  # the file


def test_a_config_object_is_complete(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ETCD_PINWHEEL_TIMEOUT", "9")
    assert resolve_config(Config(timeout=2)).timeout == 2
    assert resolve_config(Config(timeout=2), arguments={"timeout": 3}).timeout == 3
    assert resolve_config({}).timeout == 9


@pytest.mark.parametrize("api", [Client, AsyncClient])
def test_clients_accept_every_source(
    api: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "etcd.toml"
    path.write_text("timeout = 2")
    monkeypatch.setenv("ETCD_PINWHEEL_CONNECT_TIMEOUT", "4")
    from_file = api.from_toml(path, endpoints=["a:1"]).config
    assert (from_file.timeout, from_file.connect_timeout) == (2, 4)
    assert from_file.endpoints[0].url == "http://a:1"
    assert api(config={"timeout": 3}).config.timeout == 3
    assert api(config=Config(timeout=3)).config.timeout == 3
    assert api("a:1,b:2").config.endpoints[1].url == "http://b:2"
    assert api([Endpoint("https://a", Tls(server_name="x"))]).config.endpoints[0].tls
    assert "health_aware over http://a:1" in repr(api("a:1"))


def test_a_client_that_was_never_used_needs_no_closing() -> None:
    threads = set(threading.enumerate())
    clients = [Client("a:1"), AsyncClient("a:1")]
    assert set(threading.enumerate()) <= threads
    references = [weakref.ref(client) for client in clients]
    del clients
    gc.collect()  # a ResourceWarning would fail the test
    assert [reference() for reference in references] == [None, None]


@pytest.mark.parametrize(
    ("settings", "field"),
    [
        ({"timeout": 0}, "timeout"),
        ({"timeout": "5 days"}, "timeout"),
        ({"timeout": float("nan")}, "timeout"),
        ({"timeout": True}, "timeout"),
        ({"timeout": None}, "timeout"),
        ({"keepalive_time": 1}, "keepalive_time"),
        ({"max_receive_bytes": -1}, "max_receive_bytes"),
        ({"retry": "twice"}, "retry"),
        ({"exactly_once_prefix": ""}, "exactly_once_prefix"),
        ({"exactly_once_prefix": b"x"}, "exactly_once_prefix"),
        ({"retry": None}, "retry"),
        ({"retry": []}, "retry"),
        ({"max_concurrent_retries": 0}, "max_concurrent_retries"),
        ({"max_concurrent_retries": 1.5}, "max_concurrent_retries"),
        ({"balancer": 5}, "balancer"),
        ({"balancer": "wheel_of_fortune"}, "balancer"),
        ({"balancer_options": {"speed": 1}}, "balancer_options"),
        ({"grpc_options": "x"}, "grpc_options"),
        ({"grpc_options": {"grpc.user_agent": None}}, "grpc_options"),
        ({"grpc_options": {"grpc.max_send_message_length": 1.5}}, "grpc_options"),
        ({"grpc_options": {"grpc.max_send_message_length": 2**31}}, "grpc_options"),
        ({"grpc_options": {"grpc.max_send_message_length": Decimal(5)}}, "grpc_options"),
        ({"grpc_options": {"grpc.max_send_message_length": object()}}, "grpc_options"),
        ({"grpc_options": {5: 1}}, "grpc_options"),
        ({"cert": "c.pem"}, "key"),
        ({"username": "alice"}, "password"),
        ({"password": "secret"}, "username"),
        ({"username": "", "password": "secret"}, "username"),
        ({"username": 7, "password": "secret"}, "username"),
        ({"username": "alice", "password": ""}, "password"),
        ({"token": ""}, "token"),
        ({"token": "Bearer x"}, "token"),
        ({"token": b"a.b.c"}, "token"),
        ({"token": "a.b.c", "username": "alice"}, "token"),
        ({"token": "a.b.c", "password": "secret"}, "token"),
        ({"token": "a.b.c", "username": "alice", "password": "secret"}, "token"),
        ({"auth_jwt_token": "a.b.c"}, "auth_jwt_token"),
        ({"endpoints": []}, "endpoints"),
        ({"endpoints": 5}, "endpoints"),
        ({"endpoints": ["a", 5]}, "endpoints[1]"),
        ({"endpoints": ["a", "http://"]}, "endpoints[1]"),
        ({"endpoints": ["a:1", "http://a:1/"]}, "endpoints[1]"),
        ({"endpoints": [{"host": "a"}]}, "endpoints[0]"),
        ({"endpoints": [{"url": "https://a", "ca": "x", "port": 1}]}, "endpoints[0].port"),
        ({"endpoints": [{"url": "https://a", "key": "x"}]}, "endpoints[0].cert"),
        ({"endpoints": [{"url": "http://a", "ca": "x"}]}, "endpoints[0].tls"),
        ({"endpoints": ["a", "http://b"], "ca": "x"}, "endpoints[1]"),
        ({"endpoints": "http://127.0.0.1:2379", "server_name": "x"}, "endpoints[0]"),
        ({"discovery_srv": "example.com", "cert": "x"}, "key"),
        ({"tiemout": 5}, "tiemout"),
        ({5: 5}, 5),
    ],
)
def test_an_error_names_the_field(settings: dict[str, Any], field: str) -> None:
    with pytest.raises(ConfigError) as caught:
        Client(config=settings)
    assert caught.value.field == field
    assert str(field) in str(caught.value)


def test_username_and_password_may_come_from_any_source(tmp_path: Path) -> None:
    path = tmp_path / "etcd.toml"
    path.write_text('username = "alice"\npassword = "secret"')
    environ = {"ETCD_PINWHEEL_USERNAME": "alice", "ETCD_PINWHEEL_PASSWORD": "secret"}
    for config in (Config.from_toml(path), Config.from_environment(environ)):
        assert (config.username, config.password) == ("alice", "secret")
    mixed = resolve_config(arguments={"username": "bob"}, file=path)
    assert (mixed.username, mixed.password) == ("bob", "secret")


def test_a_preissued_token_may_come_from_any_source(tmp_path: Path) -> None:
    path = tmp_path / "etcd.toml"
    path.write_text('token = "a.b.c"')
    environ = {"ETCD_PINWHEEL_TOKEN": "a.b.c"}
    for config in (Config.from_toml(path), Config.from_environment(environ)):
        assert config.token == "a.b.c"
    user = {"username": "alice", "password": "secret"}
    replaced = resolve_config(
        arguments=user, file=path, environ=environ
    )  # what ranks higher counts
    assert (replaced.username, replaced.token) == ("alice", None)
    for lower in (Config(**user), user):
        replaced = resolve_config(lower, arguments={"token": "d.e.f"}, environ=environ)
        assert (replaced.username, replaced.password, replaced.token) == (None, None, "d.e.f")


@pytest.mark.parametrize("api", [Client, AsyncClient])
def test_no_output_shows_the_preissued_token(api: Any) -> None:
    client = api(token="se.cr.et")
    for thing in (client, client.config, client._caller.credentials, vars(client._caller)):
        assert "se.cr.et" not in repr(thing)
    with pytest.raises(ConfigError) as caught:
        api(token="Bearer se.cr.et")
    assert "se.cr.et" not in str(caught.value)


@pytest.mark.parametrize("api", [Client, AsyncClient])
def test_grpc_objects_are_valid_channel_arguments(api: Any) -> None:
    options = {"grpc.ssl_session_cache": ssl_session_cache_lru(4), "grpc.enable_retries": True}
    client = api("https://127.0.0.1:1", grpc_options=options)
    arguments = client._runtime.endpoint_set.setup(client.config.endpoints[0]).options
    assert set(options.items()) <= set(arguments)


@pytest.mark.parametrize("api", [Client, AsyncClient])
def test_no_output_shows_the_password(api: Any) -> None:
    client = api(username="alice", password="secret")
    assert "alice" in repr(client.config)
    for thing in (client, client.config, client._caller.credentials, vars(client._caller)):
        assert "secret" not in repr(thing)


@pytest.mark.parametrize("api", [Client, AsyncClient])
def test_no_output_shows_the_private_key(api: Any, tmp_path: Path) -> None:
    key, cert = sign(tmp_path, "alice").pems
    endpoint = Endpoint("https://a", Tls(cert=cert, key=key))
    client = api([endpoint, "https://b"], cert=cert, key=key)
    line = key.decode().splitlines()[1]
    for thing in (client, client.config, endpoint, endpoint.tls, client.config.endpoints):
        assert line not in repr(thing)
    for both in (cert + key, (cert + key).decode()):
        settings = {"ca": both, "cert": both, "key": both, "key_password": "sesame"}
        config = api([Endpoint("https://a", Tls(**settings)), "https://b"], **settings).config
        assert line not in repr(config)
        assert "sesame" not in repr(config)


@pytest.mark.parametrize(
    "password", [b"secret", 5252, ["secret"], "secret\udc80"], ids=["bytes", "int", "list", "lone"]
)
def test_the_error_about_an_invalid_key_does_not_show_it(password: Any) -> None:
    with pytest.raises(ConfigError) as caught:
        Config(username="alice", password=password)
    assert caught.value.field == "password"
    assert caught.value.__context__ is None
    assert not {"secret", "5252"} & set(str(caught.value).replace("'", " ").split())


@pytest.mark.parametrize(
    ("given", "instead"),
    [
        ({"host": "10.0.0.1", "port": 2379}, "endpoints='10.0.0.1:2379'"),
        ({"port": 2380}, "endpoints='127.0.0.1:2380'"),
        ({"host": "a", "protocol": "https"}, "endpoints='https://a:2379'"),
        ({"user": "alice", "password": "secret"}, "did you mean username?"),
        ({"ca_cert": "ca.pem"}, "did you mean ca?"),
        ({"cert_cert": "cert.pem", "cert_key": "key.pem"}, "did you mean cert?"),
        ({"tiemout": 5}, "did you mean timeout?"),
        ({"Keepalive-Time": 5}, "did you mean keepalive_time?"),
        ({"colour": "blue"}, "valid settings: endpoints, "),
    ],
)
@pytest.mark.parametrize("api", [Client, AsyncClient])
def test_setting_names_of_other_clients_get_a_suggestion(
    api: Any, given: dict[str, Any], instead: str
) -> None:
    with pytest.raises(ConfigError) as caught:
        api(**given)
    assert caught.value.field == next(iter(given))
    assert instead in str(caught.value)
    assert "secret" not in str(caught.value)


KUBERNETES = {
    "SERVICE_HOST": "10.0.0.7",
    "SERVICE_PORT": "2379",
    "SERVICE_PORT_CLIENT": "2379",
    "PORT": "tcp://10.0.0.7:2379",
    "PORT_2379_TCP": "tcp://10.0.0.7:2379",
    "PORT_2379_TCP_PROTO": "tcp",
    "PORT_2379_TCP_PORT": "2379",
    "PORT_2379_TCP_ADDR": "10.0.0.7",
}
DOCKER_LINK = {
    "NAME": "/web/etcd",
    "PORT": "tcp://172.17.0.5:2379",
    "PORT_2379_TCP_PORT_START": "2379",
    "ENV_PATH": "/usr/bin",
}


@pytest.mark.parametrize("made", [KUBERNETES, DOCKER_LINK])
@pytest.mark.parametrize("service", ["", "SERVER_", "TIMEOUT_", "NODE_1_"])
def test_injected_variables_are_ignored(made: dict[str, str], service: str) -> None:
    """Of services and containers called etcd-pinwheel, etcd-pinwheel-server, ..."""
    environ = {f"ETCD_PINWHEEL_{service}{name}": text for name, text in made.items()}
    environ |= {"ETCD_PINWHEEL_VERSION": "0.1.0", "ETCD_PINWHEEL_TIMEOUT": "7"}
    assert resolve_config(environ=environ) == Config(timeout=7)


def test_an_empty_variable_sets_nothing(tmp_path: Path) -> None:
    """As ``${CA:-}`` leaves it. What has to be something is not to be empty."""
    names = ("CA", "CERT", "KEY", "SERVER_NAME", "USERNAME", "PASSWORD", "INSECURE_DISCOVERY")
    environ = {f"ETCD_PINWHEEL_{name}": "" for name in names}
    plaintext = {"endpoints": "http://a"}
    assert resolve_config(plaintext, environ=environ) == resolve_config(plaintext, environ={})
    (tmp_path / "etcd.toml").write_text('ca = "ca.pem"')
    assert resolve_config(file=tmp_path / "etcd.toml", environ=environ) == Config(ca="ca.pem")
    for name in ("ENDPOINTS", "TIMEOUT", "BALANCER"):
        with pytest.raises(ConfigError):
            Client(config=resolve_config(environ={f"ETCD_PINWHEEL_{name}": ""}))


@pytest.mark.parametrize(
    ("variable", "text"),
    [
        ("ETCD_PINWHEEL_PORT", "2379"),
        ("ETCD_PINWHEEL_HOST", "10.0.0.1"),
        ("ETCD_PINWHEEL_USER_NAME", "alice"),
        ("ETCD_PINWHEEL_TLS_VERSION", "1.3"),
        ("ETCD_PINWHEEL_TIMEOUT", "soon"),
        ("ETCD_PINWHEEL_MAX_RECEIVE_BYTES", "1k"),
        ("ETCD_PINWHEEL_MAX_CONCURRENT_RETRIES", "many"),
        ("ETCD_PINWHEEL_TIMEOT", "5"),
        ("ETCD_PINWHEEL_GRPC_OPTIONS", "{}"),
    ],
)
def test_an_error_names_the_variable(variable: str, text: str) -> None:
    with pytest.raises(ConfigError) as caught:
        resolve_config(environ={variable: text})
    assert caught.value.field == variable


@pytest.mark.parametrize(
    "written",
    [
        lambda text: text.encode("utf-8-sig"),
        lambda text: text.encode("utf-16"),
        lambda text: codecs.BOM_UTF16_BE + text.encode("utf-16-be"),
        lambda text: text.replace("\n", "\r\n").encode(),
        lambda text: text.replace("\n", "\r").encode(),
    ],
    ids=["byte-order mark", "UTF-16", "big-endian", "CRLF", "CR"],
)
def test_files_as_editors_save_them(tmp_path: Path, written: Callable[[str], bytes]) -> None:
    path = tmp_path / "etcd.toml"
    path.write_bytes(written('username = "renée"\npassword = """a\nb"""\n'))
    assert Config.from_toml(path) == Config(username="renée", password="a\nb")


def test_a_file_in_another_encoding(tmp_path: Path) -> None:
    path = tmp_path / "etcd.toml"
    path.write_bytes('timeout = 3\n\nserver_name = "Zürich"'.encode("latin-1"))
    with pytest.raises(ConfigError, match=r"etcd\.toml: .*the file is not UTF-8; save it as UTF-8"):
        Config.from_toml(path)


@pytest.mark.parametrize("encoding", ["utf-16-le", "utf-16-be"])
def test_a_file_in_an_encoding_that_it_does_not_name(tmp_path: Path, encoding: str) -> None:
    path = tmp_path / "etcd.toml"
    path.write_bytes("timeout = 3\n".encode(encoding))
    assert Config.from_toml(path) == Config(timeout=3)


@pytest.mark.parametrize(
    ("text", "hint"),
    [
        ("```toml\ntimeout = 3\n```\n", "remove the lines with ```"),
        ("timeout =\u00a03\n", "non-breaking spaces"),
        ("balancer = \u201cround_robin\u201d\n", "typographic quotes"),
    ],
)
def test_a_file_pasted_from_a_web_page(tmp_path: Path, text: str, hint: str) -> None:
    (tmp_path / "etcd.toml").write_bytes(text.encode())
    with pytest.raises(ConfigError, match=f"is not TOML: .*{hint}"):
        Config.from_toml(tmp_path / "etcd.toml")


@pytest.mark.parametrize(
    ("text", "instead"),
    [
        ("[etcd-pinwheel]\ntimeout = 3", "did you mean etcd_pinwheel?"),
        ("[ETCD_PINWHEEL]\ntimeout = 3", "did you mean etcd_pinwheel?"),
        ("[etcd_pinwheel]\nTimeout = 3", "did you mean timeout?"),
        ("[service]\ntimeout = 3", "valid settings: endpoints, "),
    ],
)
def test_misspelled_names_get_a_suggestion(tmp_path: Path, text: str, instead: str) -> None:
    path = tmp_path / "etcd.toml"
    path.write_text(text)
    with pytest.raises(ConfigError) as caught:
        Config.from_toml(path)
    assert instead in str(caught.value)


def test_missing_and_malformed_files_are_rejected(tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match="cannot be read"):
        Config.from_toml(tmp_path / "missing.toml")
    broken = tmp_path / "broken.toml"
    broken.write_text("timeout = = 5")
    with pytest.raises(ConfigError, match="is not TOML"):
        Config.from_toml(broken)
    typo = tmp_path / "typo.toml"
    typo.write_text("timeot = 5")
    with pytest.raises(ConfigError, match=r"timeot.*typo\.toml"):
        Config.from_toml(typo)


@pytest.mark.parametrize("api", [Client, AsyncClient])
def test_a_missing_certificate_is_found_at_once(api: Any, tmp_path: Path) -> None:
    with pytest.raises(ConfigError, match=r"ca: cannot read .*nowhere\.pem"):
        api("https://a:1", ca=tmp_path / "nowhere.pem")
