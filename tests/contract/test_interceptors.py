"""Interceptors and custom balancers, through the public API."""

from contextvars import ContextVar

import pytest

from etcd_pinwheel import BalancingPolicy, InvalidArgument, NotSent, OutcomeUnknown
from etcd_pinwheel.balancers import Connected, RoundRobin
from etcd_pinwheel.client.balancing import ROUND_ROBIN_TABLE, QuorumBackoff
from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Delivery
from etcd_pinwheel.client.metadata import MAX_METADATA_BYTES
from tests.support.client.interceptors import interceptor, raising
from tests.support.contract import BRIEF, DEADLINE, TTL
from tests.support.waiting import eventually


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


def raising_once(error):
    """Return a hook that raises ``error`` on its first call."""
    errors = [error]

    def hook(*_):
        if errors:
            raise errors.pop()

    return hook


def open_watch(etcd, direct):
    with etcd.watch("k") as watch:
        direct.put("k", "v")
        assert watch.next_event(DEADLINE).value == b"v"


def renew_lease(etcd, direct):
    assert etcd.leases.keep_alive_once(direct.leases.grant(TTL).id) > 0


each_stream = pytest.mark.parametrize("use_stream", [open_watch, renew_lease])


@each_stream
@pytest.mark.parametrize("error", [KeyError, InvalidArgument])
def test_a_stream_survives_an_interceptors_exception(
    client_with, direct, logged, use_stream, error
):
    use_stream(client_with(interceptor(on_stream=raising_once(error("bug")))), direct)
    assert "interceptor_failed" in [line["event"] for line in logged]


@each_stream
@pytest.mark.parametrize("method", ["pick", "done"])
def test_a_stream_survives_a_balancers_exception(
    connect, server, direct, logged, use_stream, method
):
    policy = policy_with_bug(method, raising_once(KeyError("bug")))
    use_stream(connect([server.endpoint], balancer=policy), direct)
    assert "balancer_failed" in [line["event"] for line in logged]


def test_a_watch_that_cannot_open_names_the_exception(client_with):
    etcd = client_with(interceptor(on_stream=raising(KeyError("bug"))))

    def message():
        with pytest.raises(NotSent) as caught, etcd.watch("k", timeout=BRIEF):
            pass
        return str(caught.value)

    eventually(lambda: "KeyError('bug')" in message())


def test_a_shared_stream_has_an_empty_context(client_with, direct):
    request_id, seen = ContextVar("request_id", default=None), []
    request_id.set("42")
    open_watch(client_with(interceptor(on_stream=lambda _: seen.append(request_id.get()))), direct)
    assert seen == [None]


def test_closing_logs_an_exception_and_releases_the_rest(client_with, direct, logged):
    def before(call):
        if call.rpc.name == "LeaseRevoke" and first.id == call.request.ID:
            raise KeyError("bug")

    etcd = client_with(interceptor(before=before))
    first, second = (etcd.lease(TTL).open() for _ in range(2))
    etcd.put("k", "v", lease=second.id)
    etcd.close()
    assert direct.get("k") is None
    assert "interceptor_failed" in [line["event"] for line in logged]


def policy_with_bug(method, bug=None):
    bug = bug or raising(KeyError("bug"))

    class Buggy:
        def __init__(self, random, options):
            self._inner = RoundRobin(random)

        def __getattr__(self, name):
            def call(first, *rest):
                if name == method and (name != "update" or isinstance(first, Connected)):
                    bug()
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
