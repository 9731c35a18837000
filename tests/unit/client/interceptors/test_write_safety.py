"""An interceptor cannot get a write retried, or reported as not applied, if it may have been."""

from contextlib import suppress
from dataclasses import dataclass

import pytest

from etcd_pinwheel import (
    ClientClosed,
    ConnectionLost,
    InvalidArgument,
    NotSent,
    OutcomeUnknown,
    Refused,
    Txn,
    get,
)
from etcd_pinwheel.client.error_handler.classification import MAY_HAVE_BEEN_APPLIED
from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Delivery
from etcd_pinwheel.client.operations import kv, txn
from etcd_pinwheel.protos import errors
from etcd_pinwheel.protos.etcdserverpb import PutRequest
from tests.support.client.harness import A, B, C, ClientHarness
from tests.support.client.interceptors import interceptor, raising
from tests.support.client.scripted_call import BROKEN, DONE, NOT_SENT
from tests.support.client.unreliable_store import NO_LEADER, Fate, UnreliableStore
from tests.support.effort import scaled

POLICIES = ["round_robin", "health_aware", "pinned_single", "pinned_multi"]
both_levels = pytest.mark.parametrize("per_attempt", [False, True], ids=["call", "attempt"])


def scene_with(*interceptors, policy="health_aware", **settings):
    return ClientHarness(policy, A, B, C, interceptors=interceptors, **settings)


def write(harness, *outcomes):
    return harness.script(kv.put(harness.call, "k"), *outcomes)


def not_sent():
    return NotSent("denied", code=Code.UNAVAILABLE)


DENIALS = {
    "NotSent": not_sent,
    "Refused": lambda: Refused("denied", code=Code.ABORTED),
    "InvalidArgument": lambda: InvalidArgument("denied"),
    "AttemptFailed": lambda: AttemptFailed(Code.UNAVAILABLE, "denied", Delivery.NOT_SENT),
}
SENT = {
    "applied": lambda: DONE,
    "broken": lambda: BROKEN,
    "interrupted": KeyboardInterrupt,
    "closed": lambda: ClientClosed("closed"),
}


@both_levels
@pytest.mark.parametrize("outcome", SENT)
@pytest.mark.parametrize("denial", DENIALS)
def test_a_sent_write_cannot_be_denied(per_attempt, outcome, denial):
    harness = scene_with(interceptor(after=raising(DENIALS[denial]()), per_attempt=per_attempt))
    with pytest.raises(OutcomeUnknown, match=MAY_HAVE_BEEN_APPLIED):
        write(harness, SENT[outcome]())
    assert len(harness.sent) == 1


@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("outcome", [DONE, BROKEN], ids=["applied", "broken"])
@pytest.mark.scaled
def test_no_injected_failure_gets_a_sent_write_resent(policy, outcome):
    deliveries = (None, *Delivery)
    for number, row in enumerate(errors.BY_TEXT.values()):
        for delivery in scaled([deliveries[number % len(deliveries)]], deliveries):
            failure = AttemptFailed(row.wire_code, row.text, delivery)
            harness = scene_with(
                interceptor(after=raising(failure), per_attempt=True), policy=policy
            )
            with pytest.raises(OutcomeUnknown):
                write(harness, outcome)
            assert len(harness.sent) == 1, (row.text, delivery)


def test_changing_the_failure_in_place_does_not_help():
    def after(call, response, error):
        error.delivery = Delivery.NOT_SENT

    harness = scene_with(interceptor(after=after, per_attempt=True))
    with pytest.raises(ConnectionLost):
        write(harness, BROKEN)
    assert len(harness.sent) == 1


@both_levels
def test_a_rejected_second_try_does_not_hide_the_first(per_attempt):
    def intercept(call, proceed):
        with suppress(AttemptFailed, OutcomeUnknown):
            return (yield from proceed(call))
        return (yield from proceed(call))

    harness = scene_with(interceptor(intercept=intercept, per_attempt=per_attempt))
    with pytest.raises(OutcomeUnknown):
        write(harness, BROKEN, AttemptFailed(Code.NOT_FOUND, errors.LEASE_NOT_FOUND.text))


