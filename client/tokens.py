"""The formats of etcd's tokens, and tokens that the application puts into metadata."""

import re
from typing import Any, Final
lazy import base64
lazy import json

from .errors import InvalidArgument
from .metadata import Metadata

SIMPLE_TOKEN: Final = re.compile(r"[A-Za-z]{16}\.\d+")
"""Matches etcd's simple tokens, which must replicate to each member. JWTs need no replication."""


def claims_of(text: str) -> dict[str, Any]:
    """Return the unverified claims of a JWT (RFC 7519), or none for any other token."""
    if text.count(".") != 2:
        return {}
    try:
        claims = json.loads(base64.urlsafe_b64decode(text.split(".")[1] + "=="))
    except ValueError, RecursionError:
        return {}
    return claims if isinstance(claims, dict) else {}


def tokens_in(metadata: Metadata) -> Metadata:
    """Return the entries that hold an etcd token.

    etcd reads ``authorization`` if there is no ``token``. Gateways use that header too, so it
    counts only if its value has the form of an etcd token.
    """
    return tuple(
        (name, value)
        for name, value in metadata
        if name == "token" or (name == "authorization" and _is_from_etcd(str(value)))
    )


def _is_from_etcd(value: str) -> bool:
    text = value.removeprefix("Bearer ")
    return bool(SIMPLE_TOKEN.fullmatch(text)) or claims_of(text).keys() >= {"username", "revision"}


def reject_second_token(metadata: Metadata) -> None:
    """Raise InvalidArgument for a token in ``authorization`` that ``token`` would override."""
    if len({str(value).removeprefix("Bearer ") for _, value in tokens_in(metadata)}) > 1:
        raise InvalidArgument(
            "metadata 'token' and 'authorization' hold different etcd tokens; use 'token' for both"
        )


def reject_other_token(metadata: Metadata) -> None:
    """Raise InvalidArgument for a token that the client's own credentials would override."""
    for name, _ in tokens_in(metadata):
        raise InvalidArgument(
            f"metadata {name!r} holds an etcd token, but the client has its own credentials;"
            " create another client with token= for that user"
        )
