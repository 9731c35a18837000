"""How a command ends: etcdctl's exit codes, which scripts test, and the errors that carry them."""

from __future__ import annotations

from typing import Final

from ..client.errors import CallError, ConfigError, EtcdError, Refused, WaitTimedOut
from ..escaping import escape_line
from ..protos.rpcs import AUTH_AUTHENTICATE

ERROR: Final = 1
BAD_CONNECTION: Final = 2
INVALID_INPUT: Final = 3
"""Standard input is not what the command reads there."""
BAD_FEATURE: Final = 4
"""An output format, an order or the like that does not exist."""
NOT_SAVED: Final = 5
"""A snapshot could not be saved."""
WATCH_ENDED: Final = 5
"""The server has ended a watch."""
UNDECIDED: Final = 6
"""`check perf` cannot tell, because this program was too slow. etcdctl does not have it."""
BAD_ARGUMENTS: Final = 128
INTERRUPTED: Final = 130
"""Ctrl-C."""
TERMINATED: Final = 143
"""SIGTERM."""


class Failure(Exception):
    """Ends the command with a message and an exit code."""

    def __init__(self, message: str, exit_code: int = ERROR) -> None:
        super().__init__(message)
        self.exit_code = exit_code


class ReaderGone(Exception):
    """Nobody reads the output any more, e.g. head, which has seen enough. That is no error.

    It is no OSError, because click would end the program at once, as for an error.
    """


class BadArguments(Failure):
    """The arguments are missing, too many, or do not fit together."""

    def __init__(self, message: str) -> None:
        super().__init__(message, BAD_ARGUMENTS)


def code_of(error: EtcdError) -> int:
    """Return the exit code of an error that the client has raised."""
    if isinstance(error, ConfigError):
        return BAD_ARGUMENTS
    is_login = isinstance(error, CallError) and error.rpc == AUTH_AUTHENTICATE.path
    return BAD_CONNECTION if is_login else ERROR


def explained(error: EtcdError) -> str:
    """Return etcd's own words for what it has refused, as etcdctl does; else ours.

    Where they leave something open, the error's advice follows.
    """
    if isinstance(error, CallError) and not isinstance(error, WaitTimedOut) and error.text:
        told = error.text if isinstance(error, Refused) else error.explanation
        if error.text.startswith("etcdserver:"):
            return escape_line(told)
        found = (_with_endpoint(url, reason) for url, reason in error.reasons.items())
        reasons = "; ".join(dict.fromkeys(found))
        return escape_line(f"{told}: {reasons}" if reasons else told)
    return str(error)


def _with_endpoint(url: str, reason: str) -> str:
    """Return why an endpoint was not reached; most reasons have its address already."""
    address = url.partition("://")[2]
    return reason if address in reason else f"{address}: {reason}"


def about_file(error: OSError) -> str:
    """Return what went wrong with which file, as other programs say it."""
    reason = error.strerror or str(error)
    return escape_line(f"{error.filename}: {reason}" if error.filename else reason)


def in_a_line(error: EtcdError) -> str:
    """Return why a call to one member failed, on one line."""
    if isinstance(error, CallError):
        return error.reasons.get(error.endpoint or "", error.text)
    return str(error)