@both_levels
def test_one_interceptor_cannot_mislead_another(per_attempt):
    def retry_if_not_sent(call, proceed):
        with suppress(NotSent):
            return (yield from proceed(call))
        return (yield from proceed(call))

    harness = scene_with(
        interceptor(intercept=retry_if_not_sent, per_attempt=per_attempt),
        interceptor(after=raising(not_sent()), per_attempt=per_attempt),
    )
    with pytest.raises(OutcomeUnknown):
        write(harness, DONE)
    assert len(harness.sent) == 1


def test_a_denial_before_a_retry_does_not_hide_an_earlier_attempt():
    def before(call):
        if call.attempt > 1:
            raise not_sent()

    harness = scene_with(interceptor(before=before, per_attempt=True), retry="at_least_once")
    with pytest.raises(OutcomeUnknown) as caught:
        write(harness, BROKEN)
    assert isinstance(caught.value.__cause__, NotSent)


@both_levels
def test_the_applications_own_exception_gets_one_note(per_attempt):
    failing = interceptor(after=raising(KeyError("bug")), per_attempt=per_attempt)
    with pytest.raises(KeyError) as caught:
        write(scene_with(interceptor(), failing, interceptor(per_attempt=True)), DONE)
    assert caught.value.__notes__ == [f"/etcdserverpb.KV/Put: {MAY_HAVE_BEEN_APPLIED}"]


def test_an_exactly_once_write_cannot_be_denied_after_a_bug_in_an_attempt():
    store = UnreliableStore()

    def after(call, response, error):
        if store.get(b"k"):
            raise KeyError("bug")

    harness = scene_with(
        interceptor(after=raising(not_sent())), interceptor(after=after, per_attempt=True)
    )
    with pytest.raises(OutcomeUnknown):
        harness.run_flow(
            kv.put(harness.call, "k", retry="exactly_once"),
            lambda send: store.serve(send, Fate.ANSWERED),
        )


@pytest.mark.parametrize("denial", [InvalidArgument("bad metadata"), not_sent()], ids=repr)
def test_an_exactly_once_write_cannot_be_denied_in_a_follow_up_request(denial):
    store = UnreliableStore()

    def before(call):
        if store.get(b"k"):
            raise denial

    def after(call, response, error):
        if store.get(b"k"):
            raise AttemptFailed(Code.UNAVAILABLE, "lost", Delivery.UNKNOWN)

    harness = scene_with(interceptor(before=before, after=after, per_attempt=True))
    with pytest.raises(OutcomeUnknown):
        harness.run_flow(
            kv.put(harness.call, "k", retry="exactly_once"),
            lambda send: store.serve(send, Fate.ANSWERED),
        )


def test_a_frozen_exception_gets_the_note():
    @dataclass(frozen=True)
    class Frozen(Exception):
        pass

    harness = scene_with(interceptor(after=raising(Frozen())))
    with pytest.raises(Frozen, match=MAY_HAVE_BEEN_APPLIED):
        harness.script(kv.put(harness.call, "k"), BROKEN)


def add_put(call):
    call.request.success.add(request_put=PutRequest(key=b"k"))


@pytest.mark.parametrize(
    ("per_attempt", "retry"), [(False, "safe"), (True, "safe"), (True, "exactly_once")]
)
def test_a_read_that_was_turned_into_a_write_is_not_retried(per_attempt, retry):
    harness = scene_with(interceptor(before=add_put, per_attempt=per_attempt), retry=retry)
    with pytest.raises(ConnectionLost, match=MAY_HAVE_BEEN_APPLIED):
        harness.script(txn.commit(harness.call, Txn().then(get("k"))), BROKEN)
    assert len(harness.sent) == 1


@both_levels
@pytest.mark.parametrize("outcome", [NOT_SENT, NO_LEADER], ids=["not sent", "rejected"])
def test_a_write_that_was_not_applied_keeps_the_interceptors_error(per_attempt, outcome):
    denial = not_sent()
    with pytest.raises(NotSent) as caught:
        write(scene_with(interceptor(after=raising(denial), per_attempt=per_attempt)), outcome)
    assert caught.value is denial
