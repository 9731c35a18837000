"""Endpoint discovery from the member list and from SRV records."""

import re
import subprocess
import sys
from collections.abc import Iterable
from pathlib import Path
from random import Random
from typing import Any

import pytest

from etcd_pinwheel import (
    Client,
    ClientClosed,
    Config,
    ConfigError,
    DiscoveryFailed,
    Endpoint,
    Member,
    SrvRecord,
)
from etcd_pinwheel.client.channel.channel import Channel
from etcd_pinwheel.client.channel.endpoint_set import EndpointSet
from etcd_pinwheel.client.channel.endpoint_view import ConnectivityState
from etcd_pinwheel.client.config_sources.srv import endpoints_of, srv_names
from etcd_pinwheel.client.core.assembly import assemble
from etcd_pinwheel.client.endpoints import Tls
from etcd_pinwheel.client.operations.endpoint_discovery import Discovery, choose_endpoints
from etcd_pinwheel.client.runtime.flow import AttemptFailed, AwaitChange, LookUp, Send
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import StatusResponse
from etcd_pinwheel.protos.rpcs import MAINTENANCE_STATUS
from tests.support.client.scripted import Runtime
from tests.support.missing_libraries import outcome_without


def member(*urls: str, name: str = "m", learner: bool = False) -> Member:
    return Member(id=1, name=name, peer_urls=(), client_urls=urls, learner=learner)


def chosen(known: Iterable[str], *found: Member) -> list[str]:
    return [each.url for each in choose_endpoints(found, [Endpoint(url) for url in known])]


@pytest.mark.parametrize(
    ("known", "found", "expected"),
    [
        (["a"], [member("http://a:2379"), member("http://b:2379")], ["a", "b"]),
        (["a"], [member("http://a:2379"), member("http://b:2379", learner=True)], ["a"]),
        (["a"], [member("http://a:2379"), member("http://b:2379", name="")], ["a"]),
        (["a"], [member("http://a:2379"), member()], ["a"]),
        (["x"], [member("http://a:2379")], ["a"]),
        # several addresses: prefer a known one, then the first with a known scheme
        (["b"], [member("http://a:2379", "http://b:2379")], ["b"]),
        (["x"], [member("http://a:2379", "http://b:2379")], ["a"]),
        (["x"], [member("https://a:1", "http://b:2379")], ["b"]),
        (["https://x"], [member("http://a:2379", "https://b:2379")], ["https://b"]),
        (["http://y", "https://x"], [member("https://b", "http://a")], ["https://b"]),
        (["unix:///s"], [member("http://a:2379")], ["a"]),
        # no downgrade from TLS to plaintext, and no invalid address
        (["https://x"], [member("http://a:2379")], []),
        (["http://y", "https://x"], [member("http://a"), member("http://y")], ["y"]),
        (["unix:///s", "https://x"], [member("http://a", "https://b")], ["https://b"]),
        (["a"], [member("ftp://c", "http://d/path", "http://b:2379")], ["b"]),
        # two members behind one address are one endpoint
        (["a"], [member("http://a:2379"), member("http://a:2379")], ["a"]),
        (["a"], [], []),
    ],
)
def test_one_address_of_each_member_is_chosen(
    known: list[str], found: list[Member], expected: list[str]
) -> None:
    assert chosen(known, *found) == [Endpoint(url).url for url in expected]


def test_known_endpoints_keep_their_tls_settings_and_new_ones_inherit_the_defaults() -> None:
    own = Endpoint("https://a", Tls(server_name="one.example"))
    found = choose_endpoints([member("https://a:2379"), member("https://b:2379")], [own])
    assert found == (own, Endpoint("https://b"))


def test_a_client_with_tls_settings_gets_no_endpoint_without_tls() -> None:
    """This holds even if the client started with a plaintext Unix socket."""
    both = member("http://a:2379", "https://a:2379")
    on_socket = [Endpoint("unix:///run/etcd")]
    assert choose_endpoints([both], on_socket, has_tls=True) == (Endpoint("https://a"),)
    assert choose_endpoints([both], on_socket) == (Endpoint("http://a"),)


# SRV


def test_the_srv_names_match_etcd() -> None:
    assert srv_names("example.com", None) == (
        "_etcd-client-ssl._tcp.example.com",
        "_etcd-client._tcp.example.com",
    )
    assert srv_names("example.com", "blue")[0] == "_etcd-client-ssl-blue._tcp.example.com"


PLACES = ("a.example:1", "b.example:1", "c.example:2379", "d.example:1")


