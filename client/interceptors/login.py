"""How a client gets its token: one Authenticate for all calls that wait for it."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any, Final, TypeAlias

from ...protos import errors as table
from ...protos.errors import Code
from ...protos.etcdserverpb import AuthenticateRequest, AuthenticateResponse
from ...protos.rpc import Rpc
from ...protos.rpcs import AUTH_AUTHENTICATE, MAINTENANCE_STATUS
from ..channel.channel import Channel
from ..channel.credentials import Credentials, Fetch, Token
from ..channel.preissued_token import PreissuedToken
from ..errors import CallError, NotEtcd, NotSent, Refused, Unauthenticated
from ..runtime.flow import AwaitChange, CallBlocking, Flow

Authenticate: TypeAlias = Callable[[AuthenticateRequest, float], Flow[AuthenticateResponse]]
"""Sends an Authenticate that may take so many seconds."""

NEED_NO_TOKEN: Final[frozenset[Rpc[Any, Any]]] = frozenset({AUTH_AUTHENTICATE, MAINTENANCE_STATUS})
"""RPCs that do not wait for a token: the one that gets it, and the one that members still answer
when their cluster is too ill to issue tokens."""

_FINAL: Final = (Unauthenticated, NotEtcd)
"""Errors of an Authenticate that every other one would end with, too."""


class NoToken(Exception):
    """There was no token in time. Never leaves the client."""

    def __init__(self, trouble: CallError | None) -> None:
        super().__init__()
        self.trouble = trouble
        """The error of this call's own Authenticate; None: it waited for another call's."""

    def not_sent(self, rpc: Rpc[Any, Any], attempts: int, elapsed_seconds: float) -> NotSent:
        """Make the error of a call that was never sent, or refused only for its token."""
        trouble = self.trouble
        if trouble is None:
            text, code = "nothing was sent: no token came in time", Code.DEADLINE_EXCEEDED
        else:
            text, code = f"nothing was sent: no token: {trouble.text}", trouble.code
        return NotSent(
            text,
            code=code,
            rpc=rpc.path,
            endpoint=trouble.endpoint if trouble else None,
            attempts=attempts,
            elapsed_seconds=elapsed_seconds,
            reasons=trouble.reasons if trouble else None,
            advice=trouble.advice if trouble else "",
        )


class Login:
    """Gets the token of one client, for all of its calls and streams."""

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

    def token(self, deadline: float) -> Flow[Token]:
        """Return the token, fetching it or waiting for a call that does.

        Raises Unauthenticated when name or password are wrong, Refused, and NoToken.
        """
        credentials, channel = self._credentials, self._channel
        joined = 0
        while True:
            channel.check_open()  # before any lock: its holder may not exist in a forked child
            seen = channel.version
            left = deadline - self._clock()
            if left <= 0 and credentials.token is None:
                raise self._too_late()
            answer = credentials.ask(joined)
            if isinstance(answer, Token):
                return answer
            if isinstance(answer, CallError):
                raise _copy(answer)
            if isinstance(answer, Fetch):
                if credentials.is_external:
                    return (yield from self._fetch_aside(deadline))
                return (yield from self._fetch(left))
            joined = joined or answer.login
            yield AwaitChange(seen, None if left == math.inf else left)

    def _fetch_aside(self, deadline: float) -> Flow[Token]:
        """Have the user's function called in the background, for it may block beyond the deadline.

        Then this call ends in time, and what the function returns later is for the next ones.
        """
        channel = self._channel
        outcomes: list[Token | BaseException] = []

        def end(outcome: Token | BaseException) -> None:
            outcomes.append(outcome)
            channel.announce()

        try:
            channel.spawn(_outcome(self._fetch(math.inf)), end)
        except BaseException:  # no thread could be started
            self._credentials.failed()
            channel.announce()
            raise
        while True:
            channel.check_open()  # closing may have cancelled it, which is no outcome
            seen = channel.version
            if outcomes:
                break
            left = deadline - self._clock()
            if left <= 0:
                raise self._too_late()
            yield AwaitChange(seen, None if left == math.inf else left)
        (outcome,) = outcomes
        if isinstance(outcome, BaseException):
            raise outcome
        return outcome

    def _too_late(self) -> NoToken:
        if not self._credentials.is_external:
            return NoToken(None)
        problem = "the function 'token' has not returned yet"
        return NoToken(NotSent(problem, code=Code.DEADLINE_EXCEEDED))

    def _fetch(self, left_seconds: float) -> Flow[Token]:
        """Authenticate for all calls that wait, and let them know the result."""
        credentials = self._credentials
        try:
            if isinstance(credentials, PreissuedToken):
                text = yield from _ask(credentials.source)
                return credentials.received(text, self._clock())
            reply = yield from self._authenticate(credentials.request, left_seconds)
            return credentials.succeeded(reply.token, self._clock())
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


def _outcome(flow: Flow[Token]) -> Flow[Token | BaseException]:
    """Return what a flow returns or raises, also ``SystemExit``: it is for the call that waits."""
    try:
        return (yield from flow)
    except BaseException as error:
        return error


def _ask(source: Callable[[], str]) -> Flow[Any]:
    """Return what the user's function does. Raises NotSent if it fails: it may do better later."""
    try:
        return (yield CallBlocking(source))
    except Exception as error:
        problem = f"the function 'token' failed: {type(error).__name__}: {error}"
        raise NotSent(problem, code=Code.UNAUTHENTICATED) from error


def _copy(error: CallError) -> CallError:
    """Copy an error that several calls raise: each needs a traceback of its own."""
    return type(error)(
        error.text,
        code=error.code,
        rpc=error.rpc,
        endpoint=error.endpoint,
        attempts=error.attempts,
        elapsed_seconds=error.elapsed_seconds,
        reasons=error.reasons,
        advice=error.advice,
    )
