"""Secrets leave the machine in plaintext only with consent.

The client takes ``127.1`` for another machine, although it is a spelling of 127.0.0.1.
"""

import pickle
from dataclasses import replace

import pytest

from etcd_pinwheel import (
    AsyncClient,
    Client,
    Config,
    ConfigError,
    Endpoint,
    Interceptor,
    SrvRecord,
)
from etcd_pinwheel.client.integrations.text_options import client_config
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import AuthenticateRequest
from etcd_pinwheel.server_stub.local import LocalMember
from etcd_pinwheel.server_stub.local.ports import ReservedPorts

USER = {"username": "alice", "password": "hunter2"}
BEARER = {"authorization": "Bearer hunter2"}
BOTH_FIXES = "in plaintext to 127.1:.*https:// for TLS, or with http:// to allow plaintext"
CLIENT_CLASSES = pytest.mark.parametrize("api", [Client, AsyncClient])


@pytest.fixture(scope="module")
def port():
    """The port of a member that advertises a remote plaintext URL."""
    ports = ReservedPorts(2)
    number = ports.numbers[0]
    with LocalMember(f"--advertise-client-urls=http://127.1:{number}", ports=ports):
        yield number


@CLIENT_CLASSES
@pytest.mark.parametrize(
    "secret",
    [
        USER,
        {"username": "alice", "password_provider": lambda: "hunter2"},
        {"token": "a.b.c"},
        {"token": lambda: "a.b.c"},
        {"metadata": {"Authorization": "Bearer hunter2"}},
        {"metadata": {"token": "hunter2"}},
    ],
)
def test_a_secret_is_rejected_for_a_remote_endpoint_without_a_scheme(api, secret):
    with pytest.raises(ConfigError, match=BOTH_FIXES) as caught:
        api(["https://127.2", "127.1", "localhost"], **secret)
    assert "hunter2" not in str(caught.value)


def test_a_scheme_tls_or_a_local_address_allows_a_secret():
    local = ["127.0.0.1", "127.1.2.3", "localhost", "[::1]", "0.0.0.0", "unix:///run/etcd.sock"]
    Client([*local, "https://127.1", "http://127.2"], **USER)
    Client("etcd://alice:hunter2@127.1")
    Client("127.1", server_name="etcd.example", **USER)
    Client("127.1", metadata={"x-tenant": "acme"})


def test_a_copy_of_the_settings_keeps_the_choice():
    Client(config=pickle.loads(pickle.dumps(Config.from_url("etcd://127.1"))), **USER)
    with pytest.raises(ConfigError, match=BOTH_FIXES):
        Client(config=pickle.loads(pickle.dumps(Client("127.1").config)), **USER)


def test_a_modified_endpoint_keeps_the_choice():
    Client(replace(Endpoint("http://127.1"), zone="a"), **USER)
    Client(replace(Endpoint("127.2"), url="http://127.1"), **USER)
    with pytest.raises(ConfigError, match=BOTH_FIXES):
        Client(replace(Endpoint("127.1"), zone="a"), **USER)


def test_an_address_behind_a_remote_proxy_is_not_local():
    Client("localhost", proxy="http://localhost:1", **USER)
    Client("http://localhost", proxy="http://127.1:1", **USER)
    with pytest.raises(ConfigError, match="in plaintext to localhost:2379"):
        Client("localhost", proxy="http://127.1:1", **USER)


def test_the_password_of_a_remote_proxy_requires_a_scheme():
    Config(proxy="http://alice:hunter2@127.1:1")
    Config(proxy="alice:hunter2@localhost:1")
    with pytest.raises(ConfigError, match=r"^proxy: its password .* http://"):
        Config(proxy="alice:hunter2@127.1:1")


@CLIENT_CLASSES
@pytest.mark.parametrize("has_view", [False, True])
def test_a_client_with_a_secret_rejects_later_endpoints(api, has_view):
    etcd = (
        api("http://127.2").with_options(metadata=BEARER)
        if has_view
        else api("http://127.2", **USER)
    )
    with pytest.raises(ConfigError, match=BOTH_FIXES):
        etcd.set_endpoints("127.1")
    assert "127.2" in repr(etcd)


@CLIENT_CLASSES
def test_a_view_with_a_secret_requires_consent(api):
    etcd = api("127.1")
    with pytest.raises(ConfigError, match=f"authorization header .*{BOTH_FIXES}"):
        etcd.with_options(metadata=BEARER)
    etcd.set_endpoints("127.2")  # the rejected view has left no trace
    etcd.set_endpoints("http://127.2")
    etcd.with_options(metadata=BEARER)


class Bearer(Interceptor):
    def __init__(self, hook):
        self.per_attempt = hook == "attempt"
        self._is_for_streams = hook == "stream"

    def before(self, call):
        if not self._is_for_streams:
            call.metadata.update(BEARER)

    def on_stream(self, call):
        call.metadata.update(BEARER)


