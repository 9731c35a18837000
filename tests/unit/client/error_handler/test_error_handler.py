"""The error handler's decisions, as data."""

from typing import Any

import pytest

from etcd_pinwheel import (
    Compacted,
    ConnectionLost,
    Corrupt,
    NoLeader,
    NotEtcd,
    NotSent,
    OutcomeUnknown,
    PermissionDenied,
    Refused,
    ReplyTooLarge,
    RequestTooLarge,
    TimedOut,
    TooManyRequests,
    Unauthenticated,
    Unavailable,
)
from etcd_pinwheel.balancers.api import Failure
from etcd_pinwheel.client.error_handler.classification import Cause, classify, error_class
from etcd_pinwheel.client.error_handler.decision import (
    ROUND_ROBIN_TABLE,
    Idempotency,
    RetryDecision,
    kind_of,
)
from etcd_pinwheel.client.errors import CallError, NoSpaceOutcomeUnknown
from etcd_pinwheel.client.runtime.flow import CLOSED_BEFORE_SEND, CLOSED_UNDER_STREAM, AttemptFailed
from etcd_pinwheel.http2.delivery import Delivery
from etcd_pinwheel.protos import errors as table
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.errors import Code
from etcd_pinwheel.protos.refusal_effects import POSSIBLY_APPLIED, POSSIBLY_APPLIED_BY
from etcd_pinwheel.protos.rpc import Rpc

REFUSED_CONNECTION = "failed to connect to all addresses; last error: Connection refused"
GOAWAY = "GOAWAY received; Error code: 0; Debug Text: "
RESET = "Received RST_STREAM with error code "

