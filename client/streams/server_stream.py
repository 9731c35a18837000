"""Streams with a single request, such as a snapshot: try endpoints until one starts to respond.

The responses show one member at one moment, so a stream that breaks later cannot be resumed.
"""

import math
from collections.abc import Callable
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
from ..runtime.flow import AttemptFailed, Flow, Metadata, Sleep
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
_NOT_BEGUN: Final = AttemptFailed(Code.DEADLINE_EXCEEDED, "no response arrived in time")

Prepare: TypeAlias = Callable[[Subchannel, Metadata, float], Flow[Metadata]]
"""A step before each attempt, with a time limit in seconds. It returns the stream's metadata, or
fails the attempt with AttemptFailed."""


class ServerStreamAttempt(StreamAttempt):
    """One attempt, which is canceled if its first response does not arrive in time."""

    has_begun = _timed_out = False

    def __init__(self, caller: Caller, rpc: Rpc[Any, Any]) -> None:
        super().__init__(caller, rpc)
        self._lock = environment.new_lock()

    def answered(self, response: Any = None) -> None:
        with self._lock:
            self.has_begun = True
        super().answered(response)

    def cancel_unless_begun(self) -> None:
        """Cancel the stream if no response has arrived yet."""
        with self._lock:
            self._timed_out = not self.has_begun
        if self._timed_out:
            self.cancel()

    @property
    def own_failure(self) -> AttemptFailed | None:
        """The failure if the client canceled the stream, or else None."""
        if self._timed_out:
            return _NOT_BEGUN
        return self.closed_failure if self.cancelled_here else None


class ServerStreamSource:
    """Chooses the endpoint of each attempt, and decides whether there is another one."""

    def __init__(
        self, caller: Caller, rpc: Rpc[Any, Any], endpoint: str | None, timeout: Duration | None
    ) -> None:
        self._rpc = rpc
        self._caller = caller
        self._endpoint = endpoint
        self._backoff = BackoffSequence(environment.new_random(), max_seconds=1.0)
        self._tried: list[str] = []
        self._token_rejections = TokenRejections()
        started = monotonic()
        allowed_seconds = caller.resolve_timeout(timeout)
        self._begin_by = started + allowed_seconds
        self._end_by = math.inf if timeout is None else started + allowed_seconds

    @property
    def left_seconds(self) -> float | None:
        """The stream's remaining time, or None for no limit."""
        left = max(0.0, self._end_by - monotonic())
        return None if left == math.inf else left

    @property
    def begin_seconds(self) -> float:
        """How long the first response may take, leaving time to try another endpoint."""
        left = max(MIN_BEGIN_SECONDS, self._begin_by - monotonic())
        is_only_one = self._endpoint is not None or self._caller.channel.size < 2
        return left if is_only_one else max(MIN_BEGIN_SECONDS, BEGIN_SHARE * left)

    @property
    def prepare_seconds(self) -> float:
        """How long :data:`Prepare` may take. Behind a proxy, a retry can reach another member."""
        return min(max(MIN_BEGIN_SECONDS, BEGIN_SHARE * self._left_to_begin), MAX_PREPARE_SECONDS)

    @property
    def is_picked(self) -> bool:
        """Whether the balancer chooses the endpoint."""
        return self._endpoint is None

    def pick(self, attempt: StreamAttempt) -> Flow[Subchannel]:
        """Choose the endpoint for an attempt, and get its token."""
        attempt.token = yield from self._caller.stream_token(self._rpc, self._left_to_begin)
        if self._endpoint is not None:
            try:
                subchannel = yield from reach(self._caller.channel, self._endpoint, self._begin_by)
            except KeyError:
                text = f"{self._endpoint} is not among the client's endpoints"
                raise InvalidArgument(text) from None
            # If the balancer keeps no connection there, this one was only just opened
            while (
                subchannel.handle is not None
                and not subchannel.handle.is_settled
                and self._may_begin
            ):
                yield Sleep(MIN_POLL_SECONDS)
            return subchannel
        subchannel = yield from self._caller.pick_for_stream(
            self._rpc, self._left_to_begin, tried=self._tried
        )
        self._tried.append(subchannel.url)
        return subchannel

    @property
    def _may_begin(self) -> bool:
        return monotonic() < self._begin_by

    @property
    def _left_to_begin(self) -> float:
        return self._caller.left(self._begin_by)

    def prepare_retry(self, error: EtcdError, request: Message, has_begun: bool) -> Flow[None]:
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
        if has_begun or not may_retry or now + delay > self._begin_by:
            explain_denial(error, request)
            raise error
        if delay:
            yield Sleep(delay)
