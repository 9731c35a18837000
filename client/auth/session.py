"""The decision when to log in. No I/O; login.py executes it.

A *login* gets a token, with an Authenticate RPC or from the application. All who need a token
share the current login, and it outlives the call that started it. The client logs in:

1. When a call or stream needs a token and there is none. That is the case at first, after a member
   has rejected the token, and, with a password, after the cluster ID has changed. The race repeats
   a login that is stuck (interceptors/race.py).
2. Once before a JWT expires, at the next *check*: a request that the client sends by itself, such
   as a health probe. Calls keep the old token meanwhile. Without checks, case 1 applies later.
3. When a check has no token that its member accepts, because an idle client makes no calls. This
   happens at most once a minute, and not while a fixed password is wrong.
4. While a password from a file or function is rejected after it has worked, and calls are waiting.
   The client keeps reading it. A changed password is sent at once, and the same one backs off.
5. While a client with a certificate has no other way to learn that authentication has been enabled
   (channel/certificate_user.py).

One login bypasses the session. If ``metadata`` has an ``authorization`` header for a gateway, etcd
rejects every request without a token. A new connection then has to log in for its cluster ID check.
"""

from dataclasses import dataclass, field
from math import inf
from typing import Final

from ...base import environment
from ..errors import Unauthenticated
from .token import Token

READ_INTERVAL_SECONDS: Final = 0.25
"""The time between two reads of a rejected password's file or function."""
FIRST_BACKOFF_SECONDS: Final = 0.5
MAX_BACKOFF_SECONDS: Final = 8.0
"""The bounds of the backoff. Each login costs a member a bcrypt comparison, and all clients of a
user are rejected at the same time."""
BACKOFF_SHARE: Final = 0.1
"""The backoff grows by this share of the problem's age, so it stays a small part of the TTL of any
lease that is still alive."""
CHECK_INTERVAL_SECONDS: Final = 60.0
"""The minimum time between two logins that no call waits for."""


@dataclass(eq=False)
class Attempt:
    """One login."""

    started_at: float
    is_for_call: bool
    sent_at: float = inf
    """When its latest request was sent."""
    failure: BaseException | None = None


@dataclass(frozen=True)
class _Rejection:
    error: Unauthenticated
    password: str = field(repr=False)
    at: float


class Session:
    """A client's token and its login. Thread-safe. ``can_rotate`` enables case 4."""

    def __init__(self, *, can_rotate: bool = False) -> None:
        self._can_rotate = can_rotate
        self._lock = environment.new_lock()
        self.token: Token | None = None
        self.attempt: Attempt | None = None
        """The login in flight."""
        self._rejection: _Rejection | None = None
        self._renewed: Token | None = None
        """The last token to which case 2 has applied."""
        self._has_logged_in = False
        self._rejected_since = self._resend_at = -inf
        """When the current password was first rejected, and when case 4 may send it again."""
        self._check_login_at = -inf
        """When case 3 may apply again."""

    @property
    def rotation(self) -> _Rejection | None:
        """The latest rejection in case 4."""
        rejection = self._rejection
        return rejection if rejection and rejection.error._is_rotating else None

    @property
    def is_disabled(self) -> bool:
        """Whether the token is empty, because its login has found authentication disabled."""
        token = self.token
        return token is not None and not token.metadata

    # Starting a login. Each method returns None if no new login is due.

    def begin_for_call(self, now: float) -> Attempt | None:
        """Apply case 1."""
        with self._lock:
            if self.token or self.attempt:
                return None
            self.attempt = Attempt(now, is_for_call=True)
            return self.attempt

    def begin_before_expiry(self, token: Token, now: float) -> Attempt | None:
        """Apply case 2."""
        with self._lock:
            if self.attempt or token is self._renewed:
                return None
            self._renewed = token
            return self._begin(now)

    def begin_for_check(self, now: float) -> Attempt | None:
        """Apply case 3."""
        with self._lock:
            is_hopeless = self._rejection is not None and not self._can_rotate
            if self.attempt or is_hopeless or now < self._check_login_at:
                return None
            self._check_login_at = now + CHECK_INTERVAL_SECONDS
            return self._begin(now)

    def begin_while_disabled(self, now: float) -> Attempt | None:
        """Apply case 5."""
        with self._lock:
            return self._begin(now) if self.is_disabled and not self.attempt else None

    def check_password(self, password: str, now: float) -> None:
        """Apply case 4: raise the last rejection if it is too early to send this password."""
        with self._lock:
            if (rotation := self.rotation) is None or password != rotation.password:
                self._rejection = None
            elif now < self._resend_at:
                raise rotation.error.with_traceback(None)
            else:
                self._back_off(now)

    def _begin(self, now: float) -> Attempt:
        self.attempt = Attempt(now, is_for_call=False)
        return self.attempt

    def _back_off(self, now: float) -> None:
        seconds = FIRST_BACKOFF_SECONDS + BACKOFF_SHARE * (now - self._rejected_since)
        self._resend_at = now + min(seconds, MAX_BACKOFF_SECONDS)

    # Results

    def reject_password(self, password: str, error: Unauthenticated, now: float) -> None:
        """Record that a password is wrong."""
        with self._lock:
            if self._rejection is None:
                self._rejected_since = now
                self._back_off(now)
            error._is_rotating = self._can_rotate and self._has_logged_in
            self._rejection = _Rejection(error, password, now)
            if self.is_disabled:  # calls must not continue as the user of a certificate
                self.token = None

    def end(self, attempt: Attempt, outcome: Token | BaseException | None) -> None:
        """Finish a login. One that a signal handler has suspended ends twice, first with None."""
        with self._lock:
            if isinstance(outcome, Token):
                self.token, self._rejection = outcome, None
                self._has_logged_in = True
            else:
                attempt.failure = outcome
            if self.attempt is attempt:
                self.attempt = None

    def discard(self, token: Token | None) -> None:
        """Stop using a token, unless it has already been replaced."""
        with self._lock:
            if self.token is token:
                self.token = None
