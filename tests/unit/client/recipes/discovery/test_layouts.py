"""Instance layouts, checked against the examples that each framework publishes."""

import json
from typing import Any

import pytest

from etcd_pinwheel import InvalidArgument
from etcd_pinwheel.client.recipes.discovery.instance import Instance, check_instance
from etcd_pinwheel.client.recipes.discovery.layouts import (
    GoZeroLayout,
    KratosLayout,
    Layout,
    OwnLayout,
    SkyDnsLayout,
    TraefikLayout,
)

WEB = Instance("web-1", "10.0.0.7:8080", {"zone": "a", "cores": 4}, 3)


def written(layout: Layout, service: str = "web") -> dict[str, Any]:
    """Return the keys of an instance, and their values as their readers see them."""
    values = layout.write(service, WEB, 0x7B)
    assert all(key.startswith(layout.prefix(service)) for key in values)
    return {key: json.loads(v) if v[0] == "{" else v for key, v in values.items()}


def test_go_grpc() -> None:
    """``Update`` of go.etcd.io/etcd/client/v3/naming/endpoints/internal."""
    facts = {"weight": 3, "metadata": {"zone": "a", "cores": 4}}
    expected = {"Op": 0, "Addr": "10.0.0.7:8080", "Metadata": facts}
    assert written(OwnLayout()) == {"services/web/web-1/7b": expected}


def test_kratos() -> None:
    """``ServiceInstance`` of go-kratos, with string-only metadata (selector/default_node.go)."""
    assert written(KratosLayout(version="v1")) == {
        "/microservices/web/web-1": {
            "id": "web-1",
            "name": "web",
            "version": "v1",
            "metadata": {"zone": "a", "cores": "4", "weight": "300"},
            "endpoints": ["grpc://10.0.0.7:8080?isSecure=false"],
            "weight": 3,  # not for go-kratos, which ignores it
        }
    }


@pytest.mark.parametrize(
    ("metadata", "weight"), [({}, 3), ({"zone": "a"}, 3), ({"zone": "a", "weight": "50"}, 0.5)]
)
def test_kratos_keeps_the_metadata_as_it_was(metadata: dict[str, str], weight: float) -> None:
    """A ``weight`` field in the instance's metadata takes precedence, as in go-kratos."""
    instance = Instance("x", "10.0.0.8:80", metadata, 3)
    ((key, value),) = KratosLayout().write("web", instance, 0x7B).items()
    found = KratosLayout().read("web", key, value.encode())
    assert found is not None
    assert (found[0].metadata, found[0].weight) == (metadata, weight)


def test_go_zero() -> None:
    """``makeEtcdKey`` of go-zero's core/discov, with the lease as a decimal number."""
    assert written(GoZeroLayout(), "user.rpc") == {"user.rpc/123": "10.0.0.7:8080"}


def test_skydns() -> None:
    """``Service`` of CoreDNS's plugin/etcd/msg; the domain is reversed."""
    expected = {"host": "10.0.0.7", "port": 8080, "weight": 3, "ttl": 5}
    layout = SkyDnsLayout()
    assert written(layout, "Web.example.org.") == {"/skydns/org/example/web/7b": expected}


def test_traefik() -> None:
    """Traefik's documentation of its KV providers; the index is any number (traefik/paerser)."""
    servers = "traefik/http/services/web/loadBalancer/servers"
    url = "http://10.0.0.7:8080"
    assert written(TraefikLayout()) == {f"{servers}/123/url": url, f"{servers}/123/weight": "3"}
    with pytest.raises(InvalidArgument):
        TraefikLayout().prefix("a/b")


@pytest.mark.parametrize(
    "layout", [OwnLayout(), KratosLayout(), GoZeroLayout(), SkyDnsLayout(), TraefikLayout()]
)
def test_layout_round_trip(layout: Layout) -> None:
    pairs = layout.write("web", WEB, 0x7B).items()
    found = [layout.read("web", key, value.encode()) for key, value in pairs]
    instance, is_leaving = found[0]  # type: ignore[misc]
    assert (instance.address, is_leaving) == (WEB.address, False)


@pytest.mark.parametrize("weight", [0, 3])
@pytest.mark.parametrize("layout", [OwnLayout(), SkyDnsLayout(), TraefikLayout()])
def test_leaving_is_marked_at_any_weight(layout: Layout, weight: int) -> None:
    """Otherwise a watcher would assume a crash, and might keep the instance as stale."""
    instance = Instance(WEB.id, WEB.address, weight=weight)
    key, value = next(iter(layout.write("web", instance, 0x7B, leaving=True).items()))
    assert key in layout.write("web", WEB, 0x7B), "the same key"
    found = layout.read("web", key, value.encode())
    assert found is not None
    assert (found[0].address, found[1]) == (WEB.address, True)


