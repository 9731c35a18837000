"""Advice that an error adds to the server's text: that a write may have happened, and the fix."""

import copy
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import CallError, NoSpace, Txn
from etcd_pinwheel import get as get_op
from etcd_pinwheel import put as put_op
from etcd_pinwheel.client.error_handler.classification import ASK_DOCTOR, MAY_HAVE_BEEN_APPLIED
from etcd_pinwheel.client.interceptors.caller import Caller
from etcd_pinwheel.client.operations import kv, lease, txn
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Flow
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos.errors import Code
from tests.support.client.harness import A, ClientHarness

LATE = AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded")
BROKEN = AttemptFailed(Code.UNAVAILABLE, "Socket closed")
UNSENT = AttemptFailed(Code.UNAVAILABLE, "failed to connect to all addresses")
DENIED = AttemptFailed(Code.PERMISSION_DENIED, table.PERMISSION_DENIED.text)
REQUEST_TIMED_OUT = AttemptFailed(Code.UNAVAILABLE, table.TIMEOUT.text)
NO_LEADER = AttemptFailed(Code.UNAVAILABLE, table.NO_LEADER.text)
FULL = AttemptFailed(Code.RESOURCE_EXHAUSTED, table.NO_SPACE.text)

CALLS: dict[str, Callable[[Caller], Flow[Any]]] = {
    "put": lambda call: kv.put(call, "k", "v", timeout=1.0),
    "put at least once": lambda call: kv.put(call, "k", "v", retry="at_least_once", timeout=1.0),
    "delete": lambda call: kv.delete(call, "k", timeout=1.0),
    "transaction": lambda call: txn.commit(call, Txn().then(put_op("k", "v")), timeout=1.0),
    "lease": lambda call: lease.grant(call, 60, timeout=1.0),
    "get": lambda call: kv.get(call, "k", timeout=1.0),
    "reading transaction": lambda call: txn.commit(call, Txn().then(get_op("k")), timeout=1.0),
}
READS = ("get", "reading transaction")


def error_of(name: str, failure: AttemptFailed) -> CallError:
    """Return the error of a call all of whose attempts end so, at the end of its time."""
    harness = ClientHarness("health_aware", A)
    harness.attempt_seconds = 1.0
    with pytest.raises(CallError) as caught:
        harness.run_flow(CALLS[name](harness.call), lambda _: failure)
    return caught.value


@pytest.mark.parametrize("name", CALLS)
@pytest.mark.parametrize(
    ("failure", "is_in_doubt", "asks_doctor"),
    [
        (LATE, True, True),
        (REQUEST_TIMED_OUT, True, True),
        (BROKEN, True, False),
        (NO_LEADER, False, True),
        (UNSENT, False, False),
        (DENIED, False, False),
    ],
    ids=["no answer", "request timed out", "connection lost", "no leader", "not sent", "denied"],
)
def test_a_failed_call_includes_advice(
    name: str, failure: AttemptFailed, is_in_doubt: bool, asks_doctor: bool
) -> None:
    told = str(error_of(name, failure))
    assert (MAY_HAVE_BEEN_APPLIED in told) is (is_in_doubt and name not in READS)
    assert (ASK_DOCTOR in told) is asks_doctor


def test_a_write_whose_marker_failed_was_not_sent() -> None:
    harness = ClientHarness("health_aware", A)
    harness.attempt_seconds = 1.0
    flow = kv.put(harness.call, "k", "v", retry="exactly_once", timeout=1.0)
    with pytest.raises(CallError, match="the write was not sent") as caught:
        harness.run_flow(flow, lambda _: LATE)
    assert caught.value.advice == ASK_DOCTOR


def test_no_space_has_specific_advice() -> None:
    error = error_of("put", FULL)
    assert isinstance(error, NoSpace)
    assert error.explanation == table.NO_SPACE.text


def test_the_servers_text_is_left_as_it_is() -> None:
    error = error_of("put", LATE)
    assert error.text == "Deadline Exceeded"
    assert str(copy.copy(error)) == str(error)
    assert str(error).startswith(
        "Deadline Exceeded; "
        f"{MAY_HAVE_BEEN_APPLIED}; {ASK_DOCTOR} [/etcdserverpb.KV/Put at {A}, 1 att"
    )
