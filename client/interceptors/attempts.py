"""The record of a call's failed attempts, and the error that sums them up."""

from math import inf
from typing import Any, Final, NoReturn

from ...protos.errors import LEASE_NOT_FOUND, Code
from ...protos.rpc import Rpc
from ...protos.rpcs import LEASE_LEASE_REVOKE
from ..channel.subchannel import Subchannel
from ..endpoints import configured_url
from ..error_handler.classification import (
    MAY_HAVE_BEEN_APPLIED,
    OVERDUE,
    AttemptError,
    Cause,
    advice,
    error_class,
)
from ..error_handler.decision import READ_ONLY, Idempotency, RetryDecision
from ..errors import CallError, InvalidArgument, NotSent, OutcomeUnknown, Refused, status_text
from ..runtime import events
lazy from ..auth.token import TokenRejections

_HELD: Final = "nothing was sent: the write was held because no member confirmed a leader"


class CallState:
    """The attempts of one call so far."""

    def __init__(
        self, rpc: Rpc[Any, Any], kind: Idempotency, started: float, deadline: float
    ) -> None:
        self.rpc = rpc
        self.kind = kind
        self.started = started
        self.deadline = deadline
        self.attempts = 0
        self.tried: list[str] = []
        self.last: AttemptError | None = None
        self.last_endpoint: str | None = None
        self.decision = RetryDecision.RAISE
        """The error handler's decision about the last attempt."""
        self.ambiguous_failures: list[AttemptError] = []
        """The failed attempts that may have been applied."""
        self.is_retried_write = False
        """Whether the call is a write that is retried even if it may have been applied."""
        self.only_reads = False
        """Whether the request is read-only although its RPC can write."""
        self.learner_since = inf
        """When the client's only endpoint first rejected the call as a learner."""
        self.token_rejections: TokenRejections | None = None
        """Set by the auth interceptor."""

    def add(self, subchannel: Subchannel, failure: AttemptError) -> None:
        """Record a failed attempt."""
        self.attempts += 1
        self.tried.append(subchannel.url)
        self.last, self.last_endpoint = failure, subchannel.url
        if failure.may_have_been_applied:
            self.ambiguous_failures.append(failure)

    def add_overdue(self, subchannels: list[Subchannel]) -> None:
        """Record that attempts are overdue, so that a retry avoids their endpoints."""
        self.tried += [each.url for each in subchannels]
        self.last, self.last_endpoint = OVERDUE, subchannels[-1].url

    def log_move(self, subchannel: Subchannel) -> None:
        """Log an event if the next attempt goes to another endpoint."""
        old, new = self.last_endpoint, subchannel.url
        if old is not None and old != new and self.last is not None:
            events.call_moved(self.rpc.path, old, new, self.last.cause.label)

    @property
    def may_have_written(self) -> bool:
        """Whether a failed attempt may have changed the cluster."""
        return bool(self.ambiguous_failures) and self._is_write

    def error(self, now: float, reasons: dict[str, str], *, is_held: bool = False) -> CallError:
        """Return the error to raise if the call ends now.

        The error is NotSent only if no attempt was sent. A write that an earlier attempt may have
        applied never ends with a rejection, which would promise that nothing changed. The exception
        is "lease not found" for a revocation, which is true whichever attempt revoked the lease.
        """
        failure = self.last
        if failure is None or failure.cause is Cause.NOT_SENT or self._would_mislead(failure):
            failure = self.ambiguous_failures[-1] if self.ambiguous_failures else failure
        if failure is None or failure.cause is Cause.NOT_SENT:
            error_type: type[CallError] = NotSent
            text = _HELD if is_held else "nothing was sent: no endpoint could be reached"
            if failure is not None and not reasons:  # connected, as to a proxy
                text = f"{text}; last error: {status_text(failure.code, failure.text)}"
            code, hint = Code.UNAVAILABLE, ""
        else:
            error_type, code = error_class(failure), failure.code
            text = status_text(code, failure.text)
            reasons = {}
            hint = advice(failure, is_write=self.rpc not in READ_ONLY and not self.only_reads)
            if self._is_write and self.last is not None and failure is not self.last:
                text = f"{text}; later: {status_text(self.last.code, self.last.text)}"
        error = error_type(
            text,
            code=code,
            rpc=self.rpc.path,
            endpoint=self.last_endpoint and configured_url(self.last_endpoint),
            attempts=self.attempts,
            elapsed_seconds=now - self.started,
            reasons=reasons,
            advice=hint,
        )
        if is_held and isinstance(error, NotSent):
            error.is_held = True
        return error

    def _would_mislead(self, last: AttemptError) -> bool:
        """Return whether the last failure alone could wrongly promise that nothing changed."""
        is_gone = self.rpc is LEASE_LEASE_REVOKE and last.text == LEASE_NOT_FOUND.text
        return self._is_write and not is_gone

    @property
    def _is_write(self) -> bool:
        # A custom error table may retry non-idempotent calls, so those count as well
        return self.is_retried_write or self.kind is Idempotency.NON_IDEMPOTENT


def promises_no_change(error: BaseException) -> bool:
    """Return whether an error tells the application that nothing was written."""
    return isinstance(error, NotSent | Refused | InvalidArgument)


def admits_write(error: BaseException) -> bool:
    """Return whether the error of a write says that it may have been applied."""
    if isinstance(error, CallError):
        return not promises_no_change(error)
    return getattr(error, "_follows_write", False)


def raise_after_write(
    error: Exception, rpc: Rpc[Any, Any], endpoint: str | None, attempts: int, seconds: float
) -> NoReturn:
    """Raise an error that occurred after a write may have been applied, and make it say so.

    An error that promises that nothing changed becomes the cause of an OutcomeUnknown. Any other
    keeps its type, so that the application can catch its own exceptions, and gets a note.
    """
    if promises_no_change(error):
        later = error.text if isinstance(error, CallError) else str(error)
        raise OutcomeUnknown(
            f"an earlier attempt was sent; later: {later}",
            code=Code.UNKNOWN,
            rpc=rpc.path,
            endpoint=endpoint,
            attempts=attempts,
            elapsed_seconds=seconds,
            advice=MAY_HAVE_BEEN_APPLIED,
        ) from error
    if not admits_write(error):
        # add_note() fails for an exception that is a frozen dataclass
        vars(error).setdefault("__notes__", []).append(f"{rpc.path}: {MAY_HAVE_BEEN_APPLIED}")
        vars(error)["_follows_write"] = True
    raise error
