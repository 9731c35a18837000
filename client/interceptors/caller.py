"""A unary call, from its deadline to its result.

Each attempt has the same stages: get the token, wait for a turn (retries only), pick an endpoint,
send. When it fails, the error handler decides whether there is another attempt, and the retry rule
when. The :class:`CallState` is made at the first failure, for most calls have none.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from copy import copy
from random import Random
from typing import Any, Final, TypeVar, overload

from google.protobuf.message import Message

from ...balancers.api import Consistency, Failure
from ...http2.delivery import Delivery
from ...protos.etcdserverpb import AuthenticateRequest, AuthenticateResponse
from ...protos.rpc import Rpc
from ...protos.rpcs import AUTH_AUTHENTICATE
from .. import arguments
from ..balancing import RetryRule
from ..channel.channel import MIN_POLL_SECONDS, Channel
from ..channel.credentials import Credentials, Token
from ..channel.preissued_token import PreissuedToken
from ..channel.subchannel import Subchannel
from ..endpoints import Endpoint, find_url
from ..error_handler.advice import advice_on
from ..error_handler.attempt_timeouts import AttemptTimeouts
from ..error_handler.classification import TOKEN_REJECTIONS, UNKNOWN_TOKEN, AttemptError, classify
from ..error_handler.decision import IDEMPOTENT_WRITES, ErrorTable, Idempotency, RetryDecision
from ..error_handler.retry_limiter import RetryLimiter
from ..error_handler.retry_modes import MAX_CONCURRENT_RETRIES, Retry, check_retry
from ..errors import CallError, ConfigError, EtcdError, InvalidArgument, Refused, Unauthenticated
from ..runtime import events
from ..runtime.clock import monotonic
from ..runtime.flow import AwaitChange, CallFailed, Flow, Send, Sleep
from ..telemetry.observer import Observer
from .attempts import CallState
from .idempotency_keys import IdempotencyKeys
from .login import NEED_NO_TOKEN, Login, NoToken
from .namespace import KeyPrefix

Request = TypeVar("Request", bound=Message)
Reply = TypeVar("Reply", bound=Message)
Result = TypeVar("Result")

_step = tuple.__new__
"""A named tuple's own constructor takes twice as long, and every call makes one."""

_ENDS: Final = frozenset(
    {RetryDecision.RAISE, RetryDecision.FAIL_OVER_AND_RAISE, RetryDecision.REFRESH_TOKEN}
)
"""Verdicts that end the call; the last one when there is no password to get another token with."""

MIN_ATTEMPT_SECONDS: Final = 0.001
"""With less time left than this, an attempt is not worth sending."""
ENDLESS_SECONDS: Final = 1e9
"""This much counts as no timeout: grpc's clock ends in 2262, and later deadlines end at once."""


def _limited(seconds: float) -> float:
    return seconds if seconds < ENDLESS_SECONDS else math.inf


