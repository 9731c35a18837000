"""The authentication interceptor."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ...protos.rpcs import AUTH_AUTHENTICATE
from ..channel.credentials import Credentials, Token
from ..channel.preissued_token import PreissuedToken
from ..error_handler.classification import TOKEN_REJECTIONS, UNKNOWN_TOKEN
from ..error_handler.decision import RetryDecision
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import CallError, Unauthenticated
from ..metadata import override
from ..runtime import events
from ..runtime.flow import AttemptFailed, Flow, Sleep
from ..tokens import reject_other_token
from .api import Interceptor, Proceed
from .call import Call
from .login import NEED_NO_TOKEN, Login, NoToken
from .tracker import AttemptTracker


class AuthInterceptor(Interceptor):
    """Adds the token to each attempt, and resends an attempt that was rejected for its token.

    etcd checks the token before it applies anything, so resending is safe for writes, too.
    """

    per_attempt = True

    def __init__(
        self,
        tracker: AttemptTracker,
        credentials: Credentials | PreissuedToken,
        login: Callable[[Call], Login],
    ) -> None:
        self._tracker = tracker
        self._credentials = credentials
        self._login = login

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        headers = call.headers
        if headers is not call.options.metadata:  # an interceptor has changed it
            reject_other_token(headers)
        while True:
            # A login must not fail because of the token that it replaces
            token = None if call.rpc is AUTH_AUTHENTICATE else self._credentials.token
            if token is None and call.rpc not in NEED_NO_TOKEN:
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
                return response
            finally:
                call.headers = headers
            if not (yield from self._refresh(call, token)):
                raise failed

    def wait_for_token(self, call: Call, *, awaits_rotation: bool = True) -> Flow[Token]:
        """Return the current token, logging in first if necessary."""
        login = self._login(call).token(call.deadline, awaits_rotation=awaits_rotation)
        try:
            with call.waiting("login"):
                return (yield from login)
        except (CallError, NoToken) as error:
            state = call.state
            if state is not None and state.ambiguous_failures:
                raise self._tracker.error(state, call.clock()) from error
            if isinstance(error, CallError):
                error.rpc = error.rpc or call.rpc.path  # a pre-issued token has no login RPC
                error.elapsed_seconds = call.elapsed  # retry loops subtract it from their timeout
                raise
            attempts = state.attempts if state else 0
            not_sent = error.not_sent(call.rpc, attempts, call.elapsed)
            raise self._tracker.channel.guard.explain(not_sent, call.clock()) from error.cause

    def invalidate(self, token: Token, endpoint: str, text: str, now: float) -> None:
        """Invalidate a rejected token, unless it may not have replicated to that member yet.

        ``text`` is the server's message, or empty if it is unknown.
        """
        may_be_unknown = not text or text in UNKNOWN_TOKEN
        if not (may_be_unknown and token.may_be_unknown_to(endpoint, now)):
            self._credentials.reject(token)

    def _refresh(self, call: Call, token: Token | None) -> Flow[bool]:
        """Get a new token if the last attempt was rejected for its own. Return whether to resend.

        Error tables do not know about two cases: a call that did not wait for a token, and a token
        that has not replicated to the member yet.
        """
        state, now = self._tracker.state_of(call), call.clock()
        assert state.last is not None
        text, endpoint, rejections = state.last.text, call.subchannel.url, state.token_rejections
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
            return False
        events.call_retried(call.rpc.path, endpoint, "token", text, state.attempts)
        if delay:
            with call.waiting("login"):
                yield Sleep(delay)
        try:
            current = yield from self.wait_for_token(call)
        except Unauthenticated:
            if isinstance(self._credentials, PreissuedToken):  # there is no other token to try
                return False
            raise
        if isinstance(self._credentials, Credentials) and current is not token:
            state.tried.clear()  # the member that issued the token knows it, and may be any of them
            rejections.count = 0
        return True
