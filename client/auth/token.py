"""An auth token, and its rejections.

A new token is kept even if a member rejects it. Tokens reach the members through replication, and
etcd 3.5.16 and later do not wait for that.
"""

import json  # noqa: F401, so that no login has to import it for claims_of
import math
from dataclasses import dataclass, field
from typing import Final
from weakref import WeakSet

from ...base import environment
from ...http2.delivery import Delivery
from ...protos.errors import INVALID_AUTH_TOKEN
from ..liveness.limits import PROMPT_SECONDS
from ..runtime.flow import AttemptFailed, Metadata, Stub
from ..tokens import SIMPLE_TOKEN, claims_of

REPLICATION_SECONDS: Final = 2.0
"""The age up to which a token counts as new. Idle members of etcd 3.6 and 3.7 accept it within
50 ms. Busy members take longer, and every extra login would add to their load. So the token of a
slower login counts as new for as long as that login took."""
FIRST_RESEND_SECONDS: Final = 0.01
MAX_RESEND_SECONDS: Final = 0.5
"""The bounds of the delay before a resend, which applies from a token's second rejection onward."""
MAX_REJECTION_SECONDS: Final = 10.0
"""The time limit for retrying token rejections, regardless of the request's timeout. By then,
another token will not help."""
RENEW_AHEAD_SECONDS: Final = 60.0
"""A JWT is replaced this long before it expires, or after half of a short lifetime. An idle client
sends several probes in that time."""
ROUND_TRIPS: Final = 4
"""The round trips that a member gets to check the token. A wrong verdict costs only a login."""


@dataclass(frozen=True, slots=True, eq=False)
class Token:
    """An auth token, with the request metadata built once for all requests."""

    metadata: Metadata = field(repr=False)
    """Empty if authentication is disabled on the server."""
    issued: float
    """The time at which the client received the token."""
    known_to: set[str] = field(default_factory=set)
    """The URLs of the endpoints that have accepted the token."""
    expires_at: float = math.inf
    """The Unix time at which a JWT expires, if it is known."""
    renews_at: float = math.inf
    """The Unix time from which a check replaces it."""
    rejected_by: WeakSet[Stub] = field(default_factory=WeakSet, repr=False)
    """The connections whose member has rejected it, or never responds to it (token_check.py)."""
    login_seconds: float = 0.0

    @classmethod
    def of(cls, text: str, issued: float, login_seconds: float = 0.0) -> Token:
        """Build a token that has just arrived. Empty text means that authentication is disabled."""
        expires_at, now = _expiry_of(text), environment.wall_time()
        if not expires_at > now:  # the clocks disagree, so the server has to decide
            expires_at = math.inf
        renews_at = max(expires_at - RENEW_AHEAD_SECONDS, (now + expires_at) / 2)
        metadata = (("token", text),) if text else ()
        return cls(metadata, issued, set(), expires_at, renews_at, login_seconds=login_seconds)

    @property
    def is_simple(self) -> bool:
        """Whether it is one of etcd's simple tokens, as opposed to a JWT."""
        return any(SIMPLE_TOKEN.fullmatch(str(text)) for _, text in self.metadata)

    def may_be_unknown_to(self, endpoint: str, now: float) -> bool:
        """Return whether the token may not have replicated to this endpoint yet."""
        is_new = now - self.issued < max(REPLICATION_SECONDS, self.login_seconds)
        return is_new and endpoint not in self.known_to and bool(self.metadata)

    @staticmethod
    def hangs_after(round_trip: float) -> float:
        """Return the seconds without a response after which a token may hang (token_check.py)."""
        return max(PROMPT_SECONDS, ROUND_TRIPS * round_trip)

    def on_rejection(self, connection: Stub, now: float) -> None:
        """Stop sending the token on a connection, unless it may still be replicating."""
        if not self.may_be_unknown_to(connection.url, now):
            self.rejected_by.add(connection)


def _expiry_of(text: str) -> float:
    """Return the ``exp`` claim of a JWT (RFC 7519), or ``math.inf`` for any other token."""
    try:
        return float(claims_of(text)["exp"])
    except ValueError, TypeError, KeyError, OverflowError:
        return math.inf


def reject_if_known(connection: Stub, token: Token | None) -> None:
    """Raise etcd's rejection for a token that this member is known not to accept."""
    if token is not None and connection in token.rejected_by:
        raise AttemptFailed(INVALID_AUTH_TOKEN.code, INVALID_AUTH_TOKEN.text, Delivery.ANSWERED)


@dataclass(slots=True)
class TokenRejections:
    """The consecutive token rejections of one request or stream."""

    max_gap_seconds: float = REPLICATION_SECONDS
    """The longest backoff between two attempts. The rest of a longer gap was an outage or a slow
    login, which says nothing about the tokens."""
    count: int = 0
    """The number of rejections of the current token."""
    _last_at: float | None = None
    _seconds: float = 0.0

    def add(self, now: float) -> bool:
        """Record a rejection, and return whether to retry."""
        if self._last_at is not None:
            self._seconds += min(now - self._last_at, self.max_gap_seconds)
        self._last_at = now
        self.count += 1
        return self._seconds < MAX_REJECTION_SECONDS

    @property
    def is_persistent(self) -> bool:
        """Whether the rejections have outlasted a login and the replication of its token."""
        return self._seconds > MAX_RESEND_SECONDS + REPLICATION_SECONDS

    @property
    def pause_seconds(self) -> float:
        """The delay before the next attempt. The first retry is immediate."""
        if self.count < 2:
            return 0.0
        return min(FIRST_RESEND_SECONDS * 2.0 ** min(self.count - 2, 30), MAX_RESEND_SECONDS)

    def clear(self) -> None:
        """Reset the count after an attempt passed authentication."""
        self.count, self._last_at, self._seconds = 0, None, 0.0
