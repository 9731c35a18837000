"""Where a snapshot comes from: one endpoint after the other, until one begins to send it.

A snapshot is of one member at one moment, so a stream that breaks later cannot be resumed.
"""

from __future__ import annotations

import math
import threading
from random import Random
from typing import Final

from ...protos.errors import Code
from ...protos.rpcs import MAINTENANCE_SNAPSHOT
from ..channel.channel import MIN_POLL_SECONDS
from ..channel.credentials import TokenRejections
from ..channel.subchannel import Subchannel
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
from ..runtime.clock import monotonic
from ..runtime.flow import CallFailed, Flow, Sleep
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
"""The share of the time left that an endpoint has to begin, if there are others to try."""
MIN_BEGIN_SECONDS: Final = 0.2
_NOT_BEGUN: Final = CallFailed(Code.DEADLINE_EXCEEDED, "no byte of the snapshot arrived in time")


class SnapshotAttempt(StreamAttempt):
    """One attempt to receive a snapshot, which is cancelled if it does not begin in time."""

    _begun = _timed_out = False

    def __init__(self, call: Caller) -> None:
        super().__init__(call, MAINTENANCE_SNAPSHOT)
        self._lock = threading.Lock()

    def answered(self) -> None:
        with self._lock:
            self._begun = True
        super().answered()

    def cancel_unless_begun(self) -> None:
        """Cancel it if no byte has arrived yet."""
        with self._lock:
            self._timed_out = not self._begun
        if self._timed_out:
            self.cancel()

    @property
    def own_failure(self) -> CallFailed | None:
        """The failure if this client cancelled it; None: it did not."""
        if self._timed_out:
            return _NOT_BEGUN
        return self.closed_failure if self.cancelled_here else None


class SnapshotSource:
    """Chooses the endpoint of each attempt, and decides whether there is another one."""

    def __init__(self, call: Caller, endpoint: str | None, timeout: float | None) -> None:
        self._call = call
        self._endpoint = endpoint
        self._pauses = BackoffSequence(Random(), first_seconds=0.05, most_seconds=1.0)
        self._tried: list[str] = []
        self._refusals = TokenRejections()
        started = monotonic()
        allowed_seconds = call.resolve_timeout(timeout)
        self._begin_by = started + allowed_seconds
        self._end_by = math.inf if timeout is None else started + allowed_seconds

    @property
    def left_seconds(self) -> float | None:
        """How long the stream may take from now on; None: without limit."""
        left = max(0.0, self._end_by - monotonic())
        return None if left == math.inf else left

    @property
    def begin_seconds(self) -> float:
        """How long the first byte may take, so that there is time to try another endpoint."""
        left = max(MIN_BEGIN_SECONDS, self._begin_by - monotonic())
        is_only_one = self._endpoint is not None or self._call.channel.size < 2
        return left if is_only_one else max(MIN_BEGIN_SECONDS, BEGIN_SHARE * left)

    @property
    def is_picked(self) -> bool:
        """Whether the balancer chooses the endpoint, not the caller."""
        return self._endpoint is None

    def place(self, attempt: StreamAttempt) -> Flow[Subchannel]:
        """Choose the endpoint for an attempt, and get its token."""
        attempt.token = yield from self._call.token_of_stream(
            MAINTENANCE_SNAPSHOT, self._left_to_begin
        )
        if self._endpoint is not None:
            try:
                subchannel = yield from self._call.channel.reached(self._endpoint, self._begin_by)
            except KeyError:
                text = f"{self._endpoint} is not among the client's endpoints"
                raise InvalidArgument(text) from None
            # Where the balancer keeps no connection, this one has only just been opened
            while (
                subchannel.handle is not None
                and not subchannel.handle.is_settled
                and self._may_begin
            ):
                yield Sleep(MIN_POLL_SECONDS)
            return subchannel
        subchannel = yield from self._call.place(
            MAINTENANCE_SNAPSHOT, self._left_to_begin, tried=self._tried
        )
        self._tried.append(subchannel.url)
        return subchannel

    @property
    def _may_begin(self) -> bool:
        return monotonic() < self._begin_by

    @property
    def _left_to_begin(self) -> float:
        return max(0.001, self._begin_by - monotonic())

    def prepare_retry(self, error: EtcdError, received_bytes: int) -> Flow[None]:
        """Wait before the next attempt, or raise the error if there is none."""
        now = monotonic()
        if self._call.credentials is not None and is_about_token(error):
            may_retry = self._refusals.add(now)
            pause_seconds = self._refusals.pause_seconds
        else:
            self._refusals.clear()
            may_retry = isinstance(error, _TRY_ELSEWHERE)
            pause_seconds = self._pauses.next_seconds()
        if received_bytes or not may_retry or now + pause_seconds > self._begin_by:
            raise error
        if pause_seconds:
            yield Sleep(pause_seconds)
