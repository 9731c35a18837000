"""The client's user: its name and password, and the token that etcd gives for them.

This file decides which token a call carries and which call gets the next one; login.py waits.

Rule 1: at most one Authenticate, called a *login* here, is in progress. Calls that need a token
meanwhile wait for it, and get its token or its refusal.
Rule 2: after a server refused a token, the first call that notices gets a new one; later calls find
that one here.
Rule 3: a new token is kept when a member does not know it. Members learn of it one after the other,
and etcd since 3.5.16 does not wait for that. What was refused for its token was not carried out, so
calls are sent again, writes too.
Rule 4: neither the password nor the token is in any repr.
"""

from __future__ import annotations

import threading
from dataclasses import dataclass, field
from typing import Final, TypeAlias

from ...protos.etcdserverpb import AuthenticateRequest
from ..errors import CallError
from ..runtime.flow import Metadata

NEW_SECONDS: Final = 2.0
"""How long a token is new. Idle members of etcd 3.6 and 3.7 know it after up to 50 ms, busy ones
later; each login would add to their load."""
FIRST_BACKOFF_SECONDS: Final = 0.01
LONGEST_PAUSE_SECONDS: Final = 0.5
"""The first and the longest pause after a token's second refusal."""
PATIENCE_SECONDS: Final = 10.0
"""After this long, no other token will help a call either, whatever its timeout."""


@dataclass(frozen=True, slots=True, eq=False)
class Token:
    """What calls carry to identify the user: a tuple made once, for all of them."""

    metadata: Metadata = field(repr=False)
    """Empty: the servers do not authenticate."""
    issued: float
    """When the client got it."""
    known_to: set[str] = field(default_factory=set)
    """The URLs of the endpoints that have accepted it for a call."""

    def may_be_news_to(self, endpoint: str, now: float) -> bool:
        """Whether an endpoint may refuse it only because it does not know it yet."""
        is_new = now - self.issued < NEW_SECONDS
        return is_new and endpoint not in self.known_to and bool(self.metadata)


@dataclass(frozen=True, slots=True)
class Fetch:
    """Log in, for no other call is doing so; then call ``succeeded``, ``refused`` or ``failed``."""

    login: int


@dataclass(frozen=True, slots=True)
class Await:
    """Wait until this login has ended, and ask again."""

    login: int


Answer: TypeAlias = Token | Fetch | Await | CallError


class Tokens:
    """The current token of a client, and whose turn it is to get the next. Thread-safe."""

    is_external = False
    """Whether something else renews them, so that after a refusal a valid one may come later."""

    def __init__(self) -> None:
        self.token: Token | None = None
        """The token to carry; None: a login is needed."""
        self.logins = 0
        """How many were begun."""
        self._lock = threading.Lock()
        self._under_way = False
        self._refusal: CallError | None = None
        self._refused_login = 0

    @property
    def metadata(self) -> Metadata:
        """What a request carries that does not wait for a token."""
        token = self.token
        return () if token is None else token.metadata

    def ask(self, joined: int = 0) -> Answer:
        """Return how a call gets a token. ``joined``: the login that it has waited for, if any.

        Calls that waited for a login get its refusal; a later call tries again.
        """
        with self._lock:
            if self.token is not None:
                return self.token
            if joined and self._refusal is not None and self._refused_login >= joined:
                return self._refusal
            if self._under_way:
                return Await(self.logins)
            self._under_way = True
            self.logins += 1
            return Fetch(self.logins)

    def succeeded(self, text: str, now: float) -> Token:
        """End the login with a token; empty: the servers do not authenticate."""
        return self.use(Token((("token", text),) if text else (), now))

    def use(self, token: Token) -> Token:
        """End the login with this token."""
        with self._lock:
            self._under_way = False
            self.token = token
            return token

    def refused(self, refusal: CallError) -> None:
        """End the login with an error that would only repeat itself, such as a wrong password."""
        with self._lock:
            self._under_way = False
            self._refusal, self._refused_login = refusal, self.logins

    def failed(self) -> None:
        """End the login without a token; the next one may succeed."""
        with self._lock:
            self._under_way = False

    def reject(self, token: Token) -> None:
        """Stop using a token that a server refused."""
        with self._lock:
            if self.token is token:
                self.token = None


class Credentials(Tokens):
    """A user's name and password, and the token that etcd gave for them."""

    def __init__(self, username: str, password: str) -> None:
        super().__init__()
        self.request = AuthenticateRequest(name=username, password=password)
        self.username = username

    def __repr__(self) -> str:
        return f"<{type(self).__name__} of {self.username}>"


@dataclass(slots=True)
class TokenRejections:
    """How often a call or stream was refused for its token, in a row."""

    count: int = 0
    """Of the present token."""
    _since: float | None = None

    def add(self, now: float) -> bool:
        """Record one; return whether to try again."""
        if self._since is None:
            self._since = now
        self.count += 1
        return now - self._since < PATIENCE_SECONDS

    @property
    def pause_seconds(self) -> float:
        """How long to wait before trying again: at first not at all."""
        if self.count < 2:
            return 0.0
        return min(FIRST_BACKOFF_SECONDS * 2.0 ** min(self.count - 2, 30), LONGEST_PAUSE_SECONDS)

    def clear(self) -> None:
        """Forget them: the last attempt got past authentication."""
        self.count, self._since = 0, None