# code, text, cause, error; as grpc reports them, with time left
DIAGNOSES = [
    (Code.UNAVAILABLE, REFUSED_CONNECTION, Cause.NOT_SENT, NotSent),
    (Code.UNAVAILABLE, "connections to all backends failing; ...", Cause.NOT_SENT, NotSent),
    (Code.UNAVAILABLE, "errors resolving nowhere:1: [...]", Cause.NOT_SENT, NotSent),
    (Code.UNAVAILABLE, "DNS resolution failed for nowhere", Cause.NOT_SENT, NotSent),
    (Code.UNAVAILABLE, CLOSED_BEFORE_SEND, Cause.NOT_SENT, NotSent),
    (Code.UNAVAILABLE, CLOSED_UNDER_STREAM, Cause.BROKEN, ConnectionLost),
    (Code.UNAVAILABLE, "Stream removed (Socket closed)", Cause.BROKEN, ConnectionLost),
    (Code.UNAVAILABLE, "Socket closed", Cause.BROKEN, ConnectionLost),
    (Code.UNAVAILABLE, "max connection age", Cause.BROKEN, ConnectionLost),
    (Code.UNAVAILABLE, f"{GOAWAY}too_many_pings", Cause.NOT_SENT, NotSent),
    (Code.UNAVAILABLE, f"Stream removed ({GOAWAY})", Cause.NOT_SENT, NotSent),
    (Code.UNAVAILABLE, f"Stream removed (Socket closed ({GOAWAY}))", Cause.BROKEN, ConnectionLost),
    (Code.UNAVAILABLE, f"{RESET}7", Cause.BROKEN, ConnectionLost),
    (Code.UNAVAILABLE, f"Stream removed (RST_STREAM ({RESET}7))", Cause.BROKEN, ConnectionLost),
    (Code.UNAVAILABLE, f"{RESET}77", Cause.BROKEN, ConnectionLost),
    (Code.INTERNAL, f"{RESET}2", Cause.UNKNOWN_ERROR, OutcomeUnknown),
    (Code.CANCELLED, f"{RESET}8", Cause.SERVER_CANCELLED, OutcomeUnknown),
    (Code.RESOURCE_EXHAUSTED, f"{RESET}11", Cause.UNKNOWN_ERROR, OutcomeUnknown),
    (Code.PERMISSION_DENIED, f"{RESET}12", Cause.UNKNOWN_ERROR, OutcomeUnknown),
    (Code.UNAVAILABLE, "anything else", Cause.BROKEN, ConnectionLost),
    (Code.DEADLINE_EXCEEDED, "context deadline exceeded", Cause.SERVER_CANCELLED, TimedOut),
    (Code.UNKNOWN, "context deadline exceeded", Cause.UNKNOWN_ERROR, OutcomeUnknown),
    (Code.CANCELLED, "context canceled", Cause.SERVER_CANCELLED, OutcomeUnknown),
    (Code.UNAVAILABLE, table.TIMEOUT.text, Cause.SERVER_ABORTED, Unavailable),
    (Code.UNAVAILABLE, table.LEADER_CHANGED.text, Cause.SERVER_ABORTED, Unavailable),
    (Code.UNAVAILABLE, table.STOPPED.text, Cause.SERVER_ABORTED, Unavailable),
    (Code.UNKNOWN, table.RAFT_STOPPED.text, Cause.SERVER_ABORTED, Unavailable),
    (Code.UNKNOWN, table.PROPOSAL_DROPPED.text, Cause.NO_LEADER, NoLeader),
    (Code.UNAVAILABLE, table.NO_LEADER.text, Cause.NO_LEADER, NoLeader),
    (Code.UNAVAILABLE, table.UNHEALTHY.text, Cause.REFUSED, Refused),
    (Code.UNKNOWN, table.TOO_MANY_REQUESTS.text, Cause.TOO_BUSY, TooManyRequests),
    (Code.OUT_OF_RANGE, table.COMPACTED.text, Cause.REFUSED, Compacted),
    (Code.RESOURCE_EXHAUSTED, table.NO_SPACE.text, Cause.REFUSED, NoSpaceOutcomeUnknown),
    (Code.DATA_LOSS, table.CORRUPT.text, Cause.REFUSED, Corrupt),
    (Code.UNAUTHENTICATED, table.INVALID_AUTH_TOKEN.text, Cause.REFUSED, Unauthenticated),
    (Code.INVALID_ARGUMENT, table.AUTH_FAILED.text, Cause.REFUSED, Unauthenticated),
    (Code.UNKNOWN, table.STORE_INVALID_AUTH_TOKEN.text, Cause.REFUSED, Unauthenticated),
    (Code.UNKNOWN, table.STORE_PERMISSION_DENIED.text, Cause.REFUSED, PermissionDenied),
    (Code.PERMISSION_DENIED, table.PERMISSION_DENIED.text, Cause.REFUSED, PermissionDenied),
    (Code.PERMISSION_DENIED, "RBAC: access denied", Cause.REFUSED, PermissionDenied),
    (Code.INVALID_ARGUMENT, "etcdserver: a text of a later release", Cause.REFUSED, Refused),
    (Code.UNIMPLEMENTED, "unknown service etcdserverpb.KV", Cause.REFUSED, NotEtcd),
    (Code.UNKNOWN, "received http2 header with status: 404", Cause.REFUSED, NotEtcd),
    (Code.UNIMPLEMENTED, "Received http2 header with status: 404", Cause.REFUSED, NotEtcd),
    (Code.UNAVAILABLE, "Received http2 header with status: 503", Cause.BROKEN, OutcomeUnknown),
    (Code.INTERNAL, "Received http2 header with status: 400", Cause.UNKNOWN_ERROR, OutcomeUnknown),
    (Code.INTERNAL, "a foreign server's panic", Cause.UNKNOWN_ERROR, OutcomeUnknown),
    (
        Code.RESOURCE_EXHAUSTED,
        "CLIENT: Received message larger than max (9 vs. 4)",
        Cause.REFUSED,
        ReplyTooLarge,
    ),
    (
        Code.RESOURCE_EXHAUSTED,
        "grpc: received message larger than max (9 vs. 4)",
        Cause.REFUSED,
        RequestTooLarge,
    ),
]


@pytest.mark.parametrize(("code", "text", "cause", "error"), DIAGNOSES)
def test_failures_are_classified(
    code: Code, text: str, cause: Cause, error: type[CallError]
) -> None:
    classified = classify(AttemptFailed(code, text), time_left=True)
    assert classified.cause is cause
    assert error_class(classified) is error


