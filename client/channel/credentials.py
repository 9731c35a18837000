"""The client's credentials and the auth token that etcd issues for them.

This module decides which token a request carries and which request fetches the next token. The
waiting happens in the interceptors. A *login* is one Authenticate RPC.

1. At most one login is in flight. Requests that need a token in the meantime wait for that login
   and share its token or its rejection.
2. When a server rejects a token, the first request that notices fetches a new one. Later requests
   reuse the new token.
3. A new token is kept even if a member rejects it. Tokens reach the members through replication,
   and etcd 3.5.16 and later do not wait for that. A request that was rejected because of its token
   was not applied, so it is safe to retry even if it is a write.
4. Neither the password nor the token appears in any repr.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, Final, TypeAlias

from ... import environment
from ...protos.errors import Code
from ...protos.etcdserverpb import AuthenticateRequest
from ..arguments import is_text
from ..errors import CallError, ConfigError, NotSent
from ..runtime.flow import CallBlocking, Flow, Metadata
from ..tokens import SIMPLE_TOKEN, claims_of
from .stale_password import StalePassword

REPLICATION_SECONDS: Final = 2.0
"""The age up to which a token counts as new. Idle members of etcd 3.6 and 3.7 accept it within
50 ms. Busy members take longer, and every extra login would add to their load."""
FIRST_BACKOFF_SECONDS: Final = 0.01
MAX_BACKOFF_SECONDS: Final = 0.5
"""The initial and maximum backoff, which applies from a token's second rejection onward."""
MAX_REJECTION_SECONDS: Final = 10.0
"""The time limit for retrying token rejections, regardless of the request's timeout. By then,
another token will not help."""
MAX_REJECTION_GAP_SECONDS: Final = 2.5
"""The most that the time between two rejections counts toward that limit. It exceeds a stream's
backoff, so the rest was an outage, which says nothing about the tokens."""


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
    lifetime_seconds: float = math.inf
    """The time that it had left when the client received it."""

    @classmethod
    def of(cls, text: str, issued: float) -> Token:
        """Build a token that has just arrived. Empty text means that authentication is disabled."""
        expires_at = _expiry_of(text)
        lifetime = expires_at - environment.wall_time()
        if not lifetime > 0:  # the clocks may disagree, so the server has to decide
            expires_at = lifetime = math.inf
        return cls((("token", text),) if text else (), issued, set(), expires_at, lifetime)

    @property
    def is_simple(self) -> bool:
        """Whether it is one of etcd's simple tokens, as opposed to a JWT."""
        return any(SIMPLE_TOKEN.fullmatch(str(text)) for _, text in self.metadata)

    def seconds_left(self) -> float:
        """Return the time until the token expires, or ``math.inf`` if that is unknown."""
        return self.expires_at - environment.wall_time()

    def may_be_unknown_to(self, endpoint: str, now: float) -> bool:
        """Return whether the token may not have replicated to this endpoint yet."""
        is_new = now - self.issued < REPLICATION_SECONDS
        return is_new and endpoint not in self.known_to and bool(self.metadata)


def _expiry_of(text: str) -> float:
    """Return the ``exp`` claim of a JWT (RFC 7519), or ``math.inf`` for any other token."""
    try:
        return float(claims_of(text)["exp"])
    except (ValueError, TypeError, KeyError, OverflowError):
        return math.inf


@dataclass(frozen=True, slots=True)
class Fetch:
    """An instruction to log in, and then call ``succeeded``, ``refused`` or ``failed``."""

    login: int


@dataclass(frozen=True, slots=True)
class Await:
    """An instruction to wait for the login in flight, and then ask again."""

    login: int


Answer: TypeAlias = Token | Fetch | Await | CallError