def test_records_are_ordered_by_priority_and_weight() -> None:
    records = [
        SrvRecord("d.example.", 1, priority=2, weight=9),
        SrvRecord("b.example.", 1, priority=1, weight=1),
        SrvRecord("c.example.", 2379, priority=1, weight=1),
        SrvRecord("a.example.", 1, priority=1, weight=5),
    ]
    urls = [each.url for each in endpoints_of(records, "http")]
    assert urls == [f"http://{place}" for place in PLACES]


def test_repeated_and_invalid_records_are_skipped() -> None:
    one = SrvRecord("one.example", 2379)
    nowhere = [SrvRecord(".", 0), SrvRecord("x.example", 0), SrvRecord(" ", 1)]
    assert endpoints_of([one, *nowhere, one], "https") == (Endpoint("https://one.example"),)


# The settings


def test_srv_discovery_and_endpoints_are_exclusive(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    assert Config(discovery_srv="example.com").endpoints == ()
    with pytest.raises(ConfigError, match="discovery_srv: cannot be combined with endpoints"):
        Config(discovery_srv="example.com", endpoints=("a:1",))  # type: ignore[arg-type]
    monkeypatch.setenv("ETCD_PINWHEEL_DISCOVERY_SRV", "example.com")
    monkeypatch.setenv("ETCD_PINWHEEL_SYNC_INTERVAL", "30")
    assert Client("a").config.discovery_srv is None  # an argument overrides the environment
    assert Client().config.discovery_srv == "example.com"
    assert Client().config.sync_interval == 30
    path = tmp_path / "etcd.toml"
    path.write_text('endpoints = ["a"]')
    assert Client.from_toml(path).config.endpoints == ()
    made = Client().config
    assert Client("b", config=made).config.endpoints == (Endpoint("b"),)
    assert Client(config=made, timeout=1).config.discovery_srv == "example.com"
    monkeypatch.setenv("ETCD_PINWHEEL_SYNC_INTERVAL", "off")
    assert Client().config.sync_interval is None


@pytest.mark.parametrize(
    ("settings", "field"),
    [
        ({"discovery_srv": 7}, "discovery_srv"),
        ({"discovery_srv": "a", "discovery_srv_name": 7}, "discovery_srv_name"),
        ({"insecure_discovery": "false"}, "insecure_discovery"),
        ({"srv_resolver": "dns"}, "srv_resolver"),
        ({"sync_interval": 0}, "sync_interval"),
    ],
)
def test_invalid_settings_are_rejected(settings: dict[str, Any], field: str) -> None:
    with pytest.raises(ConfigError) as caught:
        Config(**settings)
    assert caught.value.field == field


def test_without_dnspython_the_error_says_what_to_install():
    error = outcome_without("dns", "Client(discovery_srv='example.com')")
    assert re.search(r"dnspython: .*pip install .*\[srv\]", error)
    other = outcome_without("dns", "Client(discovery_srv='example.com', srv_resolver=lambda _: [])")
    assert other == "<Client health_aware over endpoints yet to be found>"


def test_the_record_types_of_a_lookup_are_imported_with_the_resolver():
    program = (
        "import sys; from etcd_pinwheel.client.config_sources.srv import DnsResolver;"
        "DnsResolver(1);"
        "sys.meta_path.clear(); from dns.rdata import from_text;"
        "assert from_text('IN', 'SRV', '0 0 2379 a.example.com.').port == 2379"
    )
    subprocess.run([sys.executable, "-c", program], check=True)


# The discovery flow, driven step by step


class DiscoveryHarness:
    """A Discovery with a fake clock."""

    def __init__(self, **settings: Any) -> None:
        self.now = 100.0
        config = Config(srv_resolver=lambda name: [], **settings)
        self.runtime: Any = Runtime()
        self.runtime.endpoint_set = self.endpoint_set = EndpointSet(config, lambda *_: None)
        call = assemble(config, self.runtime)
        self.channel: Channel = self.runtime.channel
        self.discovery = Discovery(config, self.endpoint_set, call, Random(3), lambda: self.now)
        self.endpoint_set.begin(self.channel)


ONE, TWO = SrvRecord("one.example", 1), SrvRecord("two.example", 2)
ONE_URL, TWO_URL = "https://one.example:1", "https://two.example:2"


def test_dns_is_queried_until_it_has_records() -> None:
    harness = DiscoveryHarness(
        discovery_srv="example.com", sync_interval=60, reconnect_backoff_max=1.0
    )
    assert "discovered yet" in harness.channel.reasons()["discovery_srv"]
    flow = harness.discovery.in_background()
    step = next(flow)
    rests = []
    for _ in range(4):
        assert isinstance(step, LookUp)
        step = flow.throw(OSError("no network"))
        assert "no network" in harness.channel.reasons()["discovery_srv"]
        assert isinstance(step, AwaitChange)
        assert step.seconds is not None
        rests.append(step.seconds)
        harness.now += step.seconds / 2
        assert isinstance(flow.send(None), AwaitChange)  # something else has changed
        harness.now += step.seconds
        step = flow.send(None)
    assert rests == [pytest.approx(each, rel=0.11) for each in (0.25, 0.5, 1, 1)]
    assert step == LookUp(step.resolver, "_etcd-client-ssl._tcp.example.com")
    step = flow.send([ONE, TWO])
    assert isinstance(step, AwaitChange)
    assert step.seconds == pytest.approx(60, rel=0.11)
    assert list(harness.channel.view()) == [ONE_URL, TWO_URL]
    harness.channel.close()
    with pytest.raises(StopIteration):
        flow.send(None)


def respond(flow: Any, responses: Iterable[Any]) -> None:
    """Respond to a flow's DNS queries."""
    next(flow)
    for each in responses:
        _ = flow.throw(each) if isinstance(each, OSError) else flow.send(each)


def test_a_failed_lookup_and_an_empty_response_change_nothing() -> None:
    harness = DiscoveryHarness(discovery_srv="example.com")
    harness.endpoint_set.change("a:1", "set")
    for responses in (([], OSError("timeout")), (OSError("timeout"), []), ([], [])):
        with pytest.raises(
            DiscoveryFailed, match=r"could not be looked up: timeout|no SRV records"
        ):
            respond(harness.discovery.once(), responses)
        assert str(harness.endpoint_set) == "http://a:1"


@pytest.mark.parametrize(
    "record",
    [
        (0, 0, 2379, "10.0.0.1"),  # in the order of RFC 2782
        ("10.0.0.1",),
        ("10.0.0.1", None),
        ("10.0.0.1", "two"),
        ("10.0.0.1", 2379, 0, 0, "more"),
        (b"10.0.0.1", 2379),
        None,
    ],
)
def test_an_invalid_record_fails_discovery_and_dns_is_queried_again(record: Any) -> None:
    harness = DiscoveryHarness(discovery_srv="example.com")
    with pytest.raises(
        DiscoveryFailed, match=r"ssl.* could not be looked up: .* not a valid SrvRecord"
    ):
        respond(harness.discovery.once(), [[ONE, record]])
    flow = harness.discovery.in_background()
    next(flow)
    step = flow.send([record])
    assert "not a valid SrvRecord" in harness.channel.reasons()["discovery_srv"]
    assert isinstance(step, AwaitChange)
    harness.now += 1
    assert isinstance(flow.send(None), LookUp)


def test_a_background_error_is_logged_and_discovery_continues(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    harness = DiscoveryHarness(discovery_srv="example.com")
    flow = harness.discovery.in_background()
    next(flow)
    flow.send([])

    def no_thread(*_: object) -> None:
        raise RuntimeError("can't start new thread")

    with monkeypatch.context() as patch:
        patch.setattr(harness.endpoint_set, "change", no_thread)
        assert isinstance(flow.send([TWO]), AwaitChange)
    assert "can't start new thread" in harness.channel.reasons()["discovery_srv"]
    harness.now += 1
    assert isinstance(flow.send(None), LookUp)
    flow.send([])
    with pytest.raises(StopIteration):
        flow.send([TWO])
    assert list(harness.channel.view()) == ["http://two.example:2"]


def start_check(harness: DiscoveryHarness) -> tuple[Any, Send]:
    """Run discovery on a connected client until it checks the first address from DNS."""
    harness.endpoint_set.change("a:1", "set")
    harness.channel.pool.subchannel_changed(
        harness.channel.pool.current["http://a:1"], ConnectivityState.READY, ""
    )
    harness.runtime.did.clear()
    flow = harness.discovery.once(timeout=2)
    next(flow)
    step = flow.send([ONE, TWO])
    assert isinstance(step, Send)
    assert (step.rpc, step.timeout_seconds) == (MAINTENANCE_STATUS, pytest.approx(2, abs=0.5))
    return flow, step


UNREACHABLE = AttemptFailed(Code.UNAVAILABLE, "connection refused")


def test_a_connected_client_moves_only_to_reachable_endpoints() -> None:
    harness = DiscoveryHarness(discovery_srv="example.com")
    flow, step = start_check(harness)
    assert step.subchannel.url == ONE_URL
    assert flow.throw(UNREACHABLE).subchannel.url == TWO_URL
    with pytest.raises(DiscoveryFailed) as caught:
        flow.throw(AttemptFailed(Code.DEADLINE_EXCEEDED, ""))
    assert str(caught.value).endswith(
        f"{ONE_URL}: connection refused; {TWO_URL}: DEADLINE_EXCEEDED"
    )
    assert str(harness.endpoint_set) == "http://a:1"
    assert harness.runtime.did == [
        (act, url) for url in (ONE_URL, TWO_URL) for act in ("open", "close")
    ]


@pytest.mark.parametrize("outcome", [StatusResponse(), AttemptFailed(Code.PERMISSION_DENIED, "")])
def test_one_reachable_endpoint_is_enough(outcome: Any) -> None:
    harness = DiscoveryHarness(discovery_srv="example.com")
    flow, _ = start_check(harness)
    flow.throw(UNREACHABLE)
    with pytest.raises(StopIteration):
        flow.throw(outcome) if isinstance(outcome, AttemptFailed) else flow.send(outcome)
    assert str(harness.endpoint_set) == f"{ONE_URL}, {TWO_URL}"


def test_closing_the_client_ends_discovery() -> None:
    harness = DiscoveryHarness(discovery_srv="example.com")
    flow, _ = start_check(harness)
    harness.channel.close()
    with pytest.raises(ClientClosed):
        flow.throw(UNREACHABLE)


@pytest.mark.parametrize("is_insecure", [None, True])
def test_a_domain_with_tls_records_is_never_used_in_plaintext(is_insecure: bool | None) -> None:
    harness = DiscoveryHarness(discovery_srv="example.com", insecure_discovery=is_insecure)
    with pytest.raises(StopIteration) as stop:
        respond(harness.discovery.once(), [[ONE]])
    assert stop.value.value == (Endpoint(ONE_URL),)
    with pytest.raises(DiscoveryFailed, match="TLS is required"):  # nor by a later sync
        respond(harness.discovery.once(), [[], [ONE]])


@pytest.mark.parametrize(
    "settings", [{"server_name": "a", "insecure_discovery": True}, {"insecure_discovery": False}]
)
def test_a_client_that_requires_tls_rejects_plaintext_records(settings: dict[str, Any]) -> None:
    harness = DiscoveryHarness(discovery_srv="example.com", **settings)
    with pytest.raises(DiscoveryFailed, match=r"only plaintext SRV records, but TLS is required"):
        respond(harness.discovery.once(), [[], [ONE]])


def start_refresh(harness: DiscoveryHarness) -> Any:
    """Discover a TLS endpoint, and return the flow of the next refresh."""
    with pytest.raises(StopIteration):
        respond(harness.discovery.once(), [[ONE]])
    flows: list[Any] = []
    harness.runtime.spawn = lambda flow, _: flows.append(flow)
    dispatcher = harness.channel.dispatcher
    harness.channel.pool.resolver.poll(dispatcher.clock() + 60)
    dispatcher.run()
    return flows[0]


def test_a_refresh_does_not_replace_tls_with_plaintext() -> None:
    harness = DiscoveryHarness(discovery_srv="example.com")
    flow = start_refresh(harness)
    assert next(flow).name == "_etcd-client-ssl._tcp.example.com"
    assert flow.send([]).name == "_etcd-client._tcp.example.com"
    with pytest.raises(StopIteration):
        flow.send([ONE])
    assert str(harness.endpoint_set) == ONE_URL


def test_a_refresh_in_flight_does_not_undo_set_endpoints() -> None:
    harness = DiscoveryHarness(discovery_srv="example.com")
    flow = start_refresh(harness)
    assert isinstance(next(flow), LookUp)
    harness.endpoint_set.change("a:1", "set")
    with pytest.raises(StopIteration):
        flow.send([ONE])
    assert str(harness.endpoint_set) == "http://a:1"


def test_nothing_runs_in_the_background_unless_configured() -> None:
    assert not DiscoveryHarness().discovery.runs_in_background
    assert DiscoveryHarness(sync_interval=1).discovery.runs_in_background
    assert DiscoveryHarness(discovery_srv="example.com").discovery.runs_in_background
