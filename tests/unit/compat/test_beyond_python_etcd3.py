"""Behavior that ``compat.etcd3`` adds to python-etcd3, which python-etcd3's tests cannot see."""

import queue
import sys
from ipaddress import ip_address
from typing import Any

import pytest

from etcd_pinwheel import NotSent, TimedOut, Tls
from etcd_pinwheel.compat import etcd3
from etcd_pinwheel.compat.etcd3 import calls
from etcd_pinwheel.compat.etcd3.endpoints import addresses


def test_install_does_not_replace_python_etcd3(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "etcd3", queue)
    with pytest.raises(RuntimeError, match="already imported"):
        etcd3.install()


@pytest.mark.parametrize(
    ("host", "found"),
    [
        ("etcd", [("etcd", 1)]),
        ("a, b:2,", [("a", 1), ("b", "2")]),
        (["a:2", "b"], [("a", "2"), ("b", 1)]),
        ("ipv4:10.0.0.1:2,10.0.0.2", [("10.0.0.1", "2"), ("10.0.0.2", 1)]),
        (ip_address("::1"), [("[::1]", 1)]),
        ("dns:///etcd", [("etcd", 1)]),
        ("::1,[::2],[::3]:2", [("[::1]", 1), ("[::2]", 1), ("[::3]", "2")]),
        ("unix:socket", [("unix:socket", 1)]),
    ],
)
def test_hosts(host: Any, found: Any) -> None:
    assert addresses(host, 1) == found


@pytest.mark.parametrize("wrong", [{"host": ""}, {"port": "http"}, {"host": "http://etcd"}])
def test_a_wrong_address_is_refused(wrong: Any) -> None:
    with pytest.raises(ValueError, match=r"endpoint|url"):
        etcd3.client(**wrong)


def test_variables_configure_the_client_but_supply_no_user(monkeypatch: pytest.MonkeyPatch) -> None:
    variables = {"BALANCER": "round_robin", "ENDPOINTS": "other:1", "CA": "ca.pem", "TOKEN": "t"}
    for name, value in variables.items():
        monkeypatch.setenv(f"ETCD_PINWHEEL_{name}", value)
    config = etcd3.client(connect_timeout=1).pinwheel.config
    assert (config.balancer, config.connect_timeout) == ("round_robin", 1)
    assert (config.endpoints[0].url, config.ca, config.token) == (
        "http://localhost:2379",
        None,
        None,
    )


def test_only_options_that_need_grpcio_are_passed_on() -> None:
    options = [("grpc.max_receive_message_length", -1), ("grpc.keepalive_time_ms", 9000)]
    assert etcd3.client(grpc_options=options[:1]).pinwheel.config.grpc_options == {}
    assert etcd3.client(grpc_options=options).pinwheel.config.grpc_options == dict(options[1:])


def test_the_default_order_is_not_sent(monkeypatch: pytest.MonkeyPatch) -> None:
    """etcd before 3.7 would load the whole range for it, whatever the limit."""
    client, sent = etcd3.client(), []
    monkeypatch.setattr(client, "_call_unary", lambda _, request: sent.append(request))
    for order in ("ascend", "descend"):
        client.get_prefix_response("a", sort_order=order, limit=1)
    assert [bool(each.sort_order) for each in sent] == [False, True]


# Failures


@pytest.mark.parametrize(
    ("timeout", "error", "attempts"),
    [(None, TimedOut, [5, 55]), (9, TimedOut, [5, 4]), (2, TimedOut, [2]), (None, NotSent, [5])],
)
def test_only_a_reached_member_gets_the_whole_timeout(
    timeout: Any, error: Any, attempts: Any
) -> None:
    made = []

    def attempt(timeout: float) -> None:
        made.append(timeout)
        raise error("no answer", code=0)

    with pytest.raises(error):
        calls.call_with_timeouts(attempt, timeout)
    assert made == attempts


def test_tls_arguments_are_never_ignored() -> None:
    with pytest.raises(ValueError, match="ca_cert is required"):
        etcd3.client("127.0.0.1", 1, cert_cert="client.pem", cert_key="client.key")
    with pytest.raises(ValueError, match="pass secure=True for TLS"):
        etcd3.Endpoint("127.0.0.1", 1, secure=False, creds=Tls())


def test_a_remote_host_gets_credentials_without_a_scheme() -> None:
    etcd3.client("127.1", 1, token="a.b.c").close()
