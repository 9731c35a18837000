"""The execution of logins, and the waiting for them. session.py decides when one is due."""

from collections.abc import Callable
from copy import copy
from functools import partial
from math import inf
from typing import Any, Final, TypeAlias
from weakref import WeakKeyDictionary

from ...base import environment
from ...protos.errors import AUTH_NOT_ENABLED, Code
from ...protos.etcdserverpb import AuthenticateRequest, AuthenticateResponse
from ...protos.rpc import Rpc
from ...protos.rpcs import AUTH_AUTHENTICATE
from ..errors import CallError, NotEtcd, NotSent, Refused, Unauthenticated
from ..liveness.budget import Budget
from ..liveness.limits import PROMPT_SECONDS, STALL_SECONDS
from ..process.shared_work import shared_work
from ..runtime.dispatcher import MIN_WAIT_SECONDS, Dispatcher
from ..runtime.flow import Flow, Send, Sleep, Step, Stub, wrap_steps
from .detachable import Detachable
from .session import READ_INTERVAL_SECONDS, Attempt, Session
from .sources import Password, PreissuedToken, Source
from .token import MAX_REJECTION_SECONDS, REPLICATION_SECONDS, Token

Invoke: TypeAlias = Callable[[Rpc[Any, Any], Any, float | None], Flow[Any]]
"""Sends a request through the interceptor chain, with a timeout in seconds."""

LOGIN_SECONDS: Final = 8.0
"""The minimum time for which a login is retried. It outlasts etcd's own limit for a proposal."""
RESPONSE_SECONDS: Final = 60.0
"""The minimum timeout of its request, which may have to wait for a whole fleet's passwords."""

_FINAL: Final = (Unauthenticated, NotEtcd)
"""Errors that another login would only repeat."""


class NoToken(Exception):
    """No token arrived in time. Its cause is the login's error, if there is one yet."""


def is_login_failure(error: Exception) -> bool:
    """Return whether a call failed because the cluster could not process its login."""
    if isinstance(error, NotSent):
        return error.lacks_token
    is_login = isinstance(error, Refused) and error.rpc == AUTH_AUTHENTICATE.path
    return is_login and not isinstance(error, _FINAL)


