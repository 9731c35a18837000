"""Classification of failed attempts, and the exception for each.

The :class:`Cause` follows from the status code, the message, and whether the client, gRPC or the
server produced it. It is the same for every balancing policy.

A proxy chooses its own response when etcd's is lost, so that response does not prove that a write
was not forwarded. The exceptions are deliberate rejections: of a size, or with a gRPC status.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, Final

from google.protobuf.message import Message

from ...balancers.api import Failure
from ...http2.delivery import Delivery
from ...protos import errors as table
from ...protos.errors import Code
from ...protos.refusal_effects import POSSIBLY_APPLIED_BY
from ...protos.rpc import Rpc
from ...protos.rpcs import AUTH_AUTHENTICATE, KV_RANGE_STREAM
from .. import errors
from ..runtime.flow import CLOSED_BEFORE_SEND, DEADLINE_TEXT, AttemptFailed
from .size_limits import Oversized, oversized


class Cause(Enum):
    """Why an attempt failed, as far as it matters for the retry decision."""

    NOT_SENT = auto()
    """Nothing was sent, the server closed the connection unread, or a proxy turned a read away."""
    BROKEN = auto()
    """The connection was lost during the call, or a proxy may have lost its own."""
    DEADLINE_EXCEEDED = auto()
    """The call's own deadline passed."""
    SERVER_CANCELLED = auto()
    """The server or a proxy canceled the request, or ran out of time."""
    SERVER_ABORTED = auto()
    """The member accepted the request but did not finish: timed out, leader changed or stopped."""
    NO_LEADER = auto()
    """The member has no leader or is transferring leadership. Nothing was proposed."""
    LEARNER = auto()
    """The member is a learner, and rejected the request at once."""
    TOO_BUSY = auto()
    """The member has too many requests. Nothing was proposed."""
    REFUSED = auto()
    """The server rejected the request, and would reject a retry as well."""
    UNKNOWN_ERROR = auto()
    """The error is not one of etcd's, so the request may have been applied."""

    @property
    def label(self) -> str:
        """The value of the ``cause`` field in log events."""
        return _LABELS.get(self, self.name.lower())


_LABELS: Final = {
    Cause.DEADLINE_EXCEEDED: "no_answer",
    Cause.SERVER_CANCELLED: "cut_short",
    Cause.SERVER_ABORTED: "gave_up",
    Cause.UNKNOWN_ERROR: "foreign",
}
"""The documented log values that differ from the name of their cause."""


@dataclass(frozen=True, slots=True)
class AttemptError:
    """A failed attempt, classified."""

    cause: Cause
    failure: Failure
    """The coarser cause that balancers get."""
    code: Code
    """The status code that the error stands for. etcd sends some with a different one."""
    text: str
    oversized: Oversized | None = None
    """The message that exceeded a size limit, if any. :meta private:"""
    is_proxy_outage: bool = False
    """Whether a proxy sent a 404 or the like in place of etcd's response. :meta private:"""

    @property
    def may_have_been_applied(self) -> bool:
        return (
            self.cause in _OUTCOME_UNKNOWN
            or self.text == table.NO_SPACE.text
            or self.oversized is Oversized.RESPONSE
        )


OVERDUE: Final = AttemptError(
    Cause.SERVER_CANCELLED, Failure.TIMED_OUT, Code.DEADLINE_EXCEEDED, DEADLINE_TEXT
)
"""An attempt that had no response when it was retried, or when its call ended."""

_OUTCOME_UNKNOWN: Final = frozenset(
    {
        Cause.BROKEN,
        Cause.DEADLINE_EXCEEDED,
        Cause.SERVER_CANCELLED,
        Cause.SERVER_ABORTED,
        Cause.UNKNOWN_ERROR,
    }
)
"""One rejection can also come after the request was applied, although a retry would only repeat
it: that the store is full (protos/refusal_effects.py)."""

# The built-in transport knows whether a request was sent. With grpcio, only the messages of gRPC
# core tell, under code Unavailable. They are not an API, so test_sent_or_unsent.py provokes each
# one with the installed grpcio. A proxy built on gRPC core sends them about its own upstream, where
# they also mean that the request went no further.
_NEVER_LEFT: Final = (
    "failed to connect to all addresses",
    "connections to all backends failing",
    "errors resolving ",
    "DNS resolution failed",
    "empty address list",
    CLOSED_BEFORE_SEND,
)
_GONE_AWAY: Final = "GOAWAY received; "
"""The server had not read the call's stream when it closed the connection. If it had,
the message begins with the reason for closing, and mentions the GOAWAY later."""
_RESET: Final = "Received RST_STREAM with error code "
REFUSED_STREAM_TEXT: Final = f"{_RESET}7"
"""gRPC core's message, which the built-in transport uses too."""

