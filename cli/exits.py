"""etcdctl's exit codes, and the errors that end a command."""

import os
import sys
from typing import Final

from ..base.text.escaping import escape_line
from ..client.errors import (
    CallError,
    ConfigError,
    EtcdError,
    PermissionDenied,
    Refused,
    Unauthenticated,
    WaitTimedOut,
)
from ..protos.rpcs import AUTH_AUTHENTICATE

ERROR: Final = 1
BAD_CONNECTION: Final = 2
INVALID_INPUT: Final = 3
"""Standard input does not have the format that the command expects."""
BAD_FEATURE: Final = 4
"""An unsupported output format, sort order or similar choice."""
NOT_SAVED: Final = 5
"""A snapshot could not be saved."""
WATCH_ENDED: Final = 5
"""The server canceled a watch."""
UNDECIDED: Final = 6
"""``check perf`` is inconclusive because the client was too slow. etcdctl has no such code."""
BAD_ARGUMENTS: Final = 128
INTERRUPTED: Final = 130
"""Ctrl-C."""
TERMINATED: Final = 143
"""SIGTERM."""


class Failure(Exception):
    """An error that ends the command with a message and an exit code."""

    def __init__(self, message: str, exit_code: int = ERROR) -> None:
        super().__init__(message)
        self.exit_code = exit_code


class ReaderGone(Exception):
    """The reader of standard output, such as ``head``, closed the pipe. The exit code is 0.

    This is not an ``OSError``, because click would then exit immediately with an error code.
    """


def discard_output() -> None:
    """Connect standard output to the null device, so that the flush at exit cannot fail."""
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


class BadArguments(Failure):
    """Missing, extra or conflicting arguments."""

    def __init__(self, message: str) -> None:
        super().__init__(message, BAD_ARGUMENTS)


def exit_code_for(error: EtcdError) -> int:
    """Return the exit code for a client error."""
    if isinstance(error, ConfigError):
        return BAD_ARGUMENTS
    is_login = isinstance(error, CallError) and error.rpc == AUTH_AUTHENTICATE.path
    return BAD_CONNECTION if is_login else ERROR


def error_message(error: EtcdError) -> str:
    """Return the message for a client error.

    A server error keeps etcd's wording, as in etcdctl. The error's advice follows if that wording
    leaves the outcome or the fix unclear.
    """
    if isinstance(error, CallError) and not isinstance(error, WaitTimedOut) and error.text:
        is_clear = isinstance(error, Refused) and not isinstance(
            error, PermissionDenied | Unauthenticated
        )
        message = error.text if is_clear else error.explanation
        if error.text.startswith("etcdserver:"):
            return escape_line(message)
        labeled = (_with_endpoint(url, reason) for url, reason in error.reasons.items())
        reasons = "; ".join(dict.fromkeys(labeled))
        return escape_line(f"{message}: {reasons}" if reasons else message)
    return str(error)


def _with_endpoint(url: str, reason: str) -> str:
    """Prefix a connection failure with the endpoint's address, unless it already includes it."""
    address = url.partition("://")[2]
    return reason if address in reason else f"{address}: {reason}"


def file_error_message(error: OSError) -> str:
    """Format a file error as ``path: reason``."""
    reason = error.strerror or str(error)
    return escape_line(f"{error.filename}: {reason}" if error.filename else reason)


def failure_reason(error: EtcdError) -> str:
    """Return the reason why a call to a single member failed, without the call details."""
    if isinstance(error, CallError):
        return error.reasons.get(error.endpoint or "", error.text)
    return str(error)
