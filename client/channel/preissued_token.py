"""A token that the client was given instead of a name and a password."""

from __future__ import annotations

import math
import re
from collections.abc import Callable
from typing import Any, Final

from ...protos import errors as table
from ...protos.errors import Code
from ..arguments import TOKEN_FORMAT, is_token
from ..errors import NotSent, Unauthenticated
from .credentials import NEW_SECONDS, PATIENCE_SECONDS, Token, Tokens

_SIMPLE_TOKEN: Final = re.compile(r"[A-Za-z]{16}\.\d+")
"""The tokens that members have to tell each other. The others, JWTs, can be checked by any."""
TOLD_SECONDS: Final = 0.5
"""How long such a token may be news to a member, from its first call on. It is probably older than
that; then a refusal should not take long."""


class PreissuedToken(Tokens):
    """A token that the client was given, or a function that returns the present one.

    The function is asked again when a server refuses what it returned. The same token is tried
    once more: a member that restarted has forgotten it, or users changed during the call.
    """

    def __init__(self, given: str | Callable[[], str]) -> None:
        super().__init__()
        self.is_external = callable(given)
        self.source: Callable[[], str] = given if callable(given) else lambda: given
        self._last: Token | None = None
        self._repeated_at = -math.inf

    def __repr__(self) -> str:
        return f"<{type(self).__name__}>"

    def received(self, text: Any, now: float) -> Token:
        """Use what the source has returned. Raises NotSent, or Unauthenticated: there is no other.

        Only one call at a time gets here, the one that logs in.
        """
        if not is_token(text):
            problem = f"the function 'token' returned {_kind(text)}; {TOKEN_FORMAT}"
            raise NotSent(problem, code=Code.UNAUTHENTICATED)
        metadata, last = (("token", text.strip()),), self._last
        if last is None or last.metadata != metadata:
            is_told = _SIMPLE_TOKEN.fullmatch(text.strip())
            issued = now + TOLD_SECONDS - NEW_SECONDS if is_told else -math.inf
            self._last = Token(metadata, issued)
            self._repeated_at = -math.inf
        elif last.known_to or now - self._repeated_at > PATIENCE_SECONDS:
            self._last, self._repeated_at = Token(metadata, -math.inf), now
        else:
            self._repeated_at = -math.inf  # the next call tries again
            refusal = f"{table.INVALID_AUTH_TOKEN.text}, and the client has no other one"
            raise Unauthenticated(refusal, code=Code.UNAUTHENTICATED)
        return self.use(self._last)


def _kind(value: Any) -> str:
    """Describe what is no token without telling it."""
    if not isinstance(value, str):
        return f"a value of type {type(value).__name__}"
    return "a text that cannot be sent" if value.strip() else "an empty text"