class Caller:
    """Sends the requests of one client; every operation uses it."""

    observer: Observer = Observer()
    """Is told of the client's streams, leases and locks; and of its calls, if it is measured."""
    version_page: Callable[[Endpoint], str] | None = None
    """Reads the version of a member that does not tell this user its status; it blocks."""

    def __init__(
        self,
        channel: Channel,
        table: ErrorTable,
        retry_rule: RetryRule,
        *,
        timeout_seconds: float,
        retry: Retry = "safe",
        retry_limiter: RetryLimiter | None = None,
        slots: IdempotencyKeys | None = None,
        first_attempt_share: float = 1.0,
        receive_limited: bool = False,
        credentials: Credentials | PreissuedToken | None = None,
        clock: Callable[[], float] = monotonic,
    ) -> None:
        self.channel = channel
        self._table = table
        self._retry_rule = retry_rule
        self.timeout_seconds = _limited(timeout_seconds)
        self.retry: Retry = retry
        """What to do about a write whose outcome is unknown, unless its operation says so."""
        self._turns = retry_limiter or RetryLimiter(MAX_CONCURRENT_RETRIES, Random(0))
        self.slots = slots or IdempotencyKeys(timeout_seconds=timeout_seconds)
        """The marker keys of writes that are carried out exactly once."""
        self._limits = AttemptTimeouts(first_attempt_share)
        self.receive_limited = receive_limited
        """Whether the size of received messages was limited."""
        self.credentials = credentials
        """The client's user; None: calls carry no token."""
        self._login: Login | None = None
        if credentials is not None:
            self._login = Login(credentials, channel, self._authenticate, clock)
        self._clock = clock
        self.key_prefix: KeyPrefix | None = None
        """What all keys begin with on the server, and not in requests; None: nothing."""

    def within(self, prefix: bytes) -> Caller:
        """Return the same, for requests and replies whose keys lack a prefix."""
        inner = copy(self)
        inner.key_prefix = KeyPrefix(self.full_key(prefix))
        inner.slots = IdempotencyKeys(self.slots.prefix, timeout_seconds=self.timeout_seconds)
        return inner

    def full_key(self, key: bytes) -> bytes:
        """Return a key as the server knows it."""
        return self.key_prefix.prefix + key if self.key_prefix else key

    @overload
    def __call__(
        self,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout: float | None = None,
        then: None = None,
        *,
        need: Consistency = Consistency.QUORUM,
        kind: Idempotency | None = None,
        repeat: bool = False,
        ambiguous_failures: list[AttemptError] | None = None,
        reach_seconds: float = math.inf,
    ) -> Flow[Reply]: ...
    @overload
    def __call__(
        self,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout: float | None,
        then: Callable[[Reply], Result],
        *,
        need: Consistency = Consistency.QUORUM,
        kind: Idempotency | None = None,
        repeat: bool = False,
        ambiguous_failures: list[AttemptError] | None = None,
        reach_seconds: float = math.inf,
    ) -> Flow[Result]: ...
    def __call__(
        self,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout: float | None = None,
        then: Callable[[Reply], Any] | None = None,
        *,
        need: Consistency = Consistency.QUORUM,
        kind: Idempotency | None = None,
        repeat: bool = False,
        ambiguous_failures: list[AttemptError] | None = None,
        reach_seconds: float = math.inf,
    ) -> Flow[Any]:
        """Send a request until it is answered, refused, or out of time.

        ``timeout``: seconds for everything, waits included; None: the client's own, ``math.inf``:
        none. ``then`` makes the result of the reply. ``kind``: where this request differs from what
        its RPC usually is. ``repeat``: retry it like an idempotent call, whatever the error table
        says, because the caller can tell what a second attempt did; ``ambiguous_failures`` gets the
        failures after which it may have been carried out. ``reach_seconds``: how long to wait for
        an endpoint, if that is less than the timeout.
        """
        if self.key_prefix is not None:
            request = self.key_prefix.add_to(request)
        started = self._clock()
        allowed_seconds = self.timeout_seconds if timeout is None else self.resolve_timeout(timeout)
        deadline = started + allowed_seconds
        state: CallState | None = None
        is_retry = False
        while True:
            token = None
            if self.credentials is not None:  # nearly always there is a token already
                token = self.credentials.token or (
                    yield from self._token_for(rpc, state, started, deadline)
                )
            if is_retry and state is not None:
                yield from self._await_turn(state)
            try:
                now = self._clock()
                subchannel = self.channel.pick(need, now, state.tried if state else ())
                if subchannel is None:
                    state = state or self._begin(
                        rpc, kind, started, deadline, repeat, ambiguous_failures
                    )
                    subchannel = yield from self._await_subchannel(state, need, now + reach_seconds)
                    now = self._clock()
                if state is not None:
                    state.goes_to(subchannel)
                left = deadline - now
                seconds = self._attempt_seconds(rpc, request, kind, left, state, repeat)
                metadata = None if token is None else token.metadata
                try:
                    reply: Reply = yield _step(Send, (subchannel, rpc, request, seconds, metadata))
                except CallFailed as error:
                    failed = error
                except BaseException:
                    ended = self._clock()
                    self.channel.done(subchannel, Failure.CANCELLED, ended - now, ended)
                    raise
                else:
                    ended = self._clock()
                    self._limits.answered(rpc, request, ended - now)
                    if token is not None:
                        token.known_to.add(subchannel.url)
                    self.channel.done(subchannel, None, ended - now, ended)
                    if self.key_prefix is not None:
                        reply = self.key_prefix.remove_from(reply)
                    return reply if then is None else then(reply)
            finally:
                if is_retry:
                    self._turns.give_back()
            state = state or self._begin(rpc, kind, started, deadline, repeat, ambiguous_failures)
            try:
                yield from self._handle_failure(state, subchannel, failed, now, token)
            except Refused as error:
                error.advice = error.advice or advice_on(request, error)
                raise
            is_retry = True

    def at(
        self,
        endpoint: str,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout: float | None = None,
    ) -> Flow[Reply]:
        """Send a request to that endpoint and no other, whatever the balancer says.

        It is sent again only if it was refused for its token, or once if the server says that it
        has not processed it.
        """
        started = self._clock()
        deadline = started + self.resolve_timeout(timeout)
        subchannel = yield from self._reach(endpoint, deadline)
        registration = self.channel.register_stream(subchannel, lambda: None)
        state = CallState(rpc, Idempotency.NON_IDEMPOTENT, started, deadline)
        try:
            while True:
                token = yield from self._token_for(rpc, state, started, deadline)
                left = None if deadline == math.inf else deadline - self._clock()
                metadata = None if token is None else token.metadata
                try:
                    reply: Reply = yield Send(subchannel, rpc, request, left, metadata)
                    if token is not None:
                        token.known_to.add(subchannel.url)
                    return reply
                except CallFailed as failed:
                    now = self._clock()
                    trouble = classify(failed, time_left=_is_worth_it(deadline - now), rpc=rpc)
                    state.add(subchannel, trouble)
                    if failed.delivery is Delivery.NOT_PROCESSED and state.attempts == 1:
                        registration.leave()  # the server closes the connection: there is another
                        yield Sleep(MIN_POLL_SECONDS)  # once that was reported
                        subchannel = yield from self._reach(endpoint, deadline)
                        registration = self.channel.register_stream(subchannel, lambda: None)
                        continue
                    verdict = self._table.judge(trouble, rpc, state.kind)
                    if not (yield from self._may_log_in(state, verdict, token, now)):
                        raise self._error(state, now) from (failed.__cause__ or failed)
        finally:
            registration.leave()

    # Time

    def now(self) -> float:
        """Read the clock that deadlines are measured by."""
        return self._clock()

    def resolve_timeout(self, timeout: float | None) -> float:
        """Return the seconds that a timeout stands for, ``math.inf`` for no limit.

        None is the client's own timeout. Raises InvalidArgument.
        """
        asked_seconds = arguments.seconds("timeout", timeout)
        return self.timeout_seconds if asked_seconds is None else _limited(asked_seconds)

    def deadline(self, timeout: float | None) -> float:
        """Return when an operation of several calls has to end."""
        return self._clock() + self.resolve_timeout(timeout)

    def left(self, deadline: float) -> float:
        """Return how many seconds the next call of an operation has; enough to fail properly."""
        return max(deadline - self._clock(), MIN_ATTEMPT_SECONDS)

    def retry_of(self, retry: Retry | None) -> Retry:
        """Return how a write is retried; None: as the client's setting says."""
        if retry is None:
            return self.retry
        check_retry(retry)
        return retry

    # For streams

    def place(
        self,
        rpc: Rpc[Any, Any],
        timeout: float | None = None,
        *,
        need: Consistency = Consistency.QUORUM,
        tried: Sequence[str] = (),
    ) -> Flow[Subchannel]:
        """Pick the endpoint of a stream, waiting until one can serve it.

        The caller reports when the stream is open, or has failed to open:
        ``channel.done(subchannel, failure, seconds, now)``.
        """
        started = self._clock()
        subchannel = self.channel.pick(need, started, tried)
        if subchannel is None:
            deadline = started + self.resolve_timeout(timeout)
            state = self._begin(rpc, None, started, deadline)
            state.tried.extend(tried)
            subchannel = yield from self._await_subchannel(state, need)
        return subchannel

    def token_of_stream(
        self, rpc: Rpc[Any, Any], timeout: float | None = None
    ) -> Flow[Token | None]:
        """Return the token that a stream is opened with; None: the client has no user."""
        if self._login is None:
            return None
        started = self._clock()
        deadline = started + self.resolve_timeout(timeout)
        return (yield from self._fetch_token(self._login, rpc, None, started, deadline))

    def judge_stream(
        self,
        rpc: Rpc[Any, Any],
        subchannel: Subchannel,
        failed: CallFailed,
        started: float,
        token: Token | None = None,
    ) -> tuple[Failure, EtcdError]:
        """Classify how a stream ended, and report it to the balancer if it says to fail over.

        Returns what to report to ``channel.done``, and the error for the stream's users. The
        ``token`` that it was opened with is not used again, if that was the reason.
        """
        now = self._clock()
        state = CallState(rpc, Idempotency.IDEMPOTENT, started, math.inf)
        trouble = classify(failed, time_left=False)
        state.add(subchannel, trouble)
        if token is not None and trouble.text in TOKEN_REJECTIONS:
            self.reject(token, subchannel.url, trouble.text)
        if self._table.streams_fail_over:
            verdict = self._table.judge(trouble, rpc, state.kind)
            if verdict in (RetryDecision.FAIL_OVER, RetryDecision.FAIL_OVER_AND_RAISE):
                self.channel.failed_over(subchannel, trouble.failure)
        return trouble.failure, self._error(state, now)

    # Tokens

    def reject(self, token: Token, endpoint: str, text: str = "") -> None:
        """Stop using a token that a server refused, unless it may be news to that server.

        ``text``: of the refusal; empty: it is not known.
        """
        is_news = not text or text in UNKNOWN_TOKEN
        if is_news and token.may_be_news_to(endpoint, self._clock()):
            return
        if self.credentials is not None:
            self.credentials.reject(token)

    def _authenticate(
        self, request: AuthenticateRequest, seconds: float
    ) -> Flow[AuthenticateResponse]:
        return self(AUTH_AUTHENTICATE, request, seconds)

    def _token_for(
        self, rpc: Rpc[Any, Any], state: CallState | None, started: float, deadline: float
    ) -> Flow[Token | None]:
        """Return the token that a call carries, waiting for one if it needs it; None: no token."""
        if self._login is None or self.credentials is None:
            return None
        token = self.credentials.token
        if token is not None or rpc in NEED_NO_TOKEN:
            return token
        return (yield from self._fetch_token(self._login, rpc, state, started, deadline))

    def _fetch_token(
        self,
        login: Login,
        rpc: Rpc[Any, Any],
        state: CallState | None,
        started: float,
        deadline: float,
    ) -> Flow[Token]:
        """Wait for a token. Raises why there is none, or that the call's outcome is unknown."""
        try:
            return (yield from login.token(deadline))
        except (CallError, NoToken) as without:
            now = self._clock()
            if state is not None and state.ambiguous_failures:
                raise self._error(state, now) from without
            if isinstance(without, CallError):
                without.rpc = without.rpc or rpc.path  # a ready token was refused by no login
                raise
            raise without.not_sent(rpc, state.attempts if state else 0, now - started) from (
                without.trouble
            )

    def _may_log_in(
        self, state: CallState, verdict: RetryDecision, token: Token | None, now: float
    ) -> Flow[bool]:
        """Return whether to send a call again that was refused for its token, once there is one.

        Policies do not know two cases: that a call carried no token, because it did not wait for
        it, and that its token was news to the member.
        """
        text, endpoint = (state.last.text, state.tried[-1]) if state.last else ("", "")
        if token is None:
            is_refusal = text in TOKEN_REJECTIONS
        else:
            is_refusal = text in UNKNOWN_TOKEN and token.may_be_news_to(endpoint, now)
        if (
            self._login is None
            or state.rpc is AUTH_AUTHENTICATE
            or not (is_refusal or verdict is RetryDecision.REFRESH_TOKEN)
        ):
            state.refusals.clear()
            return False
        if token is not None:
            self.reject(token, endpoint, text)
        is_worth_it = state.refusals.add(now)
        pause = state.refusals.pause_seconds
        if not is_worth_it or now + pause > state.deadline - MIN_ATTEMPT_SECONDS:
            return False
        events.call_retried(state.rpc.path, endpoint, "token", text, state.attempts)
        if pause:
            yield Sleep(pause)
        try:
            present = yield from self._fetch_token(
                self._login, state.rpc, state, state.started, state.deadline
            )
        except Unauthenticated:
            if isinstance(
                self.credentials, PreissuedToken
            ):  # there is no other: this refusal stands
                return False
            raise
        if isinstance(self.credentials, Credentials) and present is not token:
            state.tried.clear()  # the member that issued it knows it, and may be any of them
            state.refusals.count = 0
        return True

    # Attempts

    def _begin(
        self,
        rpc: Rpc[Any, Any],
        kind: Idempotency | None,
        started: float,
        deadline: float,
        repeat: bool = False,
        ambiguous_failures: list[AttemptError] | None = None,
    ) -> CallState:
        is_write = (repeat and kind is not Idempotency.IDEMPOTENT) or rpc in IDEMPOTENT_WRITES
        only_reads = kind is Idempotency.IDEMPOTENT
        kind = Idempotency.IDEMPOTENT if repeat else self._table.kind_of(rpc, kind)
        state = CallState(
            rpc, kind, started, deadline, is_repeated_write=is_write, only_reads=only_reads
        )
        if ambiguous_failures is not None:
            state.ambiguous_failures = ambiguous_failures
        return state

    def _await_turn(self, state: CallState) -> Flow[None]:
        """Wait until few enough calls are being retried; raise when time is up."""
        looks = 0
        while not self._turns.take():
            looks += 1
            now = self._clock()
            left = state.deadline - now - MIN_ATTEMPT_SECONDS
            if left <= 0:
                raise self._error(state, now)
            yield Sleep(min(self._turns.seconds_before_look(looks), left))

    def _await_subchannel(
        self, state: CallState, need: Consistency, latest: float = math.inf
    ) -> Flow[Subchannel]:
        """Wait until the balancer picks an endpoint; raise when time is up, or at ``latest``."""
        while True:
            seen = self.channel.version
            now = self._clock()
            subchannel = self.channel.pick(need, now, state.tried)
            if subchannel is not None:
                return subchannel
            left = min(state.deadline, latest) - now
            if left < MIN_ATTEMPT_SECONDS:
                raise self._error(state, now)
            state.has_waited = True
            yield AwaitChange(seen, self.channel.seconds_to_wait(left))

    def _attempt_seconds(
        self,
        rpc: Rpc[Any, Any],
        request: Message,
        kind: Idempotency | None,
        left: float,
        state: CallState | None,
        repeat: bool,
    ) -> float | None:
        """Return how long the next attempt may take; None: without a limit.

        A read that has waited for an endpoint has all its time for the first attempt there: many
        others have waited, too, and are sent at the same moment.
        """
        unanswered = state.unanswered if state else 0
        is_early = unanswered or not (state and state.has_waited)
        if self.channel.size > 1 and (
            repeat or (is_early and self._table.kind_of(rpc, kind) is Idempotency.IDEMPOTENT)
        ):
            left = self._limits.seconds(rpc, request, left, unanswered, asked=repeat)
        return None if left == math.inf else left

    def _reach(self, endpoint: str, deadline: float) -> Flow[Subchannel]:
        try:
            url = find_url(endpoint, self.channel.view())
            return (yield from self.channel.reached(url, deadline))
        except ConfigError as error:
            raise InvalidArgument(f"endpoint: {error.problem}") from error
        except KeyError:
            problem = f"endpoint: {endpoint} is not among the client's endpoints"
            raise InvalidArgument(problem) from None

    def _handle_failure(
        self,
        state: CallState,
        subchannel: Subchannel,
        failed: CallFailed,
        sent: float,
        token: Token | None,
    ) -> Flow[None]:
        """Raise, or return when it is time for the next attempt."""
        now = self._clock()
        trouble = classify(failed, time_left=_is_worth_it(state.deadline - now), rpc=state.rpc)
        self.channel.done(subchannel, trouble.failure, now - sent, now)
        if trouble.failure is Failure.TIMED_OUT:
            self._limits.spend()
            state.unanswered += 1
        state.add(subchannel, trouble)
        has_password = self.credentials is not None
        verdict = self._table.judge(trouble, state.rpc, state.kind, has_password=has_password)
        if (yield from self._may_log_in(state, verdict, token, now)):
            return
        if verdict in (RetryDecision.FAIL_OVER, RetryDecision.FAIL_OVER_AND_RAISE):
            self.channel.failed_over(subchannel, trouble.failure)
        endpoints = self.channel.size
        pause = self._retry_rule.seconds_before_retry(state.attempts, endpoints)
        if (
            verdict in _ENDS
            or (verdict is RetryDecision.RETRY_ELSEWHERE and endpoints < 2)
            or now + pause > state.deadline - MIN_ATTEMPT_SECONDS
        ):
            raise self._error(state, now) from (failed.__cause__ or failed)
        url, cause = subchannel.url, trouble.cause.label
        events.call_retried(state.rpc.path, url, cause, trouble.text, state.attempts)
        if pause:
            yield Sleep(pause)

    def _error(self, state: CallState, now: float) -> EtcdError:
        """Make the error to raise: ClientClosed if the client was closed under the call."""
        closed = self.channel.closed
        return closed or state.error(now, self.channel.reasons())


def _is_worth_it(seconds_left: float) -> bool:
    """Whether there is time for another attempt."""
    return seconds_left > MIN_ATTEMPT_SECONDS
