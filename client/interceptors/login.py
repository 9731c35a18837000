"""Fetching the token: one Authenticate call serves all the calls that wait for it."""

from __future__ import annotations

import math
from collections.abc import Callable
from contextvars import copy_context
from typing import Any, Final, TypeAlias

from ...protos import errors as table
from ...protos.errors import Code
from ...protos.etcdserverpb import AuthenticateRequest, AuthenticateResponse
from ...protos.rpc import Rpc
from ...protos.rpcs import AUTH_AUTHENTICATE, MAINTENANCE_STATUS
from ..channel.channel import Channel
from ..channel.credentials import MAX_REJECTION_SECONDS, Credentials, Fetch, Token
from ..channel.preissued_token import PreissuedToken
from ..channel.stale_password import StalePassword
from ..channel.subchannel import Subchannel
from ..error_handler.attempt_timeouts import LOGIN_SECONDS
from ..errors import CallError, NotEtcd, NotSent, Refused, Unauthenticated
from ..runtime.contexts import with_variables
from ..runtime.flow import AwaitChange, Flow, Send, Sleep, Step, wrap_steps
from ..runtime.shared_work import shared_work

Authenticate: TypeAlias = Callable[[AuthenticateRequest, float], Flow[AuthenticateResponse]]
"""Sends an Authenticate request with a timeout in seconds."""

NEED_NO_TOKEN: Final[frozenset[Rpc[Any, Any]]] = frozenset({AUTH_AUTHENTICATE, MAINTENANCE_STATUS})
"""RPCs that do not wait for a token. Members serve Status even when the cluster is too unhealthy to
issue tokens."""

_REUSE_SECONDS: Final = 2.0
"""The age up to which a check's token is adopted. An older one may have been invalidated."""

_FINAL: Final = (Unauthenticated, NotEtcd)
"""Errors that another login would only repeat."""


class NoToken(Exception):
    """No token arrived in time. Applications see it as NotSent."""

    def __init__(self, cause: CallError | None) -> None:
        super().__init__()
        self.cause = cause
        """The error of this call's own login, or None if it waited for another call's."""

    def not_sent(self, rpc: Rpc[Any, Any], attempts: int, elapsed_seconds: float) -> NotSent:
        """Return the error of a call that was never sent, or rejected only for its token."""
        cause = self.cause
        if cause is None:
            text, code = "nothing was sent: no token came in time", Code.DEADLINE_EXCEEDED
        else:
            reason = cause.text.removeprefix("nothing was sent: ")
            text, code = f"nothing was sent: no token: {reason}", cause.code
        error = NotSent(
            text,
            code=code,
            rpc=rpc.path,
            endpoint=cause.endpoint if cause else None,
            attempts=attempts,
            elapsed_seconds=elapsed_seconds,
            reasons=cause.reasons if cause else None,
            advice=cause.advice if cause else "",
        )
        error.lacks_token = True
        return error


def is_login_failure(error: Exception) -> bool:
    """Return whether a call failed because the cluster could not process its login."""
    if isinstance(error, NotSent):
        return error.lacks_token
    is_login = isinstance(error, Refused) and error.rpc == AUTH_AUTHENTICATE.path
    return is_login and not isinstance(error, _FINAL)


