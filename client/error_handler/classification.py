"""What happened to a call that failed, and the error to raise for it.

The :class:`Cause` is found from the status code, the text, and whether the client, grpc or the
server wrote it. It is the same for every policy.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, Final, TypeAlias

from ...balancers.api import Failure
from ...http2.delivery import Delivery
from ...protos import errors as table
from ...protos.errors import Code
from ...protos.refusal_effects import PERHAPS_CARRIED_OUT_BY
from ...protos.rpc import Rpc
from .. import errors
from ..runtime.flow import CLOSED_BEFORE_SEND, DEADLINE_TEXT, CallFailed


class Cause(Enum):
    """What happened to a call, as far as it matters for the next step."""

    NOT_SENT = auto()
    """Nothing was sent: there was no connection, or the server refused the stream unread."""
    BROKEN = auto()
    """The connection was lost during the call."""
    DEADLINE_EXCEEDED = auto()
    """The call's own deadline passed."""
    SERVER_CANCELLED = auto()
    """The server, or a proxy, cancelled it or ran out of time."""
    SERVER_ABORTED = auto()
    """The member accepted it and did not finish: request timed out, leader changed, stopped."""
    NO_LEADER = auto()
    """The member has no leader, or is handing over; refused before it was proposed."""
    LEARNER = auto()
    """The member is a learner; refused at once."""
    TOO_BUSY = auto()
    """Too many requests; refused before it was proposed."""
    REFUSED = auto()
    """A refusal that another attempt would only repeat."""
    UNKNOWN_ERROR = auto()
    """Not an error of etcd's; whether it was carried out is unknown."""

    # Former names
    NO_ANSWER = DEADLINE_EXCEEDED
    CUT_SHORT = SERVER_CANCELLED
    GAVE_UP = SERVER_ABORTED
    FOREIGN = UNKNOWN_ERROR

    @property
    def label(self) -> str:
        """The value of the ``cause`` field in log events. It keeps the first released name."""
        return [name for name, each in Cause.__members__.items() if each is self][-1].lower()


@dataclass(frozen=True, slots=True)
class AttemptError:
    """A failed attempt, diagnosed."""

    cause: Cause
    failure: Failure
    """The cause as balancers know it."""
    code: Code
    """What the failure means; etcd sends some refusals with a different code."""
    text: str

    @property
    def may_have_been_applied(self) -> bool:
        return (
            self.cause in _OUTCOME_UNKNOWN
            or self.text == table.NO_SPACE.text
            or _is_reply_too_large(self.text)
        )


_OUTCOME_UNKNOWN: Final = frozenset(
    {
        Cause.BROKEN,
        Cause.DEADLINE_EXCEEDED,
        Cause.SERVER_CANCELLED,
        Cause.SERVER_ABORTED,
        Cause.UNKNOWN_ERROR,
    }
)
"""Besides these, one refusal may come after the request was carried out, although a retry would
only repeat it: that the store is full (protos/refusal_effects.py)."""

# The client's own transport knows whether a call was sent. With grpcio only texts of its core tell
# it, with code Unavailable. Texts are no API, so test_what_was_sent.py provokes each with the
# installed grpcio. A proxy built on grpc's core sends them about its own upstream; they mean the
# same there: the call went no further.
_NEVER_LEFT: Final = (
    "failed to connect to all addresses",
    "connections to all backends failing",
    "errors resolving ",
    "DNS resolution failed",
    "empty address list",
    CLOSED_BEFORE_SEND,
)
_GONE_AWAY: Final = "GOAWAY received; "
"""The server says that it had not read the call's stream when it closed the connection. If it had,
the text begins with the reason for closing, and mentions the GOAWAY later."""
_RESET: Final = "Received RST_STREAM with error code "
_REFUSED_STREAM: Final = f"{_RESET}7"
"""The server closed the stream before it did anything about it (RFC 9113, 8.7)."""

_NO_SUCH_PAGE: Final = tuple(
    f"received http2 header with status: {status}" for status in (401, 403, 404, 405, 415)
)
"""How web servers answer a request for an unknown page."""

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
}
"""For texts that are not etcd's; any other code counts as a refusal."""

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
"""What etcd may answer, with code Unknown, when the caller's own deadline is just passing."""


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
"""The refusals of a token that has expired, is older than the last change of users and roles, or
was not sent; all of them come before anything is carried out."""

UNKNOWN_TOKEN: Final = frozenset(
    {table.INVALID_AUTH_TOKEN.text, table.STORE_INVALID_AUTH_TOKEN.text}
)
"""Of these, the ones that a member also has for a token that it does not know yet."""

OUTDATED: Final = frozenset({table.AUTH_OLD_REVISION.text, table.STORE_AUTH_OLD_REVISION.text})
"""Of these, the ones that clients with a certificate get, too, when users or roles change while a
call waits in the server. etcd looks up the user for each call, so the next attempt succeeds."""