_HTTP_STATUS: Final = re.compile(r"http2 header with status: (\d{3})")
_DENIED: Final = (401, 403)
"""nginx also sends them in place of a 502, if its error page needs a login or is unreadable."""
_NO_SUCH_PAGE: Final = (404, 405, 415)
"""The responses of web servers to a request for an unknown page. nginx also sends them in place of
a 502, if it cannot serve its error page."""
_NAMES_MISSING_FEATURE: Final = re.compile(
    r"unknown (service|method)|Method not found|not (implemented|installed|support)"
)
"""The messages with which grpc-go, gRPC core and kine themselves send code Unimplemented."""
_TOO_LARGE: Final = 413
_DATA_SERVICES: Final = ("/etcdserverpb.KV/", "/etcdserverpb.Watch/", "/etcdserverpb.Lease/")

_CAUSE_OF_TEXT: Final[Mapping[str, Cause]] = {
    table.NO_LEADER.text: Cause.NO_LEADER,
    table.NOT_SUPPORTED_FOR_LEARNER.text: Cause.LEARNER,
    table.TOO_MANY_REQUESTS.text: Cause.TOO_BUSY,
    table.REQUEST_CANCELED.text: Cause.SERVER_CANCELLED,
    # Raft's own errors, which etcd returns unmapped
    table.PROPOSAL_DROPPED.text: Cause.NO_LEADER,
    table.RAFT_STOPPED.text: Cause.SERVER_ABORTED,
    table.LEADER_TRANSFER_TIMEOUT.text: Cause.SERVER_ABORTED,
    table.UNHEALTHY.text: Cause.REFUSED,
}

_CAUSE_OF_CODE: Final[Mapping[Code, Cause]] = {
    Code.DEADLINE_EXCEEDED: Cause.SERVER_CANCELLED,
    Code.CANCELLED: Cause.SERVER_CANCELLED,
    Code.UNKNOWN: Cause.UNKNOWN_ERROR,
    Code.INTERNAL: Cause.UNKNOWN_ERROR,
    Code.ABORTED: Cause.UNKNOWN_ERROR,
    Code.DATA_LOSS: Cause.UNKNOWN_ERROR,
    # A proxy also uses these for its limits on a response. tonic uses the second.
    Code.RESOURCE_EXHAUSTED: Cause.UNKNOWN_ERROR,
    Code.OUT_OF_RANGE: Cause.UNKNOWN_ERROR,
}
"""Applies to messages that are not etcd's. Any other code counts as a rejection."""

_FAILURE_OF_CAUSE: Final[Mapping[Cause, Failure]] = {
    Cause.NOT_SENT: Failure.NOT_SENT,
    Cause.BROKEN: Failure.BROKEN,
    Cause.DEADLINE_EXCEEDED: Failure.TIMED_OUT,
    Cause.SERVER_CANCELLED: Failure.TIMED_OUT,
    Cause.SERVER_ABORTED: Failure.UNAVAILABLE,
    Cause.NO_LEADER: Failure.UNAVAILABLE,
    Cause.LEARNER: Failure.UNAVAILABLE,
    Cause.TOO_BUSY: Failure.REFUSED,
    Cause.REFUSED: Failure.REFUSED,
    Cause.UNKNOWN_ERROR: Failure.REFUSED,
}

_TIMEOUT_TEXTS: Final = frozenset(
    {
        table.TIMEOUT.text,
        table.TIMEOUT_LEADER_FAILURE.text,
        table.TIMEOUT_CONNECTION_LOST.text,
        table.TIMEOUT_APPLIED_INDEX.text,
    }
)


GO_DEADLINE_TEXT: Final = "context deadline exceeded"
"""etcd may return this, with code Unknown, just as the call's own deadline passes."""


UNREACHABLE_CODES: Final = frozenset({Code.UNAVAILABLE, Code.DEADLINE_EXCEEDED, Code.CANCELLED})
"""Status codes that indicate no response, or a response from an unhealthy member."""