class Login:
    """Fetches the token that all calls and streams of a client share."""

    def __init__(
        self,
        credentials: Credentials | PreissuedToken,
        channel: Channel,
        authenticate: Authenticate,
        clock: Callable[[], float],
    ) -> None:
        self._credentials = credentials
        self._channel = channel
        self._authenticate = authenticate
        self._clock = clock

    def token(self, deadline: float, *, awaits_rotation: bool = True) -> Flow[Token]:
        """Return the token, fetching it or waiting for the call that is fetching it.

        With ``awaits_rotation``, also wait for a stale password to change.

        Raises:
            Unauthenticated: The username or the password is wrong.
            Refused: The server rejected the login for another reason.
            NoToken: The deadline passed, or no member could be reached.
        """
        credentials = self._credentials
        wait_until = min(deadline, self._clock() + MAX_REJECTION_SECONDS)
        while True:
            stale = credentials.stale_password
            if stale and (delay := stale.read_at - self._clock()) > 0:
                if stale.read_at >= wait_until or not awaits_rotation:
                    raise _copy(stale.error)
                yield Sleep(delay)
            try:
                return (yield from self._share_login(deadline))
            except Unauthenticated as error:
                if not (error._is_rotating and awaits_rotation) or self._clock() >= wait_until:
                    raise
            except NoToken as error:
                if (stale := credentials.stale_password) and self._clock() >= deadline:
                    raise _copy(stale.error) from error.cause
                raise

    def _share_login(self, deadline: float) -> Flow[Token]:
        credentials, channel = self._credentials, self._channel
        awaited_login = 0
        while True:
            channel.check_open()  # before any lock: its holder may not exist in a forked child
            seen = channel.version
            left = deadline - self._clock()
            if left <= 0 and credentials.token is None:
                raise self._timed_out()
            outcome = credentials.ask(awaited_login)
            if isinstance(outcome, Token):
                return outcome
            if isinstance(outcome, CallError):
                raise _copy(outcome)
            if isinstance(outcome, Fetch):
                # Waiting calls take over oldest first, so each login would be cut short in turn
                if credentials.is_external or (awaited_login and left < LOGIN_SECONDS):
                    seconds = max(left, LOGIN_SECONDS)
                    return (yield from self._fetch_in_background(deadline, seconds))
                with shared_work(self._hand_over):
                    return (yield from self._fetch(left))
            awaited_login = awaited_login or outcome.login
            yield AwaitChange(seen, None if left == math.inf else left)

    def _fetch_in_background(self, deadline: float, timeout_seconds: float) -> Flow[Token]:
        """Fetch a token in the background, because that may block or outlast this call.

        This call then meets its deadline, and a late token serves the next calls.
        """
        channel = self._channel
        outcomes: list[Token | BaseException] = []

        def end(outcome: Token | BaseException) -> None:
            outcomes.append(outcome)
            channel.announce()

        try:
            channel.spawn(
                with_variables(copy_context(), _outcome(self._fetch(timeout_seconds))), end
            )
        except BaseException:  # no thread could be started
            self._hand_over()
            raise
        while True:
            channel.check_open()  # closing cancels the fetch, which then has no outcome
            seen = channel.version
            if outcomes:
                break
            left = deadline - self._clock()
            if left <= 0:
                raise self._timed_out()
            yield AwaitChange(seen, None if left == math.inf else left)
        (outcome,) = outcomes
        if isinstance(outcome, BaseException):
            raise outcome
        return outcome

    def _hand_over(self) -> None:
        """Let the next waiting call start a login."""
        self._credentials.failed()
        self._channel.announce()

    def _timed_out(self) -> NoToken:
        if not (name := self._credentials.awaited_function):
            return NoToken(None)
        problem = f"the function {name!r} has not returned yet"
        return NoToken(NotSent(problem, code=Code.DEADLINE_EXCEEDED))

    def _fetch(self, left_seconds: float) -> Flow[Token]:
        """Fetch a token, and wake the calls that wait for it."""
        credentials = self._credentials
        try:
            if isinstance(credentials, PreissuedToken):
                text = yield from credentials.read("token", credentials.source)
                return credentials.received(text, self._clock())
            response = yield from self._send_password(credentials, left_seconds)
            return credentials.succeeded(response.token, self._clock())
        except CallError as error:
            if error.text == table.AUTH_NOT_ENABLED.text:
                return credentials.succeeded("", self._clock())
            if isinstance(error, _FINAL):
                credentials.refused(error)
            else:
                credentials.failed()
            if isinstance(error, Refused):
                raise
            raise NoToken(error) from error
        except BaseException:
            credentials.failed()
            raise
        finally:
            self._channel.announce()

    def _send_password(
        self, credentials: Credentials, left_seconds: float
    ) -> Flow[AuthenticateResponse]:
        """Log in with the current password, unless etcd has just rejected it in a rotation."""
        request = yield from credentials.login_request()
        stale = credentials.stale_password
        if stale and stale.password != request.password:
            credentials.stale_password = None
        elif stale and not stale.admit(self._clock()):
            raise _copy(stale.error)
        try:
            return (yield from wrap_steps(self._authenticate(request, left_seconds), self._reuse))
        except Unauthenticated as error:
            if credentials.is_external and credentials.has_logged_in:
                error._is_rotating = True
                credentials.stale_password = StalePassword(
                    request.password, _copy(error), self._clock(), stale
                )
            raise

    def _reuse(self, step: Step) -> Flow[Any]:
        """Skip a login on a connection whose check has just made one.

        Adopting that token any earlier could take it from a member of another cluster.
        """
        if type(step) is Send and isinstance(step.subchannel, Subchannel):
            access = step.subchannel.access
            if step.rpc is AUTH_AUTHENTICATE and (login := access.login):
                access.login = None
                response, ended_at = login
                if self._clock() - ended_at < _REUSE_SECONDS:
                    return response
        return (yield step)


def _outcome(flow: Flow[Token]) -> Flow[Token | BaseException]:
    """Return a flow's result or exception, even ``SystemExit``, for the call that waits."""
    try:
        return (yield from flow)
    except BaseException as error:
        return error


def _copy(error: CallError) -> CallError:
    """Copy an error that several calls raise, so that each has its own traceback."""
    copied = type(error)(
        error.text,
        code=error.code,
        rpc=error.rpc,
        endpoint=error.endpoint,
        attempts=error.attempts,
        elapsed_seconds=error.elapsed_seconds,
        reasons=error.reasons,
        advice=error.advice,
    )
    if isinstance(error, Unauthenticated) and isinstance(copied, Unauthenticated):
        copied._is_rotating = error._is_rotating
    return copied