@pytest.mark.parametrize("layout", [GoZeroLayout(), SkyDnsLayout(), TraefikLayout()])
def test_no_key_if_weight_0_is_unsupported(layout: Layout) -> None:
    """CoreDNS treats 0 as unset, which means 100 (plugin/backend_lookup.go)."""
    idle = Instance("idle", "10.0.0.9:80", weight=0)
    assert layout.write("web", idle, 0x7B) == {}


@pytest.mark.parametrize(
    ("written", "weight"),
    [
        (3, 3),
        (0, 0),
        (0.5, 0.5),
        ("1.5", 1.5),
        ("3", 3),
        (None, 1),
        ("heavy", 1),
        ([2], 1),
        (False, 1),
        (float("nan"), 1),
        (float("inf"), 1),
        (10**400, 1),
    ],
)
def test_third_party_weights(written: Any, weight: float) -> None:
    value = json.dumps({"Op": 0, "Addr": "10.0.0.8:80", "Metadata": {"weight": written}})
    found = OwnLayout().read("web", "services/web/x", value.encode())
    assert found is not None
    assert found[0].weight == weight


@pytest.mark.parametrize(
    ("metadata", "weight"), [({}, 1), ({"weight": "50"}, 0.5), ({"weight": "0"}, 0)]
)
def test_kratos_weights_are_scaled_by_100(metadata: dict[str, str], weight: float) -> None:
    """The default weight in go-kratos is 100 (selector/node/direct/direct.go)."""
    endpoints = ["grpc://10.0.0.8:80"]
    value = {"id": "x", "name": "web", "metadata": metadata, "endpoints": endpoints}
    found = KratosLayout().read("web", "/microservices/web/x", json.dumps(value).encode())
    assert found is not None
    assert found[0].weight == weight
    again = KratosLayout().write("web", Instance("x", "10.0.0.8:80", weight=2), 0x7B)
    assert json.loads(again["/microservices/web/x"])["metadata"] == {"weight": "200"}


def test_coredns_has_no_weight_of_0() -> None:
    value = b'{"host": "10.0.0.8", "port": 80, "weight": 0}'
    found = SkyDnsLayout().read("web", "/skydns/web/7b", value)
    assert found == (Instance("10.0.0.8:80", "10.0.0.8:80"), False)


def test_go_registrations_are_read() -> None:
    value = b'{"Op":0,"Addr":"10.0.0.8:80","Metadata":{"zone":"b"}}'
    found = OwnLayout().read("web", "services/web/10.0.0.8:80", value)
    assert found == (Instance("10.0.0.8:80", "10.0.0.8:80", {"zone": "b"}), False)
    value = b'{"Op":0,"Addr":"10.0.0.8:80","Metadata":null}'
    found = OwnLayout().read("web", "services/web/x", value)
    assert found == (Instance("x", "10.0.0.8:80"), False)


@pytest.mark.parametrize(
    ("layout", "service", "key", "value"),
    [
        (OwnLayout(), "a", "services/a/b/10.0.0.1:80/7b", b'{"Addr": "10.0.0.1:80"}'),
        (OwnLayout(), "a", "services/a/b/10.0.0.1:80", b'{"Addr": "10.0.0.1:80"}'),
        (KratosLayout(), "a", "/microservices/a/b/c", b'{"id": "c", "name": "a/b"}'),
        (GoZeroLayout(), "a", "a/b/123", b"10.0.0.1:80"),
        (SkyDnsLayout(), "org", "/skydns/org/example/7b", b'{"host": "10.0.0.1"}'),
        (TraefikLayout(), "a", "traefik/http/services/a/loadBalancer/servers/1/weight", b"1"),
    ],
)
def test_keys_of_other_services_are_left_out(
    layout: Layout, service: str, key: str, value: bytes
) -> None:
    assert key.startswith(layout.prefix(service))
    assert layout.read(service, key, value) is None


def test_invalid_instances_are_rejected() -> None:
    wrong = {"x": {1}}  # A set is not JSON-serializable.
    for arguments in (("", None, 1), ("a/b", None, 1), (None, wrong, 1), (None, None, -1)):
        with pytest.raises(InvalidArgument):
            check_instance("10.0.0.7:80", *arguments)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="host:port"):
        Instance("a", "no port")
    ipv6 = check_instance("[fe80::1]:80", None, None, 1)
    assert (ipv6.host, ipv6.port) == ("fe80::1", 80)