@pytest.mark.parametrize("rpc", [rpcs.KV_PUT, rpcs.CLUSTER_MEMBER_ADD], ids=["put", "member"])
@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("", OutcomeUnknown),
        ("unimplemented", OutcomeUnknown),
        ("unexpected HTTP status code received from server: 404 (Not Found)", OutcomeUnknown),
        ("unknown method Put for service etcdserverpb.KV", NotEtcd),
        ("ignoreLease is not implemented by kine", NotEtcd),
    ],
)
def test_only_the_servers_own_unimplemented_rejects_a_write(rpc, text, error):
    failed = AttemptFailed(Code.UNIMPLEMENTED, text)
    classified = classify(failed, time_left=True, rpc=rpc, has_served=True, is_write=True)
    assert issubclass(error_class(classified), error)


# What an unknown text means, by its code; an unknown code arrives as UNKNOWN
DEFAULTS = {
    Code.CANCELLED: Cause.SERVER_CANCELLED,
    Code.UNKNOWN: Cause.UNKNOWN_ERROR,
    Code.INVALID_ARGUMENT: Cause.REFUSED,
    Code.DEADLINE_EXCEEDED: Cause.SERVER_CANCELLED,
    Code.NOT_FOUND: Cause.REFUSED,
    Code.ALREADY_EXISTS: Cause.REFUSED,
    Code.PERMISSION_DENIED: Cause.REFUSED,
    Code.RESOURCE_EXHAUSTED: Cause.UNKNOWN_ERROR,
    Code.FAILED_PRECONDITION: Cause.REFUSED,
    Code.ABORTED: Cause.UNKNOWN_ERROR,
    Code.OUT_OF_RANGE: Cause.UNKNOWN_ERROR,
    Code.UNIMPLEMENTED: Cause.REFUSED,
    Code.INTERNAL: Cause.UNKNOWN_ERROR,
    Code.UNAVAILABLE: Cause.BROKEN,
    Code.DATA_LOSS: Cause.UNKNOWN_ERROR,
    Code.UNAUTHENTICATED: Cause.REFUSED,
}


@pytest.mark.parametrize("text", ["an unknown text", ""])
@pytest.mark.parametrize("code", [code for code in Code if code.name != "OK"])
def test_an_unknown_message_is_classified_by_its_code(code: Code, text: str) -> None:
    classified = classify(AttemptFailed(code, text), time_left=True)
    assert classified.cause is DEFAULTS[code]
    assert issubclass(error_class(classified), OutcomeUnknown) == classified.may_have_been_applied


@pytest.mark.parametrize(("code", "text", "cause", "error"), DIAGNOSES)
def test_the_error_class_matches_the_classification(
    code: Code, text: str, cause: Cause, error: type[CallError]
) -> None:
    classified = classify(AttemptFailed(code, text), time_left=True)
    assert issubclass(error, OutcomeUnknown) == classified.may_have_been_applied


RESET = "Stream removed (RST_STREAM (Received RST_STREAM with error code 8))"


@pytest.mark.parametrize(
    "failed",
    [
        AttemptFailed(Code.DEADLINE_EXCEEDED, "Deadline Exceeded"),
        AttemptFailed(Code.DEADLINE_EXCEEDED, RESET),
        AttemptFailed(Code.CANCELLED, RESET),
        AttemptFailed(Code.CANCELLED, "the server reset the stream: CANCEL", Delivery.UNKNOWN),
        AttemptFailed(Code.UNKNOWN, "context deadline exceeded"),
        AttemptFailed(Code.UNAVAILABLE, table.TIMEOUT.text),
        AttemptFailed(Code.UNAVAILABLE, table.TIMEOUT.text, Delivery.ANSWERED),
    ],
)
def test_a_passed_deadline_gives_one_error_whichever_side_notices_it(failed):
    classified = classify(failed, time_left=False)
    assert (classified.cause, classified.text) == (Cause.DEADLINE_EXCEEDED, "Deadline Exceeded")
    assert error_class(classified) is TimedOut
    assert classify(failed, time_left=True).cause is not Cause.DEADLINE_EXCEEDED