class Tokens:
    """A client's current token and the state of its login. Thread-safe."""

    is_external = False
    """Whether the application supplies the current secret, so a rejection may be temporary."""
    awaited_function = ""
    """The name of the application's function that a login is waiting for, if any."""

    def __init__(self) -> None:
        self.token: Token | None = None
        """The token to send, or None if a login is required."""
        self.logins = 0
        """The number of logins started."""
        self.has_logged_in = False
        self.stale_password: StalePassword | None = None
        self._lock = environment.new_lock()
        self._in_flight = False
        self._rejection: CallError | None = None
        self._rejected_login = 0

    @property
    def metadata(self) -> Metadata:
        """The metadata for a request that does not wait for a token."""
        token = self.token
        return () if token is None else token.metadata

    @property
    def is_logging_in(self) -> bool:
        """Whether a login is in flight."""
        return self._in_flight

    def read(self, name: str, source: Callable[[], str]) -> Flow[Any]:
        """Call the application's function for a secret. Any failure raises NotSent."""
        self.awaited_function = name
        try:
            return (yield CallBlocking(source))
        except ConfigError as error:
            raise NotSent(str(error), code=Code.UNAUTHENTICATED) from error
        except Exception as error:
            problem = f"the function {name!r} failed: {type(error).__name__}: {error}"
            raise NotSent(problem, code=Code.UNAUTHENTICATED) from error
        finally:
            self.awaited_function = ""

    def ask(self, joined: int = 0) -> Answer:
        """Return the current token, or tell the request how to get one.

        ``joined`` is the number of the login that the request waited for, if any. Requests that
        waited for a rejected login get its error. Later requests start a new login.
        """
        with self._lock:
            if self.token is not None:
                return self.token
            if joined and self._rejection is not None and self._rejected_login >= joined:
                return self._rejection
            if self._in_flight:
                return Await(self.logins)
            self._in_flight = True
            self.logins += 1
            return Fetch(self.logins)

    def succeeded(self, text: str, now: float) -> Token:
        """Finish the login with a token. Empty text means that authentication is disabled."""
        return self.use(Token.of(text, now))

    def begin_renewal(self) -> bool:
        """Start a login, and keep the token meanwhile. Return False if one is in flight."""
        with self._lock:
            if self._in_flight:
                return False
            self._in_flight = True
            self.logins += 1
            return True

    def renewed(self, text: str, now: float) -> None:
        """Finish the login that :meth:`begin_renewal` started."""
        self.succeeded(text, now)

    def use(self, token: Token) -> Token:
        """Finish the login with an existing token object."""
        with self._lock:
            self._in_flight = False
            self.token, self.has_logged_in = token, True
            self.stale_password = None
            return token

    def refused(self, rejection: CallError) -> None:
        """Finish the login with a permanent error, such as a wrong password."""
        with self._lock:
            self._in_flight = False
            self._rejection, self._rejected_login = rejection, self.logins

    def failed(self) -> None:
        """Finish the login after a transient error. The next login may succeed."""
        with self._lock:
            self._in_flight = False

    def reject(self, token: Token) -> None:
        """Invalidate a rejected token, unless it has already been replaced."""
        with self._lock:
            if self.token is token:
                self.token = None


class Credentials(Tokens):
    """A user name and password, and the token that etcd issued for them."""

    def __init__(self, username: str, password: str | Callable[[], str]) -> None:
        super().__init__()
        self.username = username
        self.is_external = callable(password)
        self._password = password

    def login_request(self) -> Flow[AuthenticateRequest]:
        """Return the request for a login, with the current password. Raises NotSent."""
        password = self._password
        if callable(password):
            password = yield from self.read("password_provider", password)
        if not (is_text(password) and password):
            got = "an empty string" if password == "" else type(password).__name__
            problem = f"the function 'password_provider' must return a non-empty string; got {got}"
            raise NotSent(problem, code=Code.UNAUTHENTICATED)
        return AuthenticateRequest(name=self.username, password=password)

    def forget(self) -> None:
        """Discard the token, because the client has moved to another cluster."""
        self.token = None

    def __repr__(self) -> str:
        return f"<{type(self).__name__} of {self.username}>"


@dataclass(slots=True)
class TokenRejections:
    """The consecutive token rejections of one request or stream."""

    count: int = 0
    """The number of rejections of the current token."""
    _last_at: float | None = None
    _seconds: float = 0.0

    def add(self, now: float) -> bool:
        """Record a rejection, and return whether to retry."""
        if self._last_at is not None:
            self._seconds += min(now - self._last_at, MAX_REJECTION_GAP_SECONDS)
        self._last_at = now
        self.count += 1
        return self._seconds < MAX_REJECTION_SECONDS

    @property
    def pause_seconds(self) -> float:
        """The delay before the next attempt. The first retry is immediate."""
        if self.count < 2:
            return 0.0
        return min(FIRST_BACKOFF_SECONDS * 2.0 ** min(self.count - 2, 30), MAX_BACKOFF_SECONDS)

    def clear(self) -> None:
        """Reset the count after an attempt passed authentication."""
        self.count, self._last_at, self._seconds = 0, None, 0.0
