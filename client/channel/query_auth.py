"""The token and the key with which the client's own requests pass authentication.

etcd logs a warning for an invalid token, and counts a request without one as failed. Recent
releases have no read that proves a quorum to an anonymous client. An idle client makes no calls
that would replace its token, so its queries do that in the background.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from math import inf
from typing import Any, Final

from ...protos import errors as table
from ...protos.authpb import Permission
from ...protos.etcdserverpb import AuthRoleGetRequest, AuthUserGetRequest, TxnRequest
from ...protos.rpc import Rpc
from ...protos.rpcs import AUTH_AUTHENTICATE, AUTH_ROLE_GET, AUTH_USER_GET, KV_TXN
from ..errors import CallError, Unauthenticated
from ..runtime.flow import Flow, Send, Sleep, T
from .credentials import Credentials, Token
from .preissued_token import PreissuedToken
from .subchannel import Subchannel

RENEW_AHEAD_SECONDS: Final = 60.0
"""A JWT is replaced this long before it expires, or after half of a short lifetime. An idle client
sends several probes in that time."""
MIN_VALID_SECONDS: Final = 1.0
"""A JWT with less time left could expire on its way, or by the member's clock."""
FIRST_BACKOFF_SECONDS: Final = 5.0
MAX_BACKOFF_SECONDS: Final = 300.0
"""The bounds of the delay between unscheduled logins. Each costs a member a bcrypt comparison."""
LOGIN_WAIT_SECONDS: Final = 0.5
"""The maximum time for which probes wait for a login."""
SETTLE_SECONDS: Final = 0.1
"""The time in which a new token reaches the members of a healthy cluster."""

DEFAULT_KEY: Final = b"\0"


class QueryAuth:
    """The authentication of queries by a client without a password or token."""

    key = DEFAULT_KEY
    """The key that quorum checks read."""
    has_certificate = False
    """Whether the client has a certificate for the endpoints without their own TLS settings."""

    def names_user(self, subchannel: Subchannel, token: Token | None) -> bool:
        """Return whether a request names a user, by its token or by the client's certificate."""
        endpoint = subchannel.endpoint
        has_certificate = endpoint.tls.cert is not None if endpoint.tls else self.has_certificate
        return bool(token and token.metadata) or (endpoint.secure and has_certificate)

    @property
    def token(self) -> Token | None:
        """The client's current token."""
        return None

    def token_for(self, subchannel: Subchannel) -> Token | None:
        """Return the token, unless the member is known to reject it."""
        return None

    def lacks_token(self, subchannel: Subchannel) -> bool:
        """Return whether the client needs a token, and has none for this member."""
        return False

    def await_login(self) -> Flow[None]:
        """Log in if there is no valid token, and wait briefly for the result."""
        yield from ()

    def log_in_on(self, subchannel: Subchannel, seconds: float) -> Flow[Any]:
        """Authenticate on one connection, and return its response. None means no credentials."""
        yield from ()

    def await_replication(self, subchannel: Subchannel) -> Flow[None]:
        """Give a new token the time to reach a member."""
        yield from ()

    def token_rejected(self, subchannel: Subchannel, token: Token) -> None:
        """Stop sending a token to a member."""

    def renew_if_rejected(self, subchannel: Subchannel) -> None:
        """Log in if there is no token for a member that is up to date."""

    def key_denied(self) -> None:
        """Look for a key that the user may read."""