@pytest.mark.parametrize("hook", ["call", "attempt", "stream"])
def test_a_secret_from_an_interceptor_requires_consent(port, hook):
    def use(endpoint):
        with Client(endpoint, interceptors=[Bearer(hook)]) as etcd:
            etcd.get("a")
            list(etcd.stream(rpcs.MAINTENANCE_SNAPSHOT, rpcs.MAINTENANCE_SNAPSHOT.request()))

    use(f"http://127.1:{port}")
    with pytest.raises(ConfigError, match=BOTH_FIXES):
        use(f"127.1:{port}")


def test_a_password_in_a_request_requires_consent(port):
    login = AuthenticateRequest(name="alice", password="hunter2")
    with Client(f"127.1:{port}") as etcd:
        etcd.auth.add_user("without-password")
        for send in (
            lambda: etcd.auth.add_user("alice", "hunter2"),
            lambda: etcd.auth.set_password("alice", "hunter2"),
            lambda: etcd.call(rpcs.AUTH_AUTHENTICATE, login),
        ):
            with pytest.raises(ConfigError, match=BOTH_FIXES):
                send()


def test_an_advertised_scheme_is_not_consent(port):
    with Client(f"127.0.0.1:{port}", **USER) as etcd:
        with pytest.raises(ConfigError, match=BOTH_FIXES):
            etcd.sync_endpoints()
        assert list(etcd.endpoints) == [f"http://127.0.0.1:{port}"]
    with Client(f"127.0.0.1:{port}") as etcd:
        discovered = etcd.sync_endpoints()
        with pytest.raises(ConfigError, match=BOTH_FIXES):
            etcd.with_options(metadata=BEARER)
    with pytest.raises(ConfigError, match=BOTH_FIXES):
        Client(discovered, **USER)


def test_discovered_endpoints_inherit_consent(port):
    with Client(f"http://127.0.0.1:{port}", **USER) as etcd:
        discovered = etcd.sync_endpoints()
    assert [each.url for each in discovered] == [f"http://127.1:{port}"]
    Client(discovered, **USER)  # as after a fork


def plaintext_records(port):
    def resolve(name):
        return [] if "-ssl" in name else [SrvRecord("127.1", port)]

    return {"discovery_srv": "example.test", "srv_resolver": resolve, "timeout": 60}


def test_plaintext_srv_records_get_a_secret_only_with_the_setting(port, monkeypatch):
    fixes = "^discovery_srv: the password .*-ssl records for TLS, or set insecure_discovery=True"
    with Client(**plaintext_records(port), **USER) as etcd, pytest.raises(ConfigError, match=fixes):
        etcd.get("a")
    with Client(**plaintext_records(port)) as etcd:
        etcd.get("a")
    monkeypatch.setenv("ETCD_PINWHEEL_INSECURE_DISCOVERY", "true")
    with Client(**plaintext_records(port), **USER) as etcd:
        etcd.get("a")


async def test_an_async_call_does_not_wait_for_rejected_srv_records(port):
    async with AsyncClient(**plaintext_records(port), token="a.b.c") as etcd:
        with pytest.raises(ConfigError, match="insecure_discovery=True"):
            await etcd.get("a")


def test_a_watch_does_not_wait_for_rejected_settings(port):
    for settings, message in [
        (plaintext_records(port) | USER, "^discovery_srv: the password"),
        ({"endpoints": f"127.1:{port}", "interceptors": [Bearer("stream")]}, BOTH_FIXES),
    ]:
        with Client(**settings) as etcd, pytest.raises(ConfigError, match=message):
            etcd.watch("a").open()


@pytest.mark.parametrize("protocol", ["http", "https"])
def test_a_driver_applies_its_protocol_to_other_sources(monkeypatch, protocol):
    monkeypatch.setenv("ETCD_PINWHEEL_ENDPOINTS", "127.1:5")
    (endpoint,) = client_config("", protocol, USER).endpoints
    assert (endpoint.url, endpoint.scheme_given) == (f"{protocol}://127.1:5", True)
    monkeypatch.delenv("ETCD_PINWHEEL_ENDPOINTS")
    monkeypatch.setenv("ETCD_PINWHEEL_DISCOVERY_SRV", "example.test")
    assert client_config("", protocol, USER).insecure_discovery is (protocol == "http")


def test_a_driver_names_its_protocol_option():
    assert client_config("127.1", "http", USER).endpoints[0].scheme_given
    with pytest.raises(ConfigError, match="protocol=https for TLS, or protocol=http to allow"):
        client_config("127.1", None, USER)


@pytest.mark.parametrize("hosts", ["a,http://b", "etcd://b"])
def test_a_driver_never_ignores_the_https_protocol(hosts):
    with pytest.raises(ConfigError, match="protocol: is 'https', but http://b:2379 is plaintext"):
        client_config(hosts, "https", {})