TOKEN_REJECTIONS: Final = frozenset(
    {
        table.INVALID_AUTH_TOKEN.text,
        table.AUTH_OLD_REVISION.text,
        table.USER_EMPTY.text,
        table.STORE_INVALID_AUTH_TOKEN.text,
        table.STORE_AUTH_OLD_REVISION.text,
        table.STORE_USER_EMPTY.text,
    }
)
"""The errors for a token that expired, predates the last change of users or roles, or is missing.
etcd returns all of them before it applies anything."""

UNKNOWN_TOKEN: Final = frozenset(
    {table.INVALID_AUTH_TOKEN.text, table.STORE_INVALID_AUTH_TOKEN.text}
)
"""The token errors that a member also returns for a token that has not replicated to it yet."""

OUTDATED: Final = frozenset({table.AUTH_OLD_REVISION.text, table.STORE_AUTH_OLD_REVISION.text})
"""The token errors that clients with a certificate also get, when users or roles change while a
call is queued in the server. etcd looks up the user for each call, so a retry succeeds."""


def is_unanswered(failed: AttemptFailed) -> bool:
    """Return whether a request got no response from a member."""
    return failed.text not in table.BY_TEXT and effective_code(failed) in UNREACHABLE_CODES


def effective_code(failed: AttemptFailed) -> Code:
    """Return a failure's canonical status code. etcd sends some errors with a different one."""
    if failed.text == GO_DEADLINE_TEXT:
        return Code.DEADLINE_EXCEEDED
    row = table.BY_TEXT.get(failed.text)
    return failed.code if row is None else row.code


def classify(
    failed: AttemptFailed,
    *,
    time_left: bool,
    rpc: Rpc[Any, Any] | None = None,
    request: Message | None = None,
    has_served: bool = False,
    is_write: bool = False,
) -> AttemptError:
    """Classify a failed attempt.

    Args:
        failed: The transport's error.
        time_left: Whether the call's own deadline is still ahead.
        rpc: The RPC, or None if no rejection has a special meaning for it.
        request: The request, whose size shows which message a size limit has stopped.
        has_served: Whether etcd has responded at this endpoint before.
        is_write: Whether the request can change the cluster.
    """
    if not time_left and _reports_deadline(failed):
        return AttemptError(
            Cause.DEADLINE_EXCEEDED, Failure.TIMED_OUT, Code.DEADLINE_EXCEEDED, DEADLINE_TEXT
        )
    if rpc is not None and (text := _proxy_outage(failed, rpc, has_served, is_write)):
        cause = Cause.BROKEN if is_write else Cause.NOT_SENT  # every table retries the latter
        return AttemptError(
            cause, _FAILURE_OF_CAUSE[cause], Code.UNAVAILABLE, text, is_proxy_outage=True
        )
    if failed.delivery is not None and failed.delivery is not Delivery.ANSWERED:
        return _classify_by_delivery(failed.code, failed.text, failed.delivery)
    row = table.BY_TEXT.get(failed.text)
    code = failed.code if row is None else row.code
    if row is not None:
        cause = _cause_of_rejection(row, rpc)
    elif message := oversized(failed.text, request, is_tested=failed.is_request_too_large):
        # A retry would only repeat it
        return AttemptError(Cause.REFUSED, Failure.REFUSED, code, failed.text, message)
    elif http_status(failed.text) == _TOO_LARGE:
        code = Code.RESOURCE_EXHAUSTED
        return AttemptError(Cause.REFUSED, Failure.REFUSED, code, failed.text, Oversized.REQUEST)
    elif code is Code.UNAVAILABLE:
        was_unread = failed.delivery is None and _was_not_read(failed.text)
        cause = Cause.NOT_SENT if was_unread else Cause.BROKEN
    elif _is_missing_page(failed) or http_status(failed.text) in _DENIED:
        cause = Cause.UNKNOWN_ERROR if is_write else Cause.REFUSED
    elif _unwrapped(failed.text).startswith(_RESET):  # grpc derives the code from a reset stream
        cause = _CAUSE_OF_CODE.get(code, Cause.UNKNOWN_ERROR)
    else:
        cause = _CAUSE_OF_CODE.get(code, Cause.REFUSED)
    failure = Failure.TIMED_OUT if failed.text in _TIMEOUT_TEXTS else _FAILURE_OF_CAUSE[cause]
    return AttemptError(cause, failure, code, failed.text)


