"""Detection of a member that neither accepts nor rejects the client's token.

A simple token, etcd's default, ends with the Raft index of its login. A member waits until it has
applied that index before it checks the token. A snapshot restore restarts the log, so every request
with an older token hangs. Such a member still serves a request without a token, and the client then
treats the token as rejected there.

A restore replaces the connections, so a new connection checks an older token first. A proxy keeps
its connections open, so a late request also causes a check.
"""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import Any, Final, Protocol

from ...http2.delivery import Delivery
from ...protos.errors import INVALID_AUTH_TOKEN, Code
from ...protos.etcdserverpb import TxnRequest, TxnResponse
from ...protos.rpcs import KV_TXN
from ..error_handler.classification import TOKEN_REJECTIONS
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..runtime.flow import (
    CLOSED_UNDER_STREAM,
    AttemptFailed,
    AwaitChange,
    Flow,
    Send,
    Step,
    T,
    wrap_steps,
)
from ..runtime.in_flight import InFlight
from .credentials import Token
from .query_auth import QueryAuth
from .quorum_read import is_unanswered
from .subchannel import Subchannel

RESPONSE_SECONDS: Final = 0.3
"""The minimum time that a member gets to check the token. A wrong verdict costs only a login."""
ROUND_TRIPS: Final = 4
"""That time on a slow link, in round trips."""
CONTROL_SECONDS: Final = 3.0
"""The timeout of the request without a token."""
CHECK_SECONDS: Final = (ROUND_TRIPS + 1) * CONTROL_SECONDS
"""The timeout of the request with the token, which outlasts the verdict."""
MAX_WAIT_SECONDS: Final = 0.5
"""The time for which requests wait for the check of a new connection."""
INTERVAL_SECONDS: Final = 1.0
"""The minimum time between two checks of one connection."""
SETTLED_SECONDS: Final = 30.0
"""A member that has never accepted a younger token may just be lagging. A new token would make it
wait even longer."""


class Changes(Protocol):
    """The part of a channel that wakes waiting flows."""

    version: int

    @property
    def closed(self) -> object: ...
    def announce(self) -> None: ...


