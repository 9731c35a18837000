"""Detection of a member that neither accepts nor rejects the client's token.

A simple token, etcd's default, ends with the Raft index of its login. A member waits until it has
applied that index before it checks the token. A snapshot restore restarts the log, so every request
with an older token hangs. Such a member still serves a request without a token, and the client then
treats the token as rejected there.

A restore replaces the connections, so a new connection checks an older token first. A proxy keeps
its connections open, so a late request also causes a check.
"""

from collections.abc import Callable
from functools import partial
from math import inf
from typing import Any, Final

from ...protos.etcdserverpb import TxnRequest, TxnResponse
from ...protos.rpcs import KV_TXN
from ..error_handler.classification import TOKEN_REJECTIONS, is_unanswered
from ..liveness.budget import Budget
from ..liveness.limits import (
    CHECK_SECONDS,
    PATIENCE_SECONDS,
    PROMPT_SECONDS,
    PROXY_TRIES,
    STALL_SECONDS,
)
from ..liveness.signal import Signal
from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import (
    AttemptFailed,
    Flow,
    Metadata,
    Send,
    Step,
    Stub,
    with_metadata,
    wrap_steps,
)
from ..runtime.in_flight import InFlight
from .login import Login
from .token import ROUND_TRIPS, Token, reject_if_known

SETTLED_SECONDS: Final = 30.0
"""A member that has never accepted a younger token may just be lagging. A new token would make it
wait even longer."""


class TokenChecks:
    """The checks of a client's token on its connections. Call the methods without a lock."""

    def __init__(
        self,
        login: Login,
        dispatcher: Dispatcher,
        budget: Budget,
        signal: Signal,
        metadata: Metadata,
        on_hang: Callable[[], None],
    ) -> None:
        self._budget = budget
        self._signal = signal
        self._on_hang = on_hang
        self._login = login
        self._dispatcher = dispatcher
        self._clock = dispatcher.clock
        self._metadata = metadata
        self._in_flight: set[Stub] = set()
        self._hung_checks = 0
        """The checks in a row that have hung. A proxy may send a few to one hung member, and may
        close each connection before that has seen enough."""
        self.awaited: dict[Stub, float] = {}
        """The new connections with a check in flight, and until when their requests wait for it."""

    def connected(self, connection: Stub, *, is_first: bool) -> None:
        """Check the token on a new connection, unless both are from the client's start."""
        token, now = self._login.session.token, self._clock()
        if token and not (is_first and token.may_be_unknown_to(connection.url, now)):
            self._start(connection, token, is_awaited=True)

    def unanswered(self, connection: Stub) -> None:
        """Check the token after a request on this connection got no response."""
        token, now = self._login.session.token, self._clock()
        if token and (connection.url in token.known_to or now - token.issued > SETTLED_SECONDS):
            self._start(connection, token)

    def wait(self, connection: Stub, deadline: float = inf) -> Flow[bool]:
        """Wait for the check of a new connection, if it is in flight."""
        until = min(self.awaited.get(connection, -inf), deadline)
        return self._dispatcher.wait_for(lambda: connection not in self.awaited, until)

    def guard[T](self, flow: Flow[T]) -> Flow[T]:
        """Run a check, and end each of its requests whose token turns out to hang."""

        def execute(step: Step) -> Flow[Any]:
            token = self._login.session.token
            if type(step) is not Send or not (token and token.is_simple):
                return (yield step)
            if token.metadata[0] not in (step.metadata or ()):
                return (yield step)
            seconds = self._signal.limit(PATIENCE_SECONDS)
            seconds = min(seconds, (step.timeout_seconds or inf) / 2)
            outcome = yield step._replace(overdue_after=seconds)
            if type(outcome) is InFlight:
                self.unanswered(step.subchannel)
                give_up = partial(reject_if_known, step.subchannel, token)
                outcome = yield from self._dispatcher.response_to(outcome, give_up)
            return outcome

        return wrap_steps(flow, execute)

    def _start(self, connection: Stub, token: Token, *, is_awaited: bool = False) -> None:
        if connection in token.rejected_by or self._dispatcher.closed:
            return
        if connection in self._in_flight or not token.is_simple:
            return
        # A token that hangs prevents all responses, and a slow one points to an overload instead
        if self._signal.is_slow and not (is_awaited or self._budget.allows(self._clock())):
            return
        self._in_flight.add(connection)
        if is_awaited:
            self.awaited[connection] = self._clock() + STALL_SECONDS

        def end(_: None) -> None:
            self._in_flight.discard(connection)
            if self.awaited.pop(connection, None) or connection in token.rejected_by:
                self._dispatcher.announce()

        flow = with_metadata(self._check(connection, token), self._metadata)
        self._dispatcher.spawn(flow, end, failed=lambda _: None)

    def _check(self, connection: Stub, token: Token) -> Flow[None]:
        """Send an empty transaction, which a member serves locally after it has checked a token."""
        empty = Send(connection, KV_TXN, TxnRequest(), CHECK_SECONDS, token.metadata)
        try:
            outcome = yield empty._replace(overdue_after=PROMPT_SECONDS)
        except AttemptFailed as failed:
            outcome = failed.with_traceback(None)
        if type(request := outcome) is InFlight:
            try:
                hangs = yield from self._hangs(connection, request)
                self._hung_checks += hangs
                if hangs and connection.has_proxy and self._hung_checks < PROXY_TRIES:
                    return (yield from self._check(connection, token))
                if hangs:
                    self._hung_checks = 0
                    token.rejected_by.add(connection)
                    self._login.renew_if_rejected(connection)  # before it hangs on other members
                    self._on_hang()
                outcome = request.outcome
            finally:
                request.cancel()
        if isinstance(outcome, TxnResponse):
            self._hung_checks = 0
            token.known_to.add(connection.url)
        elif isinstance(outcome, AttemptFailed) and outcome.text in TOKEN_REJECTIONS:
            token.on_rejection(connection, self._clock())

    def _hangs(self, connection: Stub, request: InFlight) -> Flow[bool]:
        """Return whether a request without the token overtakes this one.

        A slow link or a stalled member delays both, so the first request stays in flight.
        """
        started, dispatcher = self._clock(), self._dispatcher
        try:
            yield Send(connection, KV_TXN, TxnRequest(), CHECK_SECONDS, None)
        except AttemptFailed as failed:
            if is_unanswered(failed):
                return False
        deadline = started + ROUND_TRIPS * (self._clock() - started)
        has_ended = yield from dispatcher.wait_for(lambda: False, deadline, request)
        return not (has_ended or dispatcher.closed)