def _proxy_outage(
    failed: AttemptFailed, rpc: Rpc[Any, Any], has_served: bool, is_write: bool
) -> str:
    """Describe a rejection that a proxy also sends after forwarding, or return the empty string."""
    if _unwrapped(failed.text) == REFUSED_STREAM_TEXT:
        return f"{REFUSED_STREAM_TEXT} (REFUSED_STREAM)"
    if failed.delivery not in (None, Delivery.ANSWERED) or not has_lost_route(failed, rpc):
        return ""
    response = failed.text or failed.code.name
    if has_served:
        return f"the proxy has no route to etcd: {response}"
    # A read fails at once at a wrong address. A write may have been the first that was forwarded.
    if is_write:
        return f"the endpoint is not etcd, or is a proxy with no route to etcd: {response}"
    return ""


def http_status(text: str) -> int:
    """Return the HTTP status of an error page, as both transports word it, or 0."""
    found = _HTTP_STATUS.search(text)
    return int(found[1]) if found else 0


def _is_missing_page(failed: AttemptFailed) -> bool:
    """Check for a 404 or the like, which a proxy may have translated to Unimplemented."""
    if failed.code is Code.UNIMPLEMENTED:
        return not _NAMES_MISSING_FEATURE.search(failed.text)
    return http_status(failed.text) in _NO_SUCH_PAGE


def has_lost_route(failed: AttemptFailed, rpc: Rpc[Any, Any]) -> bool:
    """Check for a proxy's 404 or the like. Envoy sends it as Unimplemented without a message.

    A proxy may deliberately lack routes for administration, or for RPCs that are new.
    """
    is_missing = failed.code is Code.UNIMPLEMENTED and failed.text in ("", "unimplemented")
    is_basic = rpc.path.startswith(_DATA_SERVICES) and rpc is not KV_RANGE_STREAM
    return (is_missing or http_status(failed.text) in _NO_SUCH_PAGE) and (
        is_basic or rpc is AUTH_AUTHENTICATE
    )


def _reports_deadline(failed: AttemptFailed) -> bool:
    """Check whether a failure is one of the ways in which a deadline ends a call.

    The server gets the same deadline as the client, and the two timers race. When etcd's timer
    wins, etcd resets the stream or responds with one of two errors.
    """
    if failed.delivery not in (None, Delivery.UNKNOWN, Delivery.ANSWERED):
        return False
    if failed.code is Code.CANCELLED:
        return failed.delivery is Delivery.UNKNOWN or _unwrapped(failed.text).startswith(_RESET)
    etcd_errors = (GO_DEADLINE_TEXT, table.TIMEOUT.text)
    return failed.code is Code.DEADLINE_EXCEEDED or failed.text in etcd_errors


def _classify_by_delivery(code: Code, text: str, delivery: Delivery) -> AttemptError:
    """Classify an attempt whose transport knows how far it got."""
    if delivery is not Delivery.UNKNOWN:
        cause = Cause.NOT_SENT
    elif code is Code.UNAVAILABLE:
        cause = Cause.BROKEN
    else:
        cause = _CAUSE_OF_CODE.get(code, Cause.UNKNOWN_ERROR)
    return AttemptError(cause, _FAILURE_OF_CAUSE[cause], code, text, oversized(text, None))


def _was_not_read(text: str) -> bool:
    return text.startswith(_NEVER_LEFT) or _unwrapped(text).startswith(_GONE_AWAY)


def _unwrapped(text: str) -> str:
    """Remove the wrappers that newer releases of gRPC core put around its messages."""
    return text.removeprefix("Stream removed (").removeprefix("RST_STREAM (").rstrip(")")


def _cause_of_rejection(row: table.Refusal, rpc: Rpc[Any, Any] | None) -> Cause:
    if rpc is not None and (rpc, row) in POSSIBLY_APPLIED_BY:
        return Cause.SERVER_ABORTED
    cause = _CAUSE_OF_TEXT.get(row.text)
    if cause is None:
        cause = Cause.SERVER_ABORTED if row.code is Code.UNAVAILABLE else Cause.REFUSED
    return cause


def is_about_token(error: object) -> bool:
    """Return whether a new token could fix an error, as opposed to another password."""
    return isinstance(error, errors.CallError) and error.text in TOKEN_REJECTIONS


_NOT_WRITTEN: Final = "Internal error from Core"
"""The error text of grpc.aio for a write to a stream that has ended. It hides the real reason."""


def was_not_processed(error: object, requests: int) -> bool:
    """Return whether a stream ended without applying any request that it has not responded to.

    ``requests`` is the number of requests written to it. If one write failed, the earlier ones may
    have been applied. Other rejections, such as "no leader", can end a stream at any time.
    """
    if isinstance(error, errors.NotSent | errors.NotEtcd | errors.Unauthenticated):
        return True
    return isinstance(error, errors.CallError) and error.text == _NOT_WRITTEN and requests == 1


