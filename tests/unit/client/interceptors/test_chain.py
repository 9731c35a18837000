"""The data that the application's interceptors see and can change."""

import math

import pytest

from etcd_pinwheel import ConnectionLost, InvalidArgument, NotSent, PermissionDenied, Txn, get
from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Delivery
from etcd_pinwheel.client.interceptors.api import to_interceptors
from etcd_pinwheel.client.operations import kv, txn
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import (
    PutRequest,
    PutResponse,
    RangeRequest,
    RangeResponse,
    TxnResponse,
)
from tests.support.client.harness import A, B, C, ClientHarness
from tests.support.client.interceptors import interceptor, raising
from tests.support.client.scripted_call import BROKEN, DONE, NOT_SENT, OK
from tests.support.client.unreliable_store import Fate, UnreliableStore

both_levels = pytest.mark.parametrize("per_attempt", [False, True], ids=["call", "attempt"])


def scene_with(*interceptors, policy="round_robin", **settings):
    return ClientHarness(policy, A, B, C, interceptors=interceptors, **settings)


def read(harness, *outcomes):
    return harness.script(harness.call.invoke(rpcs.KV_RANGE, RangeRequest(key=b"k")), *outcomes)


def logging_to(log, name, *, per_attempt=False):
    return interceptor(
        per_attempt=per_attempt,
        before=lambda call: log.append(f">{name}"),
        after=lambda call, response, error: log.append(f"<{name}"),
    )


def test_per_call_interceptors_surround_all_attempts():
    log = []
    harness = scene_with(
        logging_to(log, "x", per_attempt=True),
        logging_to(log, "a"),
        logging_to(log, "y", per_attempt=True),
        logging_to(log, "b"),
    )
    assert read(harness, NOT_SENT, OK) == OK
    assert " ".join(log) == ">a >b >x >y <y <x >x >y <y <x <b <a"


def test_each_level_sees_the_endpoint_and_the_outcome():
    calls, attempts = [], []

    def recorder(seen):
        return lambda call, response, error: seen.append(
            (call.endpoint, call.attempt, response, type(error))
        )

    harness = scene_with(
        interceptor(after=recorder(calls)), interceptor(after=recorder(attempts), per_attempt=True)
    )
    with pytest.raises(ConnectionLost):
        harness.script(kv.put(harness.call, "k"), NOT_SENT, BROKEN)
    first, second = (send.subchannel.url for send in harness.sent)
    assert attempts == [(first, 1, None, AttemptFailed), (second, 2, None, AttemptFailed)]
    assert calls == [(second, 2, None, ConnectionLost)]


@both_levels
def test_changes_are_sent_and_do_not_add_up(per_attempt):
    def before(call):
        call.request.key += b"!"
        call.metadata["X-Count"] = call.metadata.get("x-count", "") + "1"

    harness = scene_with(interceptor(before=before, per_attempt=per_attempt))
    request = RangeRequest(key=b"k")
    harness.script(harness.call.invoke(rpcs.KV_RANGE, request), NOT_SENT, OK)
    assert [(s.request.key, s.metadata) for s in harness.sent] == [(b"k!", (("x-count", "1"),))] * 2
    assert request.key == b"k"


@both_levels
def test_an_interceptor_can_respond_without_sending(per_attempt):
    harness = scene_with(interceptor(before=lambda call: OK, per_attempt=per_attempt))
    assert read(harness) == OK
    assert harness.sent == []
    assert [harness.channel.pool.current[url].in_flight for url in (A, B, C)] == [0, 0, 0]


def test_an_interceptor_can_replace_an_error_with_a_response():
    def intercept(call, proceed):
        try:
            return (yield from proceed(call))
        except PermissionDenied:
            return RangeResponse(count=42)

    denied = AttemptFailed(Code.PERMISSION_DENIED, "etcdserver: permission denied")
    assert read(scene_with(interceptor(intercept=intercept)), denied).count == 42


def sleeping(seconds, per_attempt):
    def intercept(call, proceed):
        yield from call.sleep(seconds)
        return (yield from proceed(call))

    return interceptor(intercept=intercept, per_attempt=per_attempt)


@both_levels
def test_a_wait_counts_toward_the_timeout(per_attempt):
    harness = scene_with(sleeping(2, per_attempt))
    harness.script(kv.put(harness.call, "k"), DONE)
    assert [send.timeout_seconds for send in harness.sent] == [pytest.approx(3)]


@both_levels
@pytest.mark.parametrize("seconds", [5, math.inf])
def test_a_wait_beyond_the_timeout_fails_at_once(per_attempt, seconds):
    harness = scene_with(sleeping(seconds, per_attempt))
    started = harness.now
    with pytest.raises(NotSent, match="exceeds the timeout"):
        read(harness)
    assert (harness.now, harness.sent) == (started, [])


