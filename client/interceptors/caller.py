"""The entry to the interceptor chain, which every operation uses."""

import math
from collections.abc import Callable, Sequence
from contextvars import Context, copy_context
from copy import copy
from random import Random
from typing import Any, overload

from google.protobuf.message import Message

from ...balancers.api import Consistency, DoneInfo, Failure
from ...protos.rpc import Rpc
from ..arguments import Duration
from ..balancing import RetryRule, as_wait_strategy
from ..channel.channel import Channel
from ..channel.plaintext import PlaintextGuard
from ..channel.subchannel import Subchannel
from ..endpoints import Endpoint, configured_url
from ..error_handler.classification import TOKEN_REJECTIONS, AttemptError, classify
from ..error_handler.decision import ErrorTable, Idempotency, RetryDecision
from ..error_handler.request_kinds import STREAM
from ..error_handler.retry_limiter import RetryLimiter
from ..error_handler.retry_modes import MAX_CONCURRENT_RETRIES, Retry, check_retry
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import EtcdError, InvalidArgument
from ..metadata import Metadata, override
from ..process.clock import monotonic
from ..runtime.flow import AttemptFailed, Flow, enters_chain
from ..telemetry.observer import Observer
from ..tokens import reject_other_token, reject_second_token
from .api import Interceptor, Proceed, chain
from .attempts import CallState
from .call import Call
from .idempotency_keys import IdempotencyKeys
from .monotonic import MonotonicReadInterceptor
from .namespace import NamespaceInterceptor
from .options import CallOptions, to_timeout
from .pick import PickInterceptor, send
from .racing import LoginRacingInterceptor, RacingInterceptor
from .retry import RetryInterceptor
from .tracker import AttemptTracker
from .waiting import report_slow_call, wait_for_endpoint
lazy from ..auth.login import Invoke
lazy from ..auth.token import Token
lazy from . import auth
lazy from .auth import AuthInterceptor
lazy from .exactly_once import ExactlyOnceInterceptor
lazy from .read_batching import ReadBatchingInterceptor
lazy from .telemetry import TelemetryInterceptor
lazy from .user import UserInterceptors


