"""The error of a claim's write when an early attempt may have been applied."""

from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import (
    ConnectionLost,
    KeyValue,
    LeaseNotFound,
    NoLeader,
    NotSent,
    OutcomeUnknown,
    RequestTooLarge,
)
from etcd_pinwheel.client.interceptors.caller import Caller
from etcd_pinwheel.client.lease.opening import open_until_known
from etcd_pinwheel.client.operations import lease
from etcd_pinwheel.client.operations.txn import commit_until_known
from etcd_pinwheel.client.recipes.lock_queue import LockQueue, change, leave
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Flow
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos.errors import Code, Refusal
from tests.support.client.harness import A, B, C, ClientHarness

POLICIES = ["round_robin", "health_aware", "pinned_single", "pinned_multi"]
OWN = KeyValue(b"job/1", b"one", 5, 5, 1, 1)
RESET = (Code.UNAVAILABLE, "recvmsg:Connection reset by peer")
UNREACHABLE = (Code.UNAVAILABLE, "failed to connect to all addresses")


def entering(call: Caller) -> Flow[Any]:
    return commit_until_known(call, LockQueue(b"job/").join(1, b"one"))


def revoking(call: Caller) -> Flow[Any]:
    return lease.revoke_until_known(call, 1, 5.0)


WRITES: list[Callable[[Caller], Flow[Any]]] = [
    entering,
    lambda call: commit_until_known(call, change(OWN, 1, b"two")),
    lambda call: commit_until_known(call, leave(OWN.key, OWN.create_revision)),
    lambda call: open_until_known(call, 10)(),
    revoking,
]
KINDS = ["enter", "rename", "leave", "grant", "revoke"]
each_write = pytest.mark.parametrize("write", WRITES, ids=KINDS)
each_policy = pytest.mark.parametrize("policy", POLICIES)


def refusal(row: Refusal) -> tuple[Code, str]:
    return row.wire_code, row.text


def end_of(
    policy: str, write: Callable[[Caller], Flow[Any]], *failures: tuple[Code, str]
) -> tuple[Exception, ClientHarness]:
    """Run a write whose attempts fail in this order, repeating the last failure forever."""
    harness = ClientHarness(policy, A, B, C)
    left = list(failures)

    def answer(_: Any) -> AttemptFailed:
        return AttemptFailed(*(left.pop(0) if len(left) > 1 else left[0]))

    with pytest.raises(Exception) as raised:
        harness.run_flow(write(harness.call), answer)
    return raised.value, harness


@each_policy
@each_write
@pytest.mark.parametrize(
    "later",
    [UNREACHABLE, refusal(table.NO_LEADER), refusal(table.REQUEST_TOO_LARGE)],
    ids=["unreachable", "no leader", "too large"],
)
def test_a_write_that_may_have_been_applied_does_not_raise_refused(
    write: Callable[[Caller], Flow[Any]], policy: str, later: tuple[Code, str]
) -> None:
    error, harness = end_of(policy, write, RESET, later)
    assert isinstance(error, ConnectionLost)
    assert error.text.startswith(RESET[1]), "the ambiguous failure"
    assert len(harness.sent) > 1


def test_the_error_describes_all_attempts() -> None:
    error, harness = end_of("round_robin", WRITES[1], RESET, refusal(table.REQUEST_TOO_LARGE))
    assert isinstance(error, OutcomeUnknown)
    assert error.text == f"{RESET[1]}; later: {table.REQUEST_TOO_LARGE.text}"
    assert error.attempts == len(harness.sent) == 2
    assert error.elapsed_seconds == pytest.approx(harness.now - 1000.0)
    assert isinstance(error.__cause__, RequestTooLarge)


@each_policy
@each_write
@pytest.mark.parametrize(
    ("failure", "raised"),
    [
        (UNREACHABLE, NotSent),
        (refusal(table.NO_LEADER), NoLeader),
        (refusal(table.REQUEST_TOO_LARGE), RequestTooLarge),
    ],
)
def test_a_write_that_was_not_applied_raises_its_own_error(
    write: Callable[[Caller], Flow[Any]],
    policy: str,
    failure: tuple[Code, str],
    raised: type[Exception],
) -> None:
    error, _ = end_of(policy, write, failure)
    assert type(error) is raised


@each_policy
@pytest.mark.parametrize("write", [entering, revoking], ids=["enter", "revoke"])
def test_a_missing_lease_is_a_definite_outcome(
    write: Callable[[Caller], Flow[Any]], policy: str
) -> None:
    error, _ = end_of(policy, write, RESET, refusal(table.LEASE_NOT_FOUND))
    assert type(error) is LeaseNotFound