class TokenQueryAuth(QueryAuth):
    """The authentication of queries with the client's token. Thread-safe.

    Args:
        credentials: The client's credentials.
        invoke: Sends a request through the interceptor chain.
        spawn: Runs a flow in the background.
        wake_calls: Wakes the calls that wait for a login.
        clock: The clock of the tokens.
    """

    def __init__(
        self,
        credentials: Credentials | PreissuedToken,
        invoke: Callable[[Rpc[Any, Any], Any], Flow[Any]],
        spawn: Callable[[Flow[Any], Callable[[Any], None]], None],
        wake_calls: Callable[[], None],
        clock: Callable[[], float],
    ) -> None:
        self._credentials = credentials
        self._invoke = invoke
        self._spawn = spawn
        self._wake_calls = wake_calls
        self._clock = clock
        self._renewed_ahead: Token | None = None
        """The last token whose expiry has triggered a login."""
        self._retry_at = self._search_at = self._wait_until = -inf
        self._backoff_seconds = FIRST_BACKOFF_SECONDS
        self._refused_after: int | None = None
        """The number of the application's logins when the password was last found to be wrong."""

    @property
    def token(self) -> Token | None:
        return self._credentials.token

    def token_for(self, subchannel: Subchannel) -> Token | None:
        token = self._valid_token()
        return None if token is subchannel.access.rejected_token else token

    def lacks_token(self, subchannel: Subchannel) -> bool:
        return self.token_for(subchannel) is None

    def await_login(self) -> Flow[None]:
        if self._valid_token() is not None:
            return
        self._renew()
        if self._clock() > self._wait_until + FIRST_BACKOFF_SECONDS:  # logins may keep hanging
            self._wait_until = self._clock() + LOGIN_WAIT_SECONDS
        while self._credentials.is_logging_in and self._clock() < self._wait_until:
            yield Sleep(LOGIN_WAIT_SECONDS / 20)

    def log_in_on(self, subchannel: Subchannel, seconds: float) -> Flow[Any]:
        if isinstance(self._credentials, Credentials):
            request = yield from self._credentials.login_request()
            response = yield Send(subchannel, AUTH_AUTHENTICATE, request, seconds, None)
            subchannel.access.login = response, self._clock()
            return response
        yield from self.await_login()
        token = self.token_for(subchannel)
        return token and (yield Send(subchannel, KV_TXN, TxnRequest(), seconds, token.metadata))

    def await_replication(self, subchannel: Subchannel) -> Flow[None]:
        token, now = self._credentials.token, self._clock()
        is_new = token is not None and token.may_be_unknown_to(subchannel.url, now)
        if token is not None and is_new and now < token.issued + SETTLE_SECONDS:
            yield Sleep(token.issued + SETTLE_SECONDS - now)

    def token_rejected(self, subchannel: Subchannel, token: Token) -> None:
        if not token.may_be_unknown_to(subchannel.url, self._clock()):
            subchannel.access.rejected_token = token

    def renew_if_rejected(self, subchannel: Subchannel) -> None:
        if self.lacks_token(subchannel):
            self._renew()

    def key_denied(self) -> None:
        credentials, now = self._credentials, self._clock()
        if isinstance(credentials, Credentials) and now >= self._search_at:
            self._search_at = now + MAX_BACKOFF_SECONDS
            with suppress(RuntimeError, MemoryError):  # no thread is available
                self._spawn(_ignoring_errors(self._find_key()), lambda _: None)

    def _valid_token(self) -> Token | None:
        """Return the token unless it has expired. Start replacing it if it soon will."""
        token = self._credentials.token
        if token is None:
            return None
        left = token.seconds_left()
        is_due = left < min(RENEW_AHEAD_SECONDS, token.lifetime_seconds / 2)
        if is_due and token is not self._renewed_ahead and self._start_login():
            self._renewed_ahead = token
        return token if left > min(MIN_VALID_SECONDS, token.lifetime_seconds / 4) else None

    def _renew(self) -> None:
        now = self._clock()
        if now < self._retry_at or self._refused_after == self._credentials.logins:
            return
        if self._start_login():
            if now > self._retry_at + self._backoff_seconds:
                self._backoff_seconds = FIRST_BACKOFF_SECONDS
            self._retry_at = now + self._backoff_seconds
            self._backoff_seconds = min(4 * self._backoff_seconds, MAX_BACKOFF_SECONDS)

    def _start_login(self) -> bool:
        """Log in unless a login is in flight, and return whether this one started."""
        if not self._credentials.begin_renewal():
            return False
        try:
            self._spawn(_ignoring_errors(self._log_in()), self._login_ended)
        except (RuntimeError, MemoryError):  # no thread is available
            self._login_ended(None)
        return True

    def _log_in(self) -> Flow[str | None]:
        """Fetch a token's text. Calls keep using the old token until a member rejects it."""
        credentials = self._credentials
        try:
            if isinstance(credentials, PreissuedToken):
                text: str = yield from credentials.read("token", credentials.source)
            else:
                request = yield from credentials.login_request()
                text = (yield from self._invoke(AUTH_AUTHENTICATE, request)).token
        except CallError as error:
            if isinstance(error, Unauthenticated) and not credentials.is_external:
                self._refused_after = credentials.logins
            return "" if error.text == table.AUTH_NOT_ENABLED.text else None
        return text

    def _login_ended(self, text: str | None) -> None:
        if text is None:
            self._credentials.failed()
        else:
            self._credentials.renewed(text, self._clock())
        self._wake_calls()

    def _find_key(self) -> Flow[None]:
        """Take a key from the user's permissions. Every user may read their own roles."""
        assert isinstance(self._credentials, Credentials)
        request = AuthUserGetRequest(name=self._credentials.username)
        for name in (yield from self._invoke(AUTH_USER_GET, request)).roles:
            role = yield from self._invoke(AUTH_ROLE_GET, AuthRoleGetRequest(role=name))
            for permission in role.perm:
                if permission.permType != Permission.WRITE:
                    self.key = permission.key or DEFAULT_KEY
                    return


def _ignoring_errors(flow: Flow[T]) -> Flow[T | None]:
    """Run optional work. The application's next call reports a problem that persists."""
    try:
        return (yield from flow)
    except (Exception, SystemExit):  # the application's token function may call sys.exit
        return None