class Caller:
    """Builds a client's interceptor chain, and starts calls and streams with its options.

    A namespace or a view has a shallow copy, which shares the channel, the token and the limits.
    """

    version_page: Callable[[Endpoint], str] | None = None
    """A blocking function that reads a member's version, for users who may not call Status."""
    _is_internal = False

    def __init__(
        self,
        channel: Channel,
        table: ErrorTable,
        retry_rule: RetryRule,
        options: CallOptions,
        *,
        plaintext_guard: PlaintextGuard,
        interceptors: Sequence[Interceptor] = (),
        telemetry: TelemetryInterceptor | None = None,
        observer: Observer | None = None,
        retry_limiter: RetryLimiter | None = None,
        idempotency_keys: IdempotencyKeys | None = None,
        first_attempt_share: float = 1.0,
        receive_limited: bool = False,
        batch_reads: bool = False,
        slow_call_seconds: float = math.inf,
        clock: Callable[[], float] = monotonic,
    ) -> None:
        self.channel = channel
        self.options = options
        self.plaintext_guard = plaintext_guard
        """Must admit each secret that the client's settings do not have, before it is sent."""
        self.observer = observer or Observer()
        """Receives the events of the client's streams, leases and locks."""
        self.receive_limited = receive_limited
        """Whether ``max_receive_bytes`` is below its default."""
        self.credentials = channel.login.source if channel.login else None
        self.namespaces: tuple[bytes, ...] = ()
        """The full prefixes of the enclosing namespaces, outermost first."""
        self.key_prefix: NamespaceInterceptor | None = None
        self._clock = clock
        self._slow_call_seconds = slow_call_seconds
        self._user_interceptors = interceptors
        self._per_call = self._user_link(per_attempt=False)
        self._per_attempt = self._user_link(per_attempt=True)
        self.telemetry = telemetry
        self._keys = idempotency_keys or IdempotencyKeys(timeout_seconds=options.timeout)
        self._tracker = AttemptTracker(channel, table, self.observer)
        limiter = retry_limiter or RetryLimiter(MAX_CONCURRENT_RETRIES, Random(0))
        retry = RetryInterceptor(self._tracker, as_wait_strategy(retry_rule), limiter)
        self._retry: Interceptor = retry
        if first_attempt_share < 1.0 or channel.safeguards.hedge_ratio:
            self._retry = RacingInterceptor(self._tracker, retry, first_attempt_share)
        elif channel.login:
            self._retry = LoginRacingInterceptor(self._tracker, retry, first_attempt_share)
        self._auth: AuthInterceptor | None = None
        self._token_check: Interceptor | None = None
        if channel.login and channel.checks.tokens:
            self._auth = auth.AuthInterceptor(self._tracker, channel.login, self._login_sender)
            self._token_check = auth.TokenCheckInterceptor(channel.checks.tokens)
        is_monotonic = channel.safeguards.monotonic_reads != "off"
        self._monotonic = MonotonicReadInterceptor(self._tracker) if is_monotonic else None
        self._batching: Interceptor | None = None
        if batch_reads:
            self._batching = ReadBatchingInterceptor(self._tracker)
        self._build_chains()
        if channel.login:
            channel.login.bind(self.internal().invoke)

    @property
    def has_interceptors(self) -> bool:
        """Whether the application has added interceptors."""
        return bool(self._user_interceptors)

    @property
    def hides_keys(self) -> bool:
        """Whether the application's interceptors have removed keys from a range."""
        return any(link.hides_keys for link in (self._per_call, self._per_attempt) if link)

    def _build_chains(self) -> None:
        self._chain = self._build_chain(None, self._monotonic)
        self._exactly_once: Proceed | None = None
        if self.options.retry == "exactly_once":
            self._exactly_once_chain()
        # Only the application's interceptors can turn a quorum call into a serializable read
        self._quorum_chain = self._chain if self._user_interceptors else self._build_chain()

    def _exactly_once_chain(self) -> Proceed:
        """Return the chain for exactly-once writes, whose modules load when it is first needed."""
        if self._exactly_once is None:
            link = ExactlyOnceInterceptor(self._keys, self.namespaces)
            self._exactly_once = self._build_chain(link, self._monotonic)
        return self._exactly_once

    def _build_chain(
        self, exactly_once: Interceptor | None = None, monotonic_reads: Interceptor | None = None
    ) -> Proceed:
        """Link the interceptors that a call needs, outermost first."""
        interceptors = [
            self.key_prefix,
            self._per_call,
            exactly_once,
            self.telemetry,  # below exactly-once, so that it measures the RPCs that etcd sees
            self._batching,
            self._retry,
            self._auth,
            monotonic_reads,
            PickInterceptor(self._tracker),  # above the application's, which see the endpoint
            self._token_check,
            self._per_attempt,
        ]
        return chain([each for each in interceptors if each is not None], send)

    def _user_link(self, *, per_attempt: bool) -> UserInterceptors | None:
        own = [each for each in self._user_interceptors if bool(each.per_attempt) is per_attempt]
        if not own:
            return None
        return UserInterceptors(own, self.plaintext_guard, per_attempt=per_attempt)

    # Namespaces and views

    def within(self, prefix: bytes) -> Caller:
        """Return a caller for the namespace with this prefix."""
        inner = copy(self)
        inner.namespaces = (*self.namespaces, self.full_key(prefix))
        inner.key_prefix = NamespaceInterceptor(inner.namespaces[-1], self._keys.prefix)
        inner._build_chains()
        return inner

    def with_options(self, options: CallOptions) -> Caller:
        """Return a caller with the same chain and other options."""
        if self.credentials is not None:
            reject_other_token(options.metadata)
        reject_second_token(override(self.channel.checks.metadata, options.metadata))
        self.plaintext_guard.admit_metadata(options.metadata)
        view = copy(self)
        view.options = options
        if options.retry == "exactly_once":
            view._exactly_once = self._exactly_once_chain()
        return view

    def internal(self) -> Caller:
        """Return a caller for the reads and logins that the client makes by itself."""
        internal = copy(self)
        internal._is_internal = True
        return internal

    def hook_context(self) -> Context:
        """Return the context variables that interceptors need in later work for this call."""
        return copy_context() if self._user_interceptors else Context()

    def full_key(self, key: bytes) -> bytes:
        """Return a key as the server stores it, with the namespace prefix."""
        return self.key_prefix.prefix + key if self.key_prefix else key

    # Unary calls

    @overload
    def invoke[Request: Message, Reply: Message](
        self,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout: Duration | None = None,
        then: None = None,
        *,
        need: Consistency | None = None,
        kind: Idempotency | None = None,
        retry: Retry = "safe",
        ambiguous_failures: list[AttemptError] | None = None,
    ) -> Flow[Reply]: ...
    @overload
    def invoke[Request: Message, Reply: Message, Result](
        self,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout: Duration | None,
        then: Callable[[Reply], Result],
        *,
        need: Consistency | None = None,
        kind: Idempotency | None = None,
        retry: Retry = "safe",
        ambiguous_failures: list[AttemptError] | None = None,
    ) -> Flow[Result]: ...
    @enters_chain
    def invoke[Request: Message, Reply: Message](
        self,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout: Duration | None = None,
        then: Callable[[Reply], Any] | None = None,
        *,
        need: Consistency | None = None,
        kind: Idempotency | None = None,
        retry: Retry = "safe",
        ambiguous_failures: list[AttemptError] | None = None,
    ) -> Flow[Any]:
        """Send a request through the chain that :meth:`_build_chain` lists.

        Args:
            rpc: The RPC.
            request: Its request.
            timeout: Seconds for the whole call. None uses the default, and ``math.inf`` none.
            then: Converts the response to the result.
            need: What the member must provide. None requires a quorum.
            kind: The request's idempotency, where it differs from the RPC's.
            retry: What to do when a write may have been applied.
            ambiguous_failures: Collects the failed attempts that may have been applied.
        """
        options = self.options
        seconds = options.timeout if timeout is None else to_timeout("timeout", timeout)
        call = Call(rpc, request, options, self._clock, seconds)
        if self._is_internal:
            call.is_internal = True
        proceed = self._quorum_chain
        if need or kind or retry != "safe" or ambiguous_failures is not None:
            call.consistency = need or Consistency.QUORUM
            call.idempotency, call.retry, call.ambiguous_failures = kind, retry, ambiguous_failures
            proceed = self._exactly_once_chain() if retry == "exactly_once" else self._chain
        slow_at = call.started + self._slow_call_seconds
        try:
            response = yield from proceed(call)
        except GeneratorExit:  # it may be finalized while this thread holds the throttle's lock
            raise
        except BaseException as error:
            if self._clock() >= slow_at:
                report_slow_call(self.observer, call, error)
            raise
        if self._clock() >= slow_at:
            report_slow_call(self.observer, call, None)
        return response if then is None else then(response)

    @enters_chain
    def at[Request: Message, Reply: Message](
        self,
        endpoint: str,
        rpc: Rpc[Request, Reply],
        request: Request,
        timeout: Duration | None = None,
        *,
        is_fresh: bool = False,
    ) -> Flow[Reply]:
        """Send a request to one endpoint, bypassing the balancer, optionally on a new connection.

        The request is resent only after a rejected token, or once if the server did not read it.
        """
        if not isinstance(endpoint, str):  # None would let the balancer pick
            raise InvalidArgument(f"endpoint must be a valid string; got {endpoint!r}")
        call = self._new_call(rpc, request, timeout)
        call.target, call.is_fresh = endpoint, is_fresh
        response: Reply = yield from self._chain(call)
        return response

    def _new_call(self, rpc: Rpc[Any, Any], request: Any, timeout: Duration | None) -> Call:
        call = Call(rpc, request, self.options, self._clock, self.resolve_timeout(timeout))
        call.is_internal = self._is_internal
        return call

    def _login_sender(self, cause: Call, seconds: float) -> Invoke:
        """Return the sender of a login, which is raced in time for the call that needs it."""
        caller = self.internal() if cause.is_internal else copy(self)
        caller.options = self.options._replace(timeout=seconds)
        return caller.invoke

    # Defaults and deadlines

    @property
    def timeout_seconds(self) -> float:
        """The default timeout."""
        return self.options.timeout

    def now(self) -> float:
        """Read the clock of the deadlines."""
        return self._clock()

    def resolve_timeout(self, timeout: Duration | None) -> float:
        """Validate a ``timeout`` argument. Return it in seconds, or the default for None."""
        return self.options.timeout if timeout is None else to_timeout("timeout", timeout)

    def deadline(self, timeout: Duration | None) -> float:
        """Return the deadline of an operation that makes several calls."""
        return self._clock() + self.resolve_timeout(timeout)

    def left(self, deadline: float) -> float:
        """Return the timeout of an operation's next call: at least enough to fail properly."""
        return max(deadline - self._clock(), MIN_ATTEMPT_SECONDS)

    def retry_of(self, retry: Retry | None) -> Retry:
        """Validate a ``retry`` argument. Return it, or the default for None."""
        if retry is None:
            return self.options.retry
        check_retry(retry)
        return retry

    # Streams

    @enters_chain
    def stream_token(
        self, rpc: Rpc[Any, Any], timeout: Duration | None = None, *, awaits_rotation: bool = True
    ) -> Flow[Token | None]:
        """Return the token for a new stream, or None if the client has no credentials."""
        if self._auth is None:
            return None
        call = self._new_call(rpc, None, timeout)
        return (yield from self._auth.wait_for_token(call, awaits_rotation=awaits_rotation))

    @enters_chain
    def pick_for_stream(
        self, rpc: Rpc[Any, Any], timeout: Duration | None = None, *, tried: Sequence[str] = ()
    ) -> Flow[Subchannel]:
        """Pick the endpoint of a stream, waiting until one is available.

        The caller must report the outcome to ``channel.done`` once the stream has opened or failed.
        """
        call = self._new_call(rpc, None, timeout)
        self._tracker.state_of(call).tried.extend(tried)
        subchannel = yield from wait_for_endpoint(self._tracker, call, STREAM)
        try:
            if self.channel.checks.tokens:
                yield from self.channel.checks.tokens.wait(subchannel)
        except BaseException:
            self.channel.done(subchannel, DoneInfo(STREAM, Failure.CANCELLED, 0.0), self._clock())
            raise
        return subchannel

    def stream_metadata(self, rpc: Rpc[Any, Any], endpoint: str, own: Metadata) -> Metadata:
        """Run the ``on_stream`` hooks for a stream that is about to open; return its metadata."""
        call = self._new_call(rpc, None, math.inf)
        call.is_internal = False  # the application's watches and leases need the stream
        call.endpoint, call.headers = configured_url(endpoint), override(call.headers, own)
        for interceptor in self._user_interceptors:
            interceptor.on_stream(call)
        self.plaintext_guard.admit_metadata(call.headers)
        return call.headers

    def classify_stream_end(
        self,
        rpc: Rpc[Any, Any],
        subchannel: Subchannel,
        failed: AttemptFailed,
        started: float,
        token: Token | None = None,
    ) -> tuple[Failure, EtcdError]:
        """Classify the end of a stream, and fail over or invalidate its token if necessary.

        Returns:
            The failure to report to ``channel.done``, and the error for the stream's users.
        """
        state = CallState(rpc, Idempotency.IDEMPOTENT, started, math.inf)
        failure = classify(
            failed, time_left=False, rpc=rpc, has_served=subchannel.record.has_served
        )
        state.add(subchannel, failure)
        if token is not None and failure.text in TOKEN_REJECTIONS:
            self.reject(token, subchannel.url, failure.text)
        table = self._tracker.table
        if table.streams_fail_over:
            decision = table.judge(failure, rpc, state.kind)
            if decision in (RetryDecision.FAIL_OVER, RetryDecision.FAIL_OVER_AND_RAISE):
                self.channel.failed_over(subchannel, failure.failure)
        return failure.failure, self._tracker.error(state, self._clock())

    def reject(self, token: Token, endpoint: str, text: str = "") -> None:
        """Invalidate a token that a member rejected on a stream."""
        if self._auth is not None:
            self._auth.invalidate(token, endpoint, text, self._clock())
