"""Authentication with a pre-issued token instead of a username and password."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any, Final

from ...protos import errors as table
from ...protos.errors import Code
from ..arguments import TOKEN_FORMAT, bare_token, is_token
from ..errors import NotSent, Unauthenticated
from ..tokens import SIMPLE_TOKEN
from .credentials import MAX_REJECTION_SECONDS, REPLICATION_SECONDS, Token, Tokens

TOLD_SECONDS: Final = 0.5
"""The time after its first use in which a simple token may still be replicating. It is probably
older than that already, so the window is short to let an invalid token fail fast."""


class PreissuedToken(Tokens):
    """A fixed token, or a function that returns the current token.

    The function is called again when a server rejects the token. If it returns the same token, that
    token is retried once: a restarted member may have forgotten it, or users may have changed
    during the call.
    """

    def __init__(self, given: str | Callable[[], str]) -> None:
        super().__init__()
        self.is_external = callable(given)
        self.source: Callable[[], str] = given if callable(given) else lambda: given
        self._last: Token | None = None
        self._retried_at = -math.inf

    def __repr__(self) -> str:
        return f"<{type(self).__name__}>"

    def received(self, text: Any, now: float) -> Token:
        """Adopt the value that ``source`` returned. Only the call that is logging in gets here.

        Raises NotSent if the value is not a token, and Unauthenticated if it is the rejected token
        and has already been retried.
        """
        if not is_token(text):
            problem = f"the function 'token' returned {_describe(text)}; {TOKEN_FORMAT}"
            raise NotSent(problem, code=Code.UNAUTHENTICATED)
        metadata, last = (("token", bare_token(text)),), self._last
        if last is None or last.metadata != metadata:
            self._last = _new_token(bare_token(text), now)
            self._retried_at = -math.inf
        elif last.known_to or now - self._retried_at > MAX_REJECTION_SECONDS:
            self._last, self._retried_at = Token(metadata, -math.inf), now
        else:
            self._retried_at = -math.inf  # the next call tries again
            message = f"{table.INVALID_AUTH_TOKEN.text}, and no other token is available"
            raise Unauthenticated(message, code=Code.UNAUTHENTICATED)
        return self.use(self._last)

    def renewed(self, text: str, now: float) -> None:
        """Adopt only a valid new token. Otherwise the next call that needs one reports why."""
        token = _new_token(bare_token(text), now) if is_token(text) else None
        if token is None or (self._last is not None and self._last.metadata == token.metadata):
            self.failed()
        else:
            self._last, self._retried_at = token, -math.inf
            self.use(token)


def _new_token(text: str, now: float) -> Token:
    is_simple = SIMPLE_TOKEN.fullmatch(text)
    return Token.of(text, now + TOLD_SECONDS - REPLICATION_SECONDS if is_simple else -math.inf)


def _describe(value: Any) -> str:
    """Describe an invalid token without revealing it."""
    if not isinstance(value, str):
        return f"a value of type {type(value).__name__}"
    return "a string with invalid characters" if value.strip() else "an empty string"