def test_an_injected_failure_is_retried_like_a_real_one():
    def before(call):
        if call.attempt <= 2:
            raise AttemptFailed(Code.UNAVAILABLE, "injected", Delivery.NOT_SENT)

    harness = scene_with(interceptor(before=before, per_attempt=True))
    assert harness.script(kv.put(harness.call, "k"), DONE).revision == DONE.header.revision
    assert len(harness.sent) == 1


@pytest.mark.parametrize(
    ("delivery", "expected"), [(Delivery.NOT_SENT, NotSent), (Delivery.UNKNOWN, ConnectionLost)]
)
def test_a_failure_injected_per_call_is_final(delivery, expected):
    injected = AttemptFailed(Code.UNAVAILABLE, "injected", delivery)
    with pytest.raises(expected) as caught:
        read(scene_with(interceptor(before=raising(injected))))
    assert caught.value.__cause__ is injected


@both_levels
@pytest.mark.parametrize("hook", ["before", "after", "intercept"])
def test_an_exception_reaches_the_caller_and_is_not_retried(per_attempt, hook):
    bug = KeyError("bug")
    harness = scene_with(interceptor(per_attempt=per_attempt, **{hook: raising(bug)}))
    with pytest.raises(KeyError) as caught:
        read(harness, OK)
    assert caught.value is bug
    assert not hasattr(bug, "__notes__")
    assert len(harness.sent) == (hook == "after")
    assert [harness.channel.pool.current[url].in_flight for url in (A, B, C)] == [0, 0, 0]


def test_after_sees_an_interrupt():
    seen = []
    harness = scene_with(interceptor(after=lambda call, response, error: seen.append(type(error))))
    with pytest.raises(KeyboardInterrupt):
        read(harness, KeyboardInterrupt())
    assert seen == [KeyboardInterrupt]


def forgets_to_return(call, proceed):
    yield from proceed(call)


@both_levels
@pytest.mark.parametrize(
    ("hooks", "message"),
    [
        ({"intercept": forgets_to_return}, "Custom must return a RangeResponse; got NoneType"),
        ({"before": lambda call: PutResponse()}, "must return a RangeResponse; got PutResponse"),
        ({"before": lambda call: setattr(call, "request", PutRequest())}, "got PutRequest"),
        ({"before": lambda call: setattr(call, "rpc", rpcs.KV_PUT)}, "must not change the RPC"),
    ],
)
def test_a_message_of_the_wrong_type_is_reported(per_attempt, hooks, message):
    with pytest.raises(TypeError, match=message):
        read(scene_with(interceptor(per_attempt=per_attempt, **hooks)), OK)


async def asynchronous(call): ...


@pytest.mark.parametrize(
    ("value", "message"),
    [
        (interceptor(), "must be a list"),
        ([type(interceptor())], "must be an Interceptor instance"),
        ([interceptor(before=asynchronous)], "Custom.before must not be async"),
        ([interceptor(after=forgets_to_return)], "Custom.after must not yield"),
    ],
)
def test_invalid_interceptors_are_rejected(value, message):
    with pytest.raises(InvalidArgument, match=message):
        to_interceptors(value)


def test_interceptors_see_the_full_keys_of_a_namespace():
    keys = []
    harness = scene_with(interceptor(before=lambda call: keys.append(call.request.key)))
    harness.script(kv.put(harness.call.within(b"ns/"), "k"), DONE)
    assert keys == [b"ns/k"]


def test_an_exactly_once_write_is_one_call_with_several_attempts():
    calls, attempts, store = [], [], UnreliableStore()

    def before(call):
        calls.append(call.rpc.name)
        call.metadata["x-tenant"] = "acme"

    harness = scene_with(
        interceptor(before=before),
        interceptor(before=lambda call: attempts.append(call.rpc.name), per_attempt=True),
    )
    flow = kv.put(harness.call, "k", retry="exactly_once")
    harness.run_flow(flow, lambda send: store.serve(send, Fate.ANSWERED))
    assert (calls, attempts) == (["Put"], ["LeaseGrant", "Txn", "Txn"])
    assert {send.metadata for send in harness.sent} == {(("x-tenant", "acme"),)}


@pytest.mark.parametrize("policy", ["round_robin", "health_aware", "pinned_single", "pinned_multi"])
@pytest.mark.parametrize("retry", ["safe", "at_least_once", "exactly_once"])
@pytest.mark.parametrize("failure", [NOT_SENT, BROKEN])
def test_an_observer_changes_no_decision(policy, retry, failure):
    def run(*interceptors):
        harness = scene_with(*interceptors, policy=policy, retry=retry)
        try:
            harness.script(txn.commit(harness.call, Txn().then(get("k"))), failure, TxnResponse())
            outcome = None
        except (NotSent, ConnectionLost) as error:
            outcome = str(error)
        return outcome, [(send.subchannel.url, send.timeout_seconds) for send in harness.sent]

    assert run(interceptor(), interceptor(per_attempt=True)) == run()
