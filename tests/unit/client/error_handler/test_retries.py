"""Writes that are repeated because the caller asked for it, with a fake runtime and clock."""

from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import (
    Client,
    ConnectionLost,
    InvalidArgument,
    LeaseNotFound,
    NoLeader,
    NotSent,
)
from etcd_pinwheel import put as put_op
from etcd_pinwheel.client.interceptors.caller import Caller
from etcd_pinwheel.client.operations import kv, lease, maintenance, members, txn
from etcd_pinwheel.client.operations.txn import Txn
from etcd_pinwheel.client.operations.txn import get as get_op
from etcd_pinwheel.client.runtime.flow import AttemptFailed, Flow
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.etcdserverpb import (
    DeleteRangeResponse,
    PutResponse,
    ResponseHeader,
    TxnResponse,
)
from tests.support.client.harness import A, B, C, ClientHarness

HEADER = ResponseHeader(cluster_id=7, revision=8)
REPLIES = {
    rpcs.KV_PUT: PutResponse(header=HEADER),
    rpcs.KV_DELETE_RANGE: DeleteRangeResponse(header=HEADER, deleted=1),
    rpcs.KV_TXN: TxnResponse(header=HEADER, succeeded=True),
}
WRITES: dict[str, Callable[..., Flow[Any]]] = {
    "put": lambda call, **how: kv.put(call, "k", "v", **how),
    "delete": lambda call, **how: kv.delete(call, "k", **how),
    "delete_prefix": lambda call, **how: kv.delete_prefix(call, "k", **how),
    "commit": lambda call, **how: txn.commit(call, Txn().then(put_op("k", "v")), **how),
}
NOT_SENT = AttemptFailed(Code.UNAVAILABLE, "failed to connect to all addresses")
BROKEN = AttemptFailed(Code.UNAVAILABLE, "Stream removed (Socket closed)")
GAVE_UP = AttemptFailed(Code.UNAVAILABLE, table.LEADER_CHANGED.text)
NO_LEASE = AttemptFailed(Code.NOT_FOUND, table.LEASE_NOT_FOUND.text)
NO_LEADER = AttemptFailed(Code.UNAVAILABLE, table.NO_LEADER.text)
POLICIES = ("round_robin", "health_aware")


def write(harness: ClientHarness, name: str, *failures: AttemptFailed, **how: Any) -> Any:
    """Let a write fail in these ways before it is answered."""
    left = list(failures)
    return harness.run_flow(
        WRITES[name](harness.call, **how),
        lambda send: left.pop(0) if left else REPLIES[send.rpc],
    )


def put_forever(harness: ClientHarness, first: AttemptFailed, then: AttemptFailed) -> None:
    flow = kv.put(harness.call, "k", "v", retry="at_least_once", timeout=1.0)
    harness.run_flow(flow, lambda _: first if len(harness.sent) == 1 else then)


@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("name", WRITES)
@pytest.mark.parametrize("failure", [BROKEN, GAVE_UP])
def test_at_least_once_retries_a_write_that_may_have_been_applied(
    policy: str, name: str, failure: AttemptFailed
) -> None:
    harness = ClientHarness(policy, A, B, C)
    assert write(harness, name, failure, failure, retry="at_least_once").revision == 8
    assert len(harness.sent) == 3


@pytest.mark.parametrize("policy", POLICIES)
@pytest.mark.parametrize("name", WRITES)
def test_safe_does_not_retry_a_write_that_may_have_been_applied(policy: str, name: str) -> None:
    harness = ClientHarness(policy, A, B, C)
    with pytest.raises(ConnectionLost):
        write(harness, name, BROKEN)
    assert len(harness.sent) == 1


@pytest.mark.parametrize("name", WRITES)
def test_the_calls_retry_mode_overrides_the_clients(name: str) -> None:
    harness = ClientHarness("round_robin", A, B, C, retry="at_least_once")
    write(harness, name, BROKEN)
    assert len(harness.sent) == 2
    with pytest.raises(ConnectionLost):
        write(harness, name, BROKEN, retry="safe")
    assert len(harness.sent) == 3