# Which error to raise

_ERROR_OF_TEXT: Final[Mapping[str, type[errors.CallError]]] = {
    table.COMPACTED.text: errors.Compacted,
    table.FUTURE_REVISION.text: errors.FutureRevision,
    table.LEASE_NOT_FOUND.text: errors.LeaseNotFound,
    table.LEASE_EXISTS.text: errors.LeaseExists,
    table.KEY_NOT_FOUND.text: errors.KeyNotFound,
    table.REQUEST_TOO_LARGE.text: errors.RequestTooLarge,
    table.NO_SPACE.text: errors.NoSpaceOutcomeUnknown,
    table.TOO_MANY_REQUESTS.text: errors.TooManyRequests,
    table.NO_LEADER.text: errors.NoLeader,
    table.PROPOSAL_DROPPED.text: errors.NoLeader,
    table.NOT_SUPPORTED_FOR_LEARNER.text: errors.LearnerCannotServe,
    table.MEMBER_NOT_FOUND.text: errors.MemberNotFound,
    table.AUTH_FAILED.text: errors.Unauthenticated,
    table.NO_PASSWORD_USER.text: errors.Unauthenticated,
    **dict.fromkeys(TOKEN_REJECTIONS, errors.Unauthenticated),
    table.CORRUPT.text: errors.Corrupt,
}

_ERROR_OF_CODE: Final[Mapping[Code, type[errors.CallError]]] = {
    Code.UNAUTHENTICATED: errors.Unauthenticated,
    Code.PERMISSION_DENIED: errors.PermissionDenied,
    Code.UNIMPLEMENTED: errors.NotEtcd,
}

_ERROR_OF_CAUSE: Final[Mapping[Cause, type[errors.CallError]]] = {
    Cause.NOT_SENT: errors.NotSent,
    Cause.BROKEN: errors.ConnectionLost,
    Cause.DEADLINE_EXCEEDED: errors.TimedOut,
    Cause.SERVER_CANCELLED: errors.OutcomeUnknown,
    Cause.SERVER_ABORTED: errors.Unavailable,
    Cause.UNKNOWN_ERROR: errors.OutcomeUnknown,
}


def error_class(failure: AttemptError) -> type[errors.CallError]:
    """Return the error class that says what the caller may assume."""
    by_text = _ERROR_OF_TEXT.get(failure.text)
    is_rejection = failure.cause is not Cause.SERVER_ABORTED  # which may have been applied
    if by_text and is_rejection:
        return by_text
    if failure.code is Code.DEADLINE_EXCEEDED:
        return errors.TimedOut
    if failure.oversized is not None:
        is_request = failure.oversized is Oversized.REQUEST
        return errors.RequestTooLarge if is_request else errors.ReplyTooLarge
    if http_status(failure.text) and failure.cause is not Cause.NOT_SENT:
        return errors.OutcomeUnknown if failure.may_have_been_applied else errors.NotEtcd
    if by_cause := _ERROR_OF_CAUSE.get(failure.cause):
        return by_cause
    return _ERROR_OF_CODE.get(failure.code, errors.Refused)


# Advice to add to the messages of servers and transports

MAY_HAVE_BEEN_APPLIED: Final = "the write may have been applied, or may still be"
ASK_DOCTOR: Final = "'pinwheel doctor' shows whether the cluster has a quorum"
RAISE_PROXY_LIMIT: Final = (
    "the request exceeds a proxy's size limit; raise it, such as nginx's client_max_body_size"
)
CHECK_PROXY_RULES: Final = "a proxy denied the request; check its access rules and credentials"


def advice(failure: AttemptError, *, is_write: bool) -> str:
    """Return the advice for a failed call, or an empty string."""
    is_ambiguous = failure.may_have_been_applied and failure.text != table.NO_SPACE.text
    parts = [MAY_HAVE_BEEN_APPLIED] if is_write and is_ambiguous else []
    if failure.failure is Failure.TIMED_OUT or failure.cause is Cause.NO_LEADER:
        parts.append(ASK_DOCTOR)
    if http_status(failure.text) == _TOO_LARGE:
        parts.append(RAISE_PROXY_LIMIT)
    if http_status(failure.text) in _DENIED:
        parts.append(CHECK_PROXY_RULES)
    return "; ".join(parts)