@pytest.mark.parametrize(
    ("failed", "cause"),
    [
        (
            AttemptFailed(Code.DEADLINE_EXCEEDED, "", Delivery.NOT_SENT),
            Cause.NOT_SENT,
        ),
        (AttemptFailed(Code.UNAVAILABLE, table.NO_LEADER.text), Cause.NO_LEADER),
        (AttemptFailed(Code.UNAVAILABLE, "Connection reset", Delivery.UNKNOWN), Cause.BROKEN),
    ],
)
def test_other_failures_at_the_deadline_keep_their_cause(failed, cause):
    assert classify(failed, time_left=False).cause is cause


def test_the_tables_code_replaces_the_wire_code() -> None:
    failed = AttemptFailed(Code.UNKNOWN, table.TOO_MANY_REQUESTS.text)
    assert classify(failed, time_left=True).code is Code.RESOURCE_EXHAUSTED


def test_a_server_side_timeout_counts_as_timed_out_for_balancers() -> None:
    failed = AttemptFailed(Code.UNAVAILABLE, table.TIMEOUT_CONNECTION_LOST.text)
    assert classify(failed, time_left=True).failure is Failure.TIMED_OUT


@pytest.mark.parametrize("row", table.BY_TEXT.values(), ids=lambda row: row.text)
def test_every_etcd_error_is_classified(row: table.Refusal) -> None:
    failed = AttemptFailed(row.wire_code, row.text)
    classified = classify(failed, time_left=True)
    assert classified.code is row.code
    assert classified.cause not in {Cause.NOT_SENT, Cause.BROKEN, Cause.UNKNOWN_ERROR}
    assert classified.may_have_been_applied == (row in POSSIBLY_APPLIED)
    error = error_class(classified)
    assert issubclass(error, OutcomeUnknown) == classified.may_have_been_applied
    assert issubclass(error, Refused) != classified.may_have_been_applied


@pytest.mark.parametrize(("rpc", "row"), POSSIBLY_APPLIED_BY)
def test_an_error_is_not_a_rejection_for_an_rpc_that_may_have_been_applied(
    rpc: Rpc[Any, Any], row: table.Refusal
) -> None:
    classified = classify(AttemptFailed(row.wire_code, row.text), time_left=True, rpc=rpc)
    assert classified.may_have_been_applied
    assert issubclass(error_class(classified), OutcomeUnknown)


def test_the_table_has_a_row_for_every_cause() -> None:
    assert set(ROUND_ROBIN_TABLE.rows) == set(Cause)


def test_a_write_that_may_have_been_applied_is_never_resent() -> None:
    again = {RetryDecision.RETRY, RetryDecision.RETRY_ELSEWHERE, RetryDecision.FAIL_OVER}
    for cause in (
        Cause.BROKEN,
        Cause.DEADLINE_EXCEEDED,
        Cause.SERVER_CANCELLED,
        Cause.SERVER_ABORTED,
        Cause.UNKNOWN_ERROR,
    ):
        assert ROUND_ROBIN_TABLE.verdict(cause, Idempotency.NON_IDEMPOTENT) not in again


def test_an_unsent_request_is_always_retried() -> None:
    for kind in Idempotency:
        assert ROUND_ROBIN_TABLE.verdict(Cause.NOT_SENT, kind) is RetryDecision.RETRY


def test_reads_are_retried_where_clientv3_retries_them() -> None:
    repeated = {
        cause
        for cause in Cause
        if ROUND_ROBIN_TABLE.verdict(cause, Idempotency.IDEMPOTENT) is RetryDecision.RETRY
    }
    assert repeated == {
        Cause.NOT_SENT,
        Cause.BROKEN,
        Cause.SERVER_CANCELLED,
        Cause.SERVER_ABORTED,
        Cause.NO_LEADER,
    }


def test_writes_are_not_idempotent() -> None:
    writes = (rpcs.KV_PUT, rpcs.KV_DELETE_RANGE, rpcs.KV_TXN, rpcs.KV_COMPACT)
    assert {kind_of(rpc) for rpc in writes} == {Idempotency.NON_IDEMPOTENT}
    assert kind_of(rpcs.KV_RANGE) is Idempotency.IDEMPOTENT
    assert kind_of(rpcs.MAINTENANCE_DEFRAGMENT) is Idempotency.NON_IDEMPOTENT