def classify(
    failed: CallFailed, *, time_left: bool, rpc: Rpc[Any, Any] | None = None
) -> AttemptError:
    """Find out what happened. ``time_left``: whether the call's own deadline is still ahead.

    ``rpc``: what was called; None if no refusal has a special meaning for it.
    """
    if not time_left and _reports_deadline(failed):
        return AttemptError(
            Cause.DEADLINE_EXCEEDED, Failure.TIMED_OUT, Code.DEADLINE_EXCEEDED, DEADLINE_TEXT
        )
    if failed.delivery is not None and failed.delivery is not Delivery.ANSWERED:
        return _unanswered(failed.code, failed.text, failed.delivery)
    row = table.BY_TEXT.get(failed.text)
    code = failed.code if row is None else row.code
    if row is not None:
        cause = _cause_of_refusal(row, rpc)
    elif code is Code.UNAVAILABLE:
        tells = failed.delivery is None and _was_not_read(failed.text)
        cause = Cause.NOT_SENT if tells else Cause.BROKEN
    elif failed.text.lower().startswith(_NO_SUCH_PAGE):
        cause = Cause.REFUSED
    elif _unwrapped(failed.text).startswith(_RESET):  # grpc derives the code from a reset stream
        cause = _CAUSE_OF_CODE.get(code, Cause.UNKNOWN_ERROR)
    else:
        cause = _CAUSE_OF_CODE.get(code, Cause.REFUSED)
    failure = Failure.TIMED_OUT if failed.text in _TIMEOUT_TEXTS else _FAILURE_OF_CAUSE[cause]
    return AttemptError(cause, failure, code, failed.text)


def _reports_deadline(failed: CallFailed) -> bool:
    """Check whether a failure is one of the ways in which a deadline ends a call.

    The server gets the same deadline as the client, and the two timers race. When etcd's timer
    wins, etcd resets the stream or responds with one of two errors.
    """
    if failed.delivery not in (None, Delivery.UNKNOWN, Delivery.ANSWERED):
        return False
    if failed.code is Code.CANCELLED:
        return failed.delivery is Delivery.UNKNOWN or _unwrapped(failed.text).startswith(_RESET)
    etcds_errors = (GO_DEADLINE_TEXT, table.TIMEOUT.text)
    return failed.code is Code.DEADLINE_EXCEEDED or failed.text in etcds_errors


def _unanswered(code: Code, text: str, delivery: Delivery) -> AttemptError:
    """Return what happened to a call whose transport knows how far it got."""
    if delivery is not Delivery.UNKNOWN:
        cause = Cause.NOT_SENT
    elif code is Code.UNAVAILABLE:
        cause = Cause.BROKEN
    else:
        cause = _CAUSE_OF_CODE.get(code, Cause.UNKNOWN_ERROR)
    return AttemptError(cause, _FAILURE_OF_CAUSE[cause], code, text)


def _was_not_read(text: str) -> bool:
    if text.startswith(_NEVER_LEFT):
        return True
    inner = _unwrapped(text)
    return inner == _REFUSED_STREAM or inner.startswith(_GONE_AWAY)


def _unwrapped(text: str) -> str:
    """Remove what newer releases of grpc's core put around its own texts."""
    return text.removeprefix("Stream removed (").removeprefix("RST_STREAM (").rstrip(")")


def _is_reply_too_large(text: str) -> bool:
    """Whether the client refused a large reply; the server's similar text is about the request."""
    about_size = "received message larger than max" in text.lower()
    return about_size and not text.startswith("grpc: ")  # the Go server's text


def _cause_of_refusal(row: table.Refusal, rpc: Rpc[Any, Any] | None) -> Cause:
    if rpc is not None and (rpc, row) in PERHAPS_CARRIED_OUT_BY:
        return Cause.SERVER_ABORTED
    cause = _CAUSE_OF_TEXT.get(row.text)
    if cause is None:
        cause = Cause.SERVER_ABORTED if row.code is Code.UNAVAILABLE else Cause.REFUSED
    return cause


def is_about_token(error: object) -> bool:
    """Whether an error asks for another token, not for another password."""
    return isinstance(error, errors.CallError) and error.text in TOKEN_REJECTIONS


_NOT_WRITTEN: Final = "Internal error from Core"
"""What grpc.aio reports when a message is written to a stream that has ended, instead of the reason
for its end."""


def nothing_came_of(error: object, requests: int) -> bool:
    """Whether a stream ended without carrying out any request that it has not answered.

    ``requests``: how many were written to it. If one could not be written, the earlier ones were,
    and may have been carried out. Other refusals can end a stream at any time, e.g. when a member
    loses its leader.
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


def error_class(trouble: AttemptError) -> type[errors.CallError]:
    """Return the error class that says what the caller may assume."""
    by_text = _ERROR_OF_TEXT.get(trouble.text)
    is_refusal = trouble.cause is not Cause.SERVER_ABORTED  # then it may have been carried out
    if by_text and is_refusal:
        return by_text
    if trouble.code is Code.DEADLINE_EXCEEDED:
        return errors.TimedOut
    if _is_reply_too_large(trouble.text):
        return errors.ReplyTooLarge
    if "received message larger than max" in trouble.text.lower():
        return errors.RequestTooLarge
    if "http2 header with status" in trouble.text:
        return errors.OutcomeUnknown if trouble.may_have_been_applied else errors.NotEtcd
    if by_cause := _ERROR_OF_CAUSE.get(trouble.cause):
        return by_cause
    return _ERROR_OF_CODE.get(trouble.code, errors.Refused)


# What the texts of servers and transports do not say

MAY_HAVE_HAPPENED: Final = "the write may have been carried out, or may still be"
ASK_DOCTOR: Final = "'pinwheel doctor' shows whether the cluster has a quorum"


def advice(trouble: AttemptError, *, is_write: bool) -> str:
    """Return what the caller of a failed call has to know besides the text; empty: nothing."""
    in_doubt = trouble.may_have_been_applied and trouble.text != table.NO_SPACE.text
    said = [MAY_HAVE_HAPPENED] if is_write and in_doubt else []
    if trouble.failure is Failure.TIMED_OUT or trouble.cause is Cause.NO_LEADER:
        said.append(ASK_DOCTOR)
    return "; ".join(said)


# Former names, which applications and pickles still use
Trouble: TypeAlias = AttemptError
