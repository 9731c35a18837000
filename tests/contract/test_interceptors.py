"""Interceptors and custom balancers, through the public API."""

import threading

import pytest

from etcd_pinwheel import BalancingPolicy, NotSent, OutcomeUnknown
from etcd_pinwheel.balancers import Connected, RoundRobin
from etcd_pinwheel.client.balancing import ROUND_ROBIN_TABLE, QuorumBackoff
from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Delivery
from etcd_pinwheel.client.metadata import MAX_METADATA_BYTES
from tests.support.client.interceptors import interceptor, raising
from tests.support.contract import BRIEF, DEADLINE, TTL, eventually


@pytest.fixture
def client_with(connect, server):
    return lambda *interceptors: connect([server.endpoint], interceptors=interceptors)


def test_requests_and_responses_can_be_changed(client_with, direct):
    def intercept(call, proceed):
        yield from call.sleep(BRIEF)
        call.request.value = yield from call.run_blocking(call.request.value.upper)
        response = yield from proceed(call)
        response.header.revision = 42
        return response

    assert client_with(interceptor(intercept=intercept)).put("k", "value").revision == 42
    assert direct.get("k").text == "VALUE"


@pytest.mark.parametrize("per_attempt", [False, True])
def test_a_response_that_an_interceptor_keeps_is_not_changed(client_with, direct, per_attempt):
    cache = {}
    caching = interceptor(
        before=lambda call: cache.get(call.request.key),
        after=lambda call, response, error: cache.setdefault(call.request.key, response),
        per_attempt=per_attempt,
    )
    direct.put("app/color", "blue")
    app = client_with(caching).namespace("app/")
    assert [app.get("color").key for _ in range(3)] == [b"color"] * 3


def test_an_injected_lost_response(client_with, direct):
    def after(call, response, error):
        if call.attempt == 1 and direct.count("k"):
            raise AttemptFailed(Code.UNAVAILABLE, "injected", Delivery.UNKNOWN)

    etcd = client_with(interceptor(after=after, per_attempt=True))
    etcd.put("k", "1", retry="exactly_once")
    assert direct.get("k").version == 1
    with pytest.raises(OutcomeUnknown, match="injected"):
        etcd.put("k", "2")
    assert direct.get("k").version == 2


def test_the_largest_metadata_is_accepted(client_with):
    metadata = {"x": "~" * (MAX_METADATA_BYTES - 33)}
    assert client_with().with_options(metadata=metadata).count("k") == 0


def test_every_stream_has_a_hook(client_with, server):
    opened = []
    etcd = client_with(interceptor(on_stream=lambda c: opened.append((c.rpc.name, c.endpoint))))
    with etcd.watch("k"):
        etcd.leases.keep_alive_once(etcd.leases.grant(TTL).id)
        assert b"".join(etcd.maintenance.snapshot_chunks())
    url = f"http://{server.endpoint}"
    assert set(opened) == {("Watch", url), ("LeaseKeepAlive", url), ("Snapshot", url)}


@pytest.mark.parametrize("per_attempt", [False, True])
@pytest.mark.parametrize("error_class", [KeyError, TypeError, ValueError, TimeoutError])
def test_an_exception_keeps_its_type(client_with, per_attempt, error_class):
    etcd = client_with(interceptor(before=raising(error_class("bug")), per_attempt=per_attempt))
    with pytest.raises(error_class, match="bug") as caught:
        etcd.get("k")
    assert type(caught.value) is error_class


def test_yielding_anything_else_is_reported(client_with):
    def intercept(call, proceed):
        return (yield proceed(call))

    with pytest.raises(TypeError, match="yield from"):
        client_with(interceptor(intercept=intercept)).get("k")


def test_an_exception_in_a_background_stream_is_logged(client_with, logged):
    failed = threading.Event()

    def on_stream(call):
        if not failed.is_set():
            failed.set()
            raise KeyError("bug")

    etcd = client_with(interceptor(on_stream=on_stream))
    with etcd.watch("k") as watch:
        etcd.put("k", "v")
        assert watch.next_event(DEADLINE).value == b"v"
    assert "interceptor_failed" in [line["event"] for line in logged]


def policy_with_bug(method):
    class Buggy:
        def __init__(self, random, options):
            self._inner = RoundRobin(random)

        def __getattr__(self, name):
            def call(first, *rest):
                if name == method and (name != "update" or isinstance(first, Connected)):
                    raise KeyError("bug")
                return getattr(self._inner, name)(first, *rest)

            return call

    return BalancingPolicy(Buggy, ROUND_ROBIN_TABLE, QuorumBackoff)


@pytest.mark.parametrize("method", ["pick", "done"])
def test_a_balancers_exception_reaches_the_caller(connect, server, method):
    with pytest.raises(KeyError, match="bug"):
        connect([server.endpoint], balancer=policy_with_bug(method)).get("k")


def test_a_balancers_exception_in_the_background_is_logged_and_chained(connect, server, logged):
    etcd = connect([server.endpoint], balancer=policy_with_bug("update"))

    def cause():
        with pytest.raises(NotSent) as caught:
            etcd.get("k", timeout=BRIEF)
        return caught.value.__cause__

    assert isinstance(eventually(cause), KeyError)
    eventually(lambda: "balancer_failed" in [line["event"] for line in logged])
