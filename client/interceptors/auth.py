"""The authentication interceptors."""

from collections.abc import Callable
from typing import Any, Final

from ...protos.rpc import Rpc
from ...protos.rpcs import AUTH_AUTHENTICATE, MAINTENANCE_STATUS
from ..auth.login import Invoke, Login, NoToken
from ..auth.sources import Password, PreissuedToken
from ..auth.token import MAX_RESEND_SECONDS, Token, TokenRejections, reject_if_known
from ..auth.token_check import TokenChecks
from ..error_handler.classification import TOKEN_REJECTIONS, UNKNOWN_TOKEN
from ..error_handler.decision import RetryDecision
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import CallError, EtcdError, NotSent, Refused, Unauthenticated
from ..metadata import override
from ..runtime import events
from ..runtime.flow import AttemptFailed, Flow, Sleep
from ..tokens import reject_other_token
from .api import Interceptor, Proceed
from .call import Call
from .tracker import AttemptTracker

NEED_NO_TOKEN: Final[frozenset[Rpc[Any, Any]]] = frozenset({AUTH_AUTHENTICATE, MAINTENANCE_STATUS})
"""RPCs that do not wait for a token. Members serve Status even when the cluster is too unhealthy to
issue tokens."""


class AuthInterceptor(Interceptor):
    """Adds the token to each attempt, and resends an attempt that was rejected for its token.

    etcd checks the token before it applies anything, so resending is safe for writes, too.
    """

    per_attempt = True

    def __init__(
        self, tracker: AttemptTracker, login: Login, sender_for: Callable[[Call, float], Invoke]
    ) -> None:
        self._tracker = tracker
        self._sender_for = sender_for
        self._login = login
        self._session = self._login.session
        self._login_call: Call | None = None
        """The latest Authenticate call, whose failures explain a timeout of the waiting calls."""

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        headers = call.headers
        if headers is not call.options.metadata:  # an interceptor has changed it
            reject_other_token(headers)
        while True:
            token = self._session.token
            if call.rpc is AUTH_AUTHENTICATE:  # it must not fail because of the token it replaces
                token, self._login_call = None, call
            elif token is None and call.rpc not in NEED_NO_TOKEN:
                token = yield from self.wait_for_token(call)
            call.token = token
            if token is not None:
                call.headers = override(headers, token.metadata)
            try:
                response = yield from proceed(call)
            except AttemptFailed as error:
                failed = error
            else:
                if token is not None:
                    token.known_to.add(call.subchannel.url)
                elif call.rpc is AUTH_AUTHENTICATE:
                    self._login_call = None
                return response
            finally:
                call.headers = headers
            if not (yield from self._refresh(call, token)):
                raise failed

    def wait_for_token(self, call: Call, *, awaits_rotation: bool = True) -> Flow[Token]:
        """Return the current token, logging in first if necessary."""
        invoke = self._sender_for(call, call.time_left)
        login = self._login.token(invoke, call.deadline, awaits_rotation=awaits_rotation)
        try:
            with call.waiting("login"):
                return (yield from login)
        except (CallError, NoToken) as error:
            state = call.state
            is_last_unknown = state and state.last and state.last.may_have_been_applied
            if state is not None and (state.may_have_written or is_last_unknown):
                raise self._tracker.error(state, call.clock()) from error
            cause: BaseException | None = error
            if isinstance(error, NoToken):
                cause = error.__cause__ or self._login_failure(call.clock())
            if not isinstance(cause, Refused):
                raise self._no_token(call, cause) from cause
            cause.rpc = cause.rpc or call.rpc.path  # a pre-issued token has no login RPC
            cause.elapsed_seconds = call.elapsed  # retry loops subtract it from their timeout
            raise cause from cause.__cause__

    def _login_failure(self, now: float) -> EtcdError | None:
        """Return the error that the login in flight would end with now, unless it is just slow."""
        login, attempt = self._login_call, self._session.attempt
        is_current = login and attempt and login.started >= attempt.started_at
        if login and login.state and is_current and (login.state.last or not login.attempt):
            return self._tracker.error(login.state, now)
        return None

    def _no_token(self, call: Call, cause: BaseException | None) -> CallError:
        """Return the error of a call that was never sent, or rejected only for its token."""
        if isinstance(cause, CallError):
            text = f"no token: {cause.text.removeprefix('nothing was sent: ')}"
        else:
            cause = call.out_of_time(text := "no token came in time")
            cause.reasons = self._tracker.channel.reasons()
        error = NotSent(
            f"nothing was sent: {text}",
            code=cause.code,
            rpc=call.rpc.path,
            endpoint=cause.endpoint,
            attempts=call.state.attempts if call.state else 0,
            elapsed_seconds=call.elapsed,
            reasons=cause.reasons,
            advice=cause.advice,
        )
        error.lacks_token = True
        return self._tracker.channel.guard.explain(error, call.clock())

    def invalidate(self, token: Token, endpoint: str, text: str, now: float) -> None:
        """Invalidate a rejected token, unless it may not have replicated to that member yet.

        ``text`` is the server's message, or empty if it is unknown.
        """
        may_be_unknown = not text or text in UNKNOWN_TOKEN
        if not (may_be_unknown and token.may_be_unknown_to(endpoint, now)):
            self._session.discard(token)

    def _refresh(self, call: Call, token: Token | None) -> Flow[bool]:
        """Get a new token if the last attempt was rejected for its own. Return whether to resend.

        Error tables do not know about two cases: a call that did not wait for a token, and a token
        that has not replicated to the member yet.
        """
        state, now = self._tracker.state_of(call), call.clock()
        assert state.last is not None
        text, endpoint = state.last.text, call.subchannel.url
        rejections = state.token_rejections or TokenRejections(MAX_RESEND_SECONDS)
        state.token_rejections = rejections
        if token is None:
            is_rejected = text in TOKEN_REJECTIONS
        else:
            is_rejected = text in UNKNOWN_TOKEN and token.may_be_unknown_to(endpoint, now)
        is_rejected = is_rejected or state.decision is RetryDecision.REFRESH_TOKEN
        if not is_rejected or call.rpc is AUTH_AUTHENTICATE:
            rejections.clear()
            return False
        if token is not None:
            self.invalidate(token, endpoint, text, now)
        may_retry, delay = rejections.add(now), rejections.pause_seconds
        if not may_retry or now + delay > call.deadline - MIN_ATTEMPT_SECONDS:
            if rejections.is_persistent or state.may_have_written:
                return False
            # The call is out of time, but nothing suggests that the credentials are wrong
            raise self._no_token(call, call.out_of_time(f"the timeout expired after {text!r}"))
        events.call_retried(call.rpc.path, endpoint, "token", text, state.attempts)
        if delay:
            with call.waiting("login"):
                yield Sleep(delay)
        try:
            current = yield from self.wait_for_token(call)
        except Unauthenticated:
            if isinstance(self._login.source, PreissuedToken):  # there is no other token to try
                return False
            raise
        if isinstance(self._login.source, Password) and current is not token:
            state.tried.clear()  # the member that issued the token knows it, and may be any of them
            rejections.count = 0
        return True


class TokenCheckInterceptor(Interceptor):
    """Keeps a token off a picked connection on which it would hang; see token_check.py."""

    per_attempt = True

    def __init__(self, checks: TokenChecks) -> None:
        self._checks = checks

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        if call.token is not None and call.target is None:
            if call.subchannel in self._checks.awaited:
                with call.waiting("login"):
                    yield from self._checks.wait(call.subchannel, call.clock() + call.time_left / 2)
                call.sent_at = call.clock()
                call.attempt_timeout = call.attempt_timeout and call.time_left
            reject_if_known(call.subchannel, call.token)
        return (yield from proceed(call))
