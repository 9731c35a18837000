"""Classification of errors for the page.

An error has a coarse ``kind``, which determines the HTTP status, and a specific ``cause``, which
selects the message in page/text/*/errors.js.
"""

from collections.abc import Mapping
from http import HTTPStatus
from typing import Any, Final

from ..client import errors
from ..client.channel.failure_reason import is_tls_failure
from ..client.error_handler.decision import READ_ONLY
from ..protos import errors as etcd_errors
from ..protos.errors import Code
from .names import BadName
from .visitor import NotAuthenticated

EXPECTED: Final = (errors.EtcdError, BadName, TimeoutError, NotAuthenticated)
"""The errors that the cluster or a user can cause. Any other exception is a bug."""

STATUS: Final = {
    "enter": HTTPStatus.UNAUTHORIZED,
    "login": HTTPStatus.UNAUTHORIZED,
    "denied": HTTPStatus.FORBIDDEN,
    "compacted": HTTPStatus.GONE,
    "wrong": HTTPStatus.BAD_REQUEST,
    "refused": HTTPStatus.CONFLICT,
    "away": HTTPStatus.SERVICE_UNAVAILABLE,
    "internal": HTTPStatus.INTERNAL_SERVER_ERROR,
}
"""The HTTP status of each kind. Only ``away`` means that the connection to etcd is lost."""

_BY_TYPE: Final[Mapping[type[Exception], tuple[str, str]]] = {
    errors.Unauthenticated: ("login", "unauthenticated"),
    errors.ClientClosed: ("login", "session-ended"),
    errors.PermissionDenied: ("denied", "read-denied"),
    errors.Compacted: ("compacted", "compacted"),
    BadName: ("wrong", "invalid-request"),
    errors.InvalidArgument: ("wrong", "invalid-request"),
    errors.ConfigError: ("wrong", "client-config"),
    errors.SettingsError: ("wrong", "invalid-settings"),
    errors.Refused: ("refused", "rejected"),
    errors.NoSpace: ("refused", "no-space"),
    errors.Corrupt: ("refused", "corrupt"),
    errors.NoLeader: ("refused", "no-leader"),
    errors.FutureRevision: ("refused", "future-revision"),
    errors.LeaseNotFound: ("refused", "lease-not-found"),
    errors.LeaseLost: ("refused", "lease-not-found"),
    errors.KeyNotFound: ("refused", "key-not-found"),
    errors.MemberNotFound: ("refused", "member-not-found"),
    errors.RequestTooLarge: ("refused", "request-too-large"),
    errors.ReplyTooLarge: ("refused", "response-too-large"),
    errors.TooManyRequests: ("refused", "rate-limited"),
    errors.LearnerCannotServe: ("refused", "learner"),
    errors.NotEtcd: ("refused", "unsupported"),
    errors.WatchCanceled: ("refused", "watch-canceled"),
    errors.HistoryLost: ("refused", "history-lost"),
    errors.AnswerLost: ("refused", "response-lost"),
    errors.EtcdError: ("refused", "failed"),
    errors.NotSent: ("away", "unreachable"),
    errors.WrongCluster: ("away", "wrong-cluster"),
    errors.DiscoveryFailed: ("away", "discovery"),
    errors.StaleRead: ("away", "stale-read"),
    errors.OutcomeUnknown: ("away", "aborted"),
    errors.ConnectionLost: ("away", "connection-lost"),
    errors.WatchInterrupted: ("away", "connection-lost"),
    errors.TimedOut: ("away", "timeout"),
    errors.WaitTimedOut: ("away", "timeout"),
    TimeoutError: ("away", "timeout"),
    errors.ClientForked: ("internal", "client-unusable"),
    errors.WrongEventLoop: ("internal", "client-unusable"),
    Exception: ("internal", "internal"),
}
"""The kind and the cause of each exception class. The most specific class applies."""

_LOGIN_TEXTS: Final = (
    etcd_errors.USER_EMPTY.text,
    etcd_errors.STORE_USER_EMPTY.text,
    etcd_errors.AUTH_FAILED.text,
)
"""etcd's messages for a missing or wrong login. A canceled watch has them inside a longer text."""
_READ_PATHS: Final = frozenset(rpc.path for rpc in READ_ONLY)
_ADMIN_PATHS: Final = (
    "/etcdserverpb.Auth/",
    "/etcdserverpb.Cluster/",
    "/etcdserverpb.Maintenance/",
    "/etcdserverpb.KV/Compact",
)


def error_json(
    error: Exception, *, is_read: bool = False, is_leaderless: bool = False
) -> Mapping[str, Any]:
    """Describe an error for the page.

    Args:
        error: Any exception.
        is_read: Whether the caller only reads. The RPC does not tell, because a transaction can
            be read-only.
        is_leaderless: Whether the members are known to have no leader. A request then times out
            or finds no usable endpoint, without naming the cause.

    Returns:
        The ``kind`` and the ``cause``; the ``text`` from etcd or the network; and
        ``outcome_unknown``, which is true if a write may have been applied.
    """
    is_write = not is_read and _is_write(error)
    kind, cause = _classify(error, is_write=is_write)
    if is_leaderless and cause in ("timeout", "aborted", "unreachable"):
        cause = "no-leader"
    return {
        "kind": kind,
        "cause": cause,
        "text": _text(error, cause),
        "outcome_unknown": is_write and isinstance(error, errors.OutcomeUnknown),
    }


def _classify(error: BaseException, *, is_write: bool) -> tuple[str, str]:
    """Return the kind and the cause of an error."""
    if isinstance(error, NotAuthenticated):
        return error.needs, "token-required" if error.needs == "enter" else "unauthenticated"
    if isinstance(error, errors.BulkWriteError) and error.__cause__ is not None:
        return _classify(error.__cause__, is_write=is_write)
    kind, cause = next(_BY_TYPE[base] for base in type(error).__mro__ if base in _BY_TYPE)
    if not isinstance(error, errors.CallError):
        return kind, cause
    if any(text in error.text for text in _LOGIN_TEXTS):
        return _BY_TYPE[errors.Unauthenticated]
    if type(error) is errors.NotSent:
        cause = _why_not_sent(error)
    elif isinstance(error, errors.PermissionDenied) and error.rpc.startswith(_ADMIN_PATHS):
        cause = "admin-denied"
    elif isinstance(error, errors.PermissionDenied) and error.advice:
        cause = "marker-denied"
    elif isinstance(error, errors.PermissionDenied) and is_write:
        cause = "write-denied"
    elif error.text == etcd_errors.TOO_MANY_OPS.text:
        cause = "too-many-operations"
    return kind, cause


def _why_not_sent(error: errors.NotSent) -> str:
    if error.is_held:
        return "no-leader"
    if any(map(is_tls_failure, error.reasons.values())):
        return "tls"
    if error.code is Code.UNAUTHENTICATED:
        return "no-auth-token"
    return "timeout" if error.code is Code.DEADLINE_EXCEEDED else "unreachable"


def _is_write(error: Exception) -> bool:
    return isinstance(error, errors.CallError) and error.rpc not in _READ_PATHS


def _text(error: Exception, cause: str) -> str:
    """Return the details of an error, without the call's path and statistics."""
    if cause == "internal":  # The message of a bug may contain any data, so only the log has it.
        return type(error).__name__
    if not isinstance(error, errors.CallError):
        return str(error)
    if isinstance(error, errors.PermissionDenied):
        return error.explanation
    reasons = "; ".join(dict.fromkeys(error.reasons.values()))
    return error.text if cause == "wrong-cluster" else reasons or error.text
