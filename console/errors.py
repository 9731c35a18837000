"""Errors, as the page tells them."""

from __future__ import annotations

from collections.abc import Mapping
from http import HTTPStatus
from typing import Final

from ..client.errors import (
    CallError,
    ClientClosed,
    Compacted,
    EtcdError,
    InvalidArgument,
    PermissionDenied,
    Refused,
    Unauthenticated,
)
from .names import BadName
from .visitor import NotAuthenticated

_NO_USER: Final = ("user name is empty", "invalid user ID or password", "authentication failed")


def error_kind(error: Exception) -> str:
    """Return the name of the page's sentence for an error."""
    if isinstance(error, NotAuthenticated):
        return error.needs
    if type(error) is ClientClosed:  # the session has ended, by itself or in another tab
        return "login"
    if isinstance(error, Unauthenticated) or any(text in str(error) for text in _NO_USER):
        return "login"
    if isinstance(error, PermissionDenied):
        return "denied"
    if isinstance(error, Compacted):
        return "compacted"
    if isinstance(error, InvalidArgument | BadName):
        return "wrong"
    return "refused" if isinstance(error, Refused) else "away"


STATUS: Final = {
    "enter": HTTPStatus.UNAUTHORIZED,
    "login": HTTPStatus.UNAUTHORIZED,
    "denied": HTTPStatus.FORBIDDEN,
    "compacted": HTTPStatus.GONE,
    "wrong": HTTPStatus.BAD_REQUEST,
    "refused": HTTPStatus.CONFLICT,
    "away": HTTPStatus.SERVICE_UNAVAILABLE,
}
EXPECTED: Final = (EtcdError, BadName, TimeoutError, NotAuthenticated)
"""What the cluster and its users cause; anything else is a bug."""


def error_json(error: Exception) -> Mapping[str, str]:
    """Return an error as the page gets it: its kind, and etcd's or the network's own words."""
    text = str(error)
    if isinstance(error, CallError):
        text = "; ".join(dict.fromkeys(error.reasons.values())) or error.text
    return {"kind": error_kind(error), "text": text}
