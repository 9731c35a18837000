"""Streams with a single request, such as a snapshot: try endpoints until one starts to respond.

The responses show one member at one moment, so a stream that breaks later cannot be resumed.
"""

from collections.abc import Callable
from math import inf
from typing import Any, Final, TypeAlias

from google.protobuf.message import Message

from ...base import environment
from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..arguments import Duration
from ..auth.token import TokenRejections
from ..channel.subchannel import Subchannel
from ..channel.targets import MIN_POLL_SECONDS, reach
from ..error_handler.advice import explain_denial
from ..error_handler.backoff import BackoffSequence
from ..error_handler.classification import is_about_token
from ..errors import (
    ConnectionLost,
    EtcdError,
    InvalidArgument,
    LearnerCannotServe,
    NoLeader,
    NotSent,
    TimedOut,
    Unavailable,
)
from ..interceptors.caller import Caller
from ..process.clock import monotonic
from ..runtime.flow import AttemptFailed, Flow, Metadata, Receive, Sleep, enters_chain
from .attempt import StreamAttempt

_TRY_ELSEWHERE: Final = (
    NotSent,
    TimedOut,
    ConnectionLost,
    Unavailable,
    NoLeader,
    LearnerCannotServe,
)
BEGIN_SHARE: Final = 0.4
"""The share of the remaining time that an endpoint gets to respond, if there are others to try."""
MIN_BEGIN_SECONDS: Final = 0.2
MAX_PREPARE_SECONDS: Final = 30.0
"""The limit for a stream without a timeout."""

Prepare: TypeAlias = Callable[[Subchannel, Metadata, float], Flow[Metadata]]
"""A step before each attempt, with a time limit in seconds. It returns the stream's metadata, or
fails the attempt with AttemptFailed."""


class ServerStream:
    """One such stream. A driver runs :meth:`open`, reads the rest, and calls :meth:`finish`."""

    def __init__(
        self,
        caller: Caller,
        rpc: Rpc[Any, Any],
        request: Message,
        endpoint: str | None,
        timeout: Duration | None,
    ) -> None:
        self._caller = caller
        self._rpc = rpc
        self._request = request
        self._endpoint = endpoint
        self._attempt = StreamAttempt(caller, rpc)
        self._backoff = BackoffSequence(environment.new_random(), max_seconds=1.0)
        self._tried: list[str] = []
        self._token_rejections = TokenRejections()
        self._begin_by = monotonic() + caller.resolve_timeout(timeout)
        self._end_by = inf if timeout is None else self._begin_by

    @enters_chain
    def open(self, prepare: Prepare | None) -> Flow[Any]:
        """Try endpoints until one responds. Return its first response, or None if it has none."""
        while True:
            subchannel = yield from self._pick()
            try:
                return (yield from self._begin(subchannel, prepare))
            except AttemptFailed as failed:
                error = self.finish(failed)
            assert error is not None
            yield from self._prepare_retry(error)

    @property
    def rest(self) -> Any:
        """The iterator over the responses after the first. It raises AttemptFailed."""
        return self._attempt.stream

    def finish(self, failed: AttemptFailed | None) -> EtcdError | None:
        """End the current attempt, and return its error if it has failed."""
        attempt, self._attempt = self._attempt, StreamAttempt(self._caller, self._rpc)
        if failed is not None:
            failed = attempt.closed_failure if attempt.moved else failed.with_traceback(None)
        attempt.cancel()
        attempt.stream = None  # a reference would keep the gRPC channel alive
        if error := attempt.finish(failed):
            explain_denial(error, self._request)
        return error

    def _pick(self) -> Flow[Subchannel]:
        """Choose the endpoint for an attempt, and get its token."""
        caller, begin_by = self._caller, self._begin_by
        self._attempt.token = yield from caller.stream_token(self._rpc, caller.left(begin_by))
        if self._endpoint is None:
            subchannel = yield from caller.pick_for_stream(
                self._rpc, caller.left(begin_by), tried=self._tried
            )
            self._tried.append(subchannel.url)
            return subchannel
        try:
            subchannel = yield from reach(caller.channel, self._endpoint, begin_by)
        except KeyError:
            raise InvalidArgument(f"{self._endpoint} is not among the client's endpoints") from None
        # If the balancer keeps no connection there, this one was only just opened
        while (
            subchannel.handle is not None
            and not subchannel.handle.is_settled
            and monotonic() < begin_by
        ):
            yield Sleep(MIN_POLL_SECONDS)
        return subchannel

    def _begin(self, subchannel: Subchannel, prepare: Prepare | None) -> Flow[Any]:
        """Send the request, and wait for the first response. Raises AttemptFailed."""
        attempt, is_picked = self._attempt, self._endpoint is None
        attempt.attach(subchannel, attempt.cancel_if_client_closed, picked=is_picked)
        metadata = attempt.metadata()
        if prepare is not None:  # behind a proxy, even the only endpoint has other members to try
            seconds = min(self._share_of_time(BEGIN_SHARE), MAX_PREPARE_SECONDS)
            metadata = yield from prepare(subchannel, metadata, seconds)
        timeout = None if self._end_by == inf else max(0.0, self._end_by - monotonic())
        attempt.stream = subchannel.connection.stream(
            self._rpc, metadata, timeout, only=self._request
        )
        has_others = is_picked and self._caller.channel.size > 1
        seconds = self._share_of_time(BEGIN_SHARE if has_others else 1.0)
        response = yield Receive(attempt.stream, seconds, attempt.expire)
        if response is not None:
            attempt.answered()
        return response

    def _share_of_time(self, share: float) -> float:
        """Return a share of the seconds that remain until the stream must have begun."""
        return max(MIN_BEGIN_SECONDS, share * (self._begin_by - monotonic()))

    def _prepare_retry(self, error: EtcdError) -> Flow[None]:
        """Wait before the next attempt, or raise the error if there is none."""
        now = monotonic()
        if self._caller.credentials is not None and is_about_token(error):
            may_retry = self._token_rejections.add(now)
            delay = self._token_rejections.pause_seconds
            if now + delay > self._begin_by and not self._token_rejections.is_persistent:
                text = "nothing was sent: no token came in time"
                raise NotSent(text, code=Code.DEADLINE_EXCEEDED, rpc=self._rpc.path) from error
        else:
            self._token_rejections.clear()
            may_retry = isinstance(error, _TRY_ELSEWHERE)
            delay = self._backoff.next_seconds()
        if not may_retry or now + delay > self._begin_by:
            raise error
        if delay:
            yield Sleep(delay)