@pytest.mark.parametrize("last", [NO_LEASE, NO_LEADER, NOT_SENT])
def test_a_rejection_does_not_hide_an_earlier_unknown_outcome(
    last: AttemptFailed,
) -> None:
    """After a refusal nothing has changed, says the tree of errors."""
    harness = ClientHarness("health_aware", A, B)
    with pytest.raises(ConnectionLost, match=f"; later: {last.text}"):
        put_forever(harness, BROKEN, last)


CHANGES: dict[str, Callable[[Caller], Flow[Any]]] = {
    "grant": lambda call: lease.grant(call, 60, timeout=1.0),
    "revoke": lambda call: lease.revoke(call, 7, timeout=1.0),
    "disarm": lambda call: maintenance.disarm(call, timeout=1.0),
}


@pytest.mark.parametrize("last", [NO_LEADER, NOT_SENT])
@pytest.mark.parametrize("name", CHANGES)
def test_an_earlier_unknown_outcome_is_kept_where_every_policy_retries(
    name: str, last: AttemptFailed
) -> None:
    harness = ClientHarness("health_aware", A, B)
    with pytest.raises(ConnectionLost, match=f"; later: {last.text}"):
        harness.run_flow(
            CHANGES[name](harness.call), lambda _: BROKEN if len(harness.sent) == 1 else last
        )


def test_a_lease_that_an_earlier_attempt_may_have_revoked_is_gone() -> None:
    harness = ClientHarness("health_aware", A, B)
    flow = CHANGES["revoke"](harness.call)
    with pytest.raises(LeaseNotFound):
        harness.run_flow(flow, lambda _: BROKEN if len(harness.sent) == 1 else NO_LEASE)


@pytest.mark.parametrize(
    ("failure", "error"), [(NO_LEASE, LeaseNotFound), (NO_LEADER, NoLeader), (NOT_SENT, NotSent)]
)
def test_a_rejection_of_all_attempts_raises_refused(
    failure: AttemptFailed, error: type[Exception]
) -> None:
    harness = ClientHarness("health_aware", A, B)
    with pytest.raises(error):
        put_forever(harness, failure, failure)


def test_a_read_only_transaction_may_end_with_a_rejection() -> None:
    harness = ClientHarness("health_aware", A, B)
    flow = txn.commit(harness.call, Txn().then(get_op("k")), retry="at_least_once", timeout=1.0)
    with pytest.raises(NoLeader):
        harness.run_flow(flow, lambda _: BROKEN if len(harness.sent) == 1 else NO_LEADER)


@pytest.mark.parametrize("name", WRITES)
def test_an_invalid_retry_mode_is_rejected(name: str) -> None:
    harness = ClientHarness("round_robin", A)
    with pytest.raises(InvalidArgument, match="retry must be one of 'safe', 'at_least_once'"):
        WRITES[name](harness.call, retry="twice")
    assert harness.sent == []


def test_the_setting_reaches_the_calls() -> None:
    client = Client("a:1", retry="at_least_once")
    assert client._caller.options.retry == "at_least_once"


@pytest.mark.parametrize("retry", ["at_least_once", "exactly_once"])
@pytest.mark.parametrize(
    "change",
    [
        lambda call: lease.grant(call, 10, id=7),
        lambda call: kv.compact(call, 5),
        lambda call: members.add(call, ["http://d:2380"]),
    ],
    ids=["a grant with an id of the caller's own", "a compaction", "a new member"],
)
def test_requests_that_write_no_keys_always_use_safe_mode(
    change: Callable[[Any], Flow[Any]], retry: Any
) -> None:
    harness = ClientHarness("health_aware", A, B, C, retry=retry)
    with pytest.raises(ConnectionLost):
        harness.run_flow(change(harness.call), lambda _: BROKEN)
    assert len(harness.sent) == 1