class Login:
    """The token that a client's calls, streams and checks share."""

    def __init__(
        self, source: Source, dispatcher: Dispatcher, budget: Budget, *, is_patient: bool = True
    ) -> None:
        self.source = source
        self._response_seconds = RESPONSE_SECONDS * is_patient
        self._budget = budget
        self.check_tokens: dict[str, Token | None] = {}
        """The result of the last :meth:`log_in_on` for each URL, or None if it has none."""
        self.username = source.username if isinstance(source, Password) else None
        """The user of the password, or None for a pre-issued token."""
        self.session = Session(can_rotate=source.is_external)
        self._dispatcher = dispatcher
        self._clock = dispatcher.clock
        self._spare: WeakKeyDictionary[Stub, tuple[Any, float]] = WeakKeyDictionary()
        """The response and end time of each :meth:`log_in_on`, until the session adopts it."""

    def bind(self, invoke: Invoke) -> None:
        """Set the sender of internal calls, whose chain needs this object first."""
        self.invoke = invoke

    # For calls and streams

    def token(self, invoke: Invoke, deadline: float, *, awaits_rotation: bool) -> Flow[Token]:
        """Return the token, after a login if necessary.

        Raises:
            Unauthenticated: The username or the password is wrong.
            Refused: The server rejected the login for another reason.
            NoToken: The deadline passed, or no member could be reached.
        """
        session, clock = self.session, self._clock
        until = min(deadline, clock() + MAX_REJECTION_SECONDS) if awaits_rotation else -inf
        while True:
            self._dispatcher.check_open()  # before any lock, whose holder a forked child may lack
            if token := session.token:
                return token
            rotation = session.rotation
            if rotation and (read_at := rotation.at + READ_INTERVAL_SECONDS) > (now := clock()):
                if read_at >= until:
                    raise copy(rotation.error)
                yield Sleep(read_at - now)
                if session.rotation is not rotation:  # another call has read the password
                    continue
            try:
                yield from self._share(invoke, deadline)
            except Unauthenticated as error:
                if not error._is_rotating or until - clock() < MIN_WAIT_SECONDS:
                    raise

    def _share(self, invoke: Invoke, deadline: float) -> Flow[None]:
        """Start or join a login, and wait for its end. Raise its error if that ends the call."""
        session, source, now = self.session, self.source, self._clock()
        has_time = deadline - now >= MIN_WAIT_SECONDS
        own = session.begin_for_call(now) if has_time else None
        attempt = own or session.attempt
        if own and source.is_external:  # the application's function may block
            self._work(own, invoke, deadline - now).detach()
        elif own:
            with shared_work(partial(self._end, own, None)):
                yield from self._work(own, invoke, deadline - now).run_until(deadline)
        has_ended = has_time and (yield from self._await(attempt, deadline))
        self._dispatcher.check_open()
        if not has_ended:
            if rotation := session.rotation:
                raise copy(rotation.error)
            is_slow = source.error("has not returned yet", Code.DEADLINE_EXCEEDED)
            raise NoToken from (is_slow if source.is_reading else None)
        error = attempt.failure if attempt else None
        if isinstance(error, _FINAL):
            raise copy(error) from error.__cause__  # each call needs its own traceback
        if own and isinstance(error, CallError) and not isinstance(error, Refused):
            raise NoToken from error
        if own and error is not None:
            raise error

    def _await(self, attempt: Attempt | None, deadline: float) -> Flow[bool]:
        """Wait until a login has ended. Return False at the deadline."""
        session = self.session

        def has_ended() -> object:
            return attempt is None or session.token or session.attempt is not attempt

        return self._dispatcher.wait_for(has_ended, deadline)

    # For the client's own checks. etcd logs a warning for each invalid token.

    def token_for(self, connection: Stub) -> Token | None:
        """Return the token, unless it has expired or the member is known to reject it."""
        token = self._unexpired_token()
        return None if token is None or connection in token.rejected_by else token

    def renew_if_rejected(self, connection: Stub) -> None:
        """Log in if there is no token for a member that is up to date."""
        if self.token_for(connection) is None:
            self._detach(self.session.begin_for_check(self._clock()))

    def renew_empty_token(self) -> None:
        """Log in again if authentication was disabled at the last login."""
        self._detach(self.session.begin_while_disabled(self._clock()))

    def await_briefly(self) -> Flow[None]:
        """Log in if there is no valid token, and wait briefly for the result."""
        if self._unexpired_token() is None:
            self._detach(self.session.begin_for_check(self._clock()))
            if attempt := self.session.attempt:
                until = attempt.started_at + STALL_SECONDS
                yield from self._dispatcher.wait_for(lambda: not self.session.attempt, until)

    def log_in_on(self, connection: Stub, seconds: float) -> Flow[AuthenticateResponse]:
        """Send the password on a connection that the balancer cannot pick yet.

        An endpoint may get a new connection several times per second. Those reuse the token, and
        the budget has to allow the repetition of a login that has brought none.
        """
        assert isinstance(self.source, Password)
        url = connection.url
        while url in self.check_tokens and self.check_tokens[url] is None:
            if self._budget.allows(self._clock()):
                break
            yield Sleep(PROMPT_SECONDS)
            self._dispatcher.check_open()
        self.check_tokens[url] = None
        password = yield from self.source.read()
        request = AuthenticateRequest(name=self.source.username, password=password)
        step = Send(connection, AUTH_AUTHENTICATE, request, seconds, None)
        response: AuthenticateResponse = yield step
        self._spare[connection] = response, self._clock()
        self.check_tokens[url] = Token.of(response.token, self._clock())
        return response

    def _unexpired_token(self) -> Token | None:
        if (token := self.session.token) is None:
            return None
        now = environment.wall_time()
        if now >= token.renews_at:
            self._detach(self.session.begin_before_expiry(token, self._clock()))
        return token if now < token.expires_at else None

    def _detach(self, attempt: Attempt | None) -> None:
        if attempt is not None:
            self._work(attempt, self.invoke, LOGIN_SECONDS).detach()

    # One login

    def _work(self, attempt: Attempt, invoke: Invoke, seconds: float) -> Detachable:
        def log_in() -> Flow[None]:
            try:
                token = yield from self._fetch(attempt, invoke, max(seconds, LOGIN_SECONDS))
            except BaseException as error:  # even SystemExit belongs to the call that waits
                self._end(attempt, error)
            else:
                self._end(attempt, token)

        return Detachable(log_in(), self._dispatcher, partial(self._end, attempt))

    def _fetch(self, attempt: Attempt, invoke: Invoke, seconds: float) -> Flow[Token | None]:
        secret = yield from self.source.read()
        if isinstance(self.source, PreissuedToken):
            return self.source.accept(secret, self._clock(), may_retry=attempt.is_for_call)
        request = AuthenticateRequest(name=self.source.username, password=secret)
        try:
            self.session.check_password(secret, self._clock())
            flow = invoke(AUTH_AUTHENTICATE, request, seconds)
            reply = yield from wrap_steps(flow, partial(self._execute, attempt))
        except CallError as error:
            if error.text == AUTH_NOT_ENABLED.text:
                return Token.of("", self._clock())
            if isinstance(error, Unauthenticated):
                self.session.reject_password(secret, error, self._clock())
            raise
        now = self._clock()
        return Token.of(reply.token, now, max(now - attempt.sent_at, 0.0))

    def _execute(self, attempt: Attempt, step: Step) -> Flow[Any]:
        """Send a login's request, unless a check has just logged in on that connection."""
        if type(step) is not Send or step.rpc is not AUTH_AUTHENTICATE:
            return (yield step)
        response, ended_at = self._spare.pop(step.subchannel, (None, -inf))
        if self._clock() - ended_at < REPLICATION_SECONDS:
            return response
        attempt.sent_at = self._clock()
        seconds = step.timeout_seconds and max(step.timeout_seconds, self._response_seconds)
        return (yield step._replace(timeout_seconds=seconds))

    def _end(self, attempt: Attempt, outcome: Token | BaseException | None) -> None:
        self.session.end(attempt, outcome)
        self._dispatcher.announce()
        if self.session.is_disabled or not attempt.is_for_call:
            self._dispatcher.run()  # certificate_user.py acts on an empty token, and on its end