class TokenChecks:
    """The checks of a client's token on its connections. Call the methods without a lock.

    Args:
        channel: Wakes the flows that wait for a check.
        auth: Returns the source of the token.
        spawn: Runs a flow in the background, and then a function. That also runs if the flow cannot
            start.
        clock: The clock of the tokens.
    """

    def __init__(
        self,
        channel: Changes,
        auth: Callable[[], QueryAuth],
        spawn: Callable[[Flow[None], Callable[[None], None]], None],
        clock: Callable[[], float],
    ) -> None:
        self._channel = channel
        self._auth = auth
        self._spawn = spawn
        self._clock = clock

    def connected(self, subchannel: Subchannel) -> None:
        """Check the token on a new connection, unless both are from the client's start."""
        token, now = self._auth().token, self._clock()
        if token is not None and (
            subchannel.attempts.has_ever_failed or not token.may_be_unknown_to(subchannel.url, now)
        ):
            self._start(subchannel, token, awaited_until=now + MAX_WAIT_SECONDS)

    def unanswered(self, subchannel: Subchannel) -> None:
        """Check the token after a request on this connection got no response."""
        token, now = self._auth().token, self._clock()
        if token is not None and (
            subchannel.url in token.known_to or now - token.issued > SETTLED_SECONDS
        ):
            self._start(subchannel, token, awaited_until=0.0)

    def wait(self, subchannel: Subchannel, deadline: float = inf) -> Flow[None]:
        """Wait for the check of a new connection, if it is in flight."""
        while not self._channel.closed:
            seen = self._channel.version
            left = min(subchannel.access.token_awaited_until, deadline) - self._clock()
            if left < MIN_ATTEMPT_SECONDS:
                return
            yield AwaitChange(seen, left)

    def guard(self, subchannel: Subchannel, flow: Flow[T]) -> Flow[T]:
        """Run a query, and end each of its requests whose token turns out to hang."""

        def execute(step: Step) -> Flow[Any]:
            token = self._auth().token
            if type(step) is not Send or not (token and token.is_simple):
                return (yield step)
            if token.metadata[0] not in (step.metadata or ()):
                return (yield step)
            seconds = min(RESPONSE_SECONDS, (step.timeout_seconds or inf) / 2)
            outcome = yield step._replace(patience=seconds)
            if type(outcome) is InFlight:
                outcome = yield from self._await_late(subchannel, token, outcome)
            return outcome

        return wrap_steps(flow, execute)

    def _await_late(self, subchannel: Subchannel, token: Token, request: InFlight) -> Flow[Any]:
        try:
            self.unanswered(subchannel)
            while request.outcome is None:
                seen = self._channel.version
                if self._channel.closed:
                    raise AttemptFailed(Code.UNAVAILABLE, CLOSED_UNDER_STREAM)
                reject_if_known(subchannel, token)
                yield AwaitChange(seen, None, (request,))
        finally:
            request.cancel()
        if isinstance(request.outcome, Exception):
            raise request.outcome
        return request.outcome

    def _start(self, subchannel: Subchannel, token: Token, *, awaited_until: float) -> None:
        access = subchannel.access
        is_due = self._clock() >= access.next_token_check_at and not self._channel.closed
        is_pointless = token is access.rejected_token or subchannel.tally.is_learner
        if is_pointless or not (is_due and token.is_simple):
            return
        access.next_token_check_at, access.token_awaited_until = inf, awaited_until

        def end(_: None) -> None:
            access.next_token_check_at = self._clock() + INTERVAL_SECONDS
            access.token_awaited_until = 0.0
            if awaited_until or token is access.rejected_token:
                self._channel.announce()

        self._spawn(self._check(subchannel, token), end)

    def _check(self, subchannel: Subchannel, token: Token) -> Flow[None]:
        """Record the token as rejected if the member rejects it, or responds only without it."""
        outcome = yield from _send_empty(subchannel, CHECK_SECONDS, token)
        if type(request := outcome) is InFlight:
            try:
                if (yield from self._hangs(subchannel, request)):
                    subchannel.access.rejected_token = token
                    self._auth().renew_if_rejected(subchannel)  # before it hangs on other members
                outcome = request.outcome
            finally:
                request.cancel()
        if isinstance(outcome, TxnResponse):
            token.known_to.add(subchannel.url)
        elif isinstance(outcome, AttemptFailed) and outcome.text in TOKEN_REJECTIONS:
            self._auth().token_rejected(subchannel, token)

    def _hangs(self, subchannel: Subchannel, request: InFlight) -> Flow[bool]:
        """Return whether a request without the token overtakes this one.

        A slow link or a stalled member delays both, so the first request stays in flight.
        """
        started = self._clock()
        control = yield from _send_empty(subchannel, CONTROL_SECONDS)
        if isinstance(control, AttemptFailed) and is_unanswered(control):
            return False
        deadline = started + ROUND_TRIPS * (self._clock() - started)
        while request.outcome is None:
            seen, left = self._channel.version, deadline - self._clock()
            if self._channel.closed or left < MIN_ATTEMPT_SECONDS:
                return not self._channel.closed
            yield AwaitChange(seen, left, (request,))
        return False


def _send_empty(
    subchannel: Subchannel, seconds: float, token: Token | None = None
) -> Flow[TxnResponse | AttemptFailed | InFlight]:
    """Send an empty transaction, which a member serves locally after it has checked any token."""
    step = Send(subchannel, KV_TXN, TxnRequest(), seconds, None)
    if token is not None:
        step = step._replace(metadata=token.metadata, patience=RESPONSE_SECONDS)
    try:
        outcome: TxnResponse | InFlight = yield step
    except AttemptFailed as failed:
        return failed.with_traceback(None)
    return outcome


def reject_if_known(subchannel: Subchannel, token: Token | None) -> None:
    """Raise etcd's rejection for a token that this member is known not to accept."""
    if token is not None and token is subchannel.access.rejected_token:
        raise AttemptFailed(INVALID_AUTH_TOKEN.code, INVALID_AUTH_TOKEN.text, Delivery.ANSWERED)
