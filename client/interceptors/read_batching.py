"""The link that sends concurrent gets as one read-only transaction, for ``batch_reads``.

A get that starts while another is in progress becomes the *sender* of a batch. It lets the threads
or tasks that are ready join, closes the batch, and passes it to the rest of the chain.

Rule 1: a batch is closed before anything is sent, so every read is executed after it was called.
Rule 2: a get that the batch does not settle is sent by itself. That isolates a forbidden or huge
key, and makes the others independent of the sender's cancellation and deadline.
Rule 3: batching ends for good once a server turns out to be unfit for it.
"""

from collections.abc import Hashable
from copy import copy
from functools import partial
from math import frexp, inf
from typing import Any, Final

from ...base import environment
from ...protos.errors import BY_TEXT, TOO_MANY_OPS, Code
from ...protos.etcdserverpb import RangeResponse, TxnRequest
from ...protos.rpcs import KV_RANGE, KV_TXN
from ..channel.checks.health import find_version
from ..error_handler.decision import Idempotency
from ..error_handler.request_kinds import CRASHING_VERSIONS, pick_info_of
from ..errors import (
    CallError,
    ConnectionLost,
    LearnerCannotServe,
    NoLeader,
    NotSent,
    StaleRead,
    TimedOut,
    TooManyRequests,
    Unauthenticated,
    Unavailable,
)
from ..platforms import is_gil_enabled
from ..process.shared_work import Latch, shared_work
from ..runtime.flow import DEADLINE_TEXT, AwaitLatch, Flow, LetOthersRun
from .api import Interceptor, Proceed
from .call import Call
from .tracker import AttemptTracker

MAX_GETS: Final = 64
"""The size limit of a batch. With several batches in flight, client and server work in parallel."""
SAME_DEADLINE_SECONDS: Final = 0.05
"""A get whose deadline is at most this much after the sender's would fail in the same way."""
SINGLY_SECONDS: Final = 60.0
"""The period without batching for gets whose batch would probably fail again. It applies to the
keys of a batch that timed out, of which one may be too large for the link. It also applies to all
serializable gets after a learner, which serves no transactions, has rejected a batch."""
MAX_SUSPECTS: Final = 1024
_SHARED_ERRORS: Final = (
    ConnectionLost,
    NoLeader,
    NotSent,
    StaleRead,
    TimedOut,
    TooManyRequests,
    Unauthenticated,
    Unavailable,
)
"""Errors that another request would only repeat, or that leave no time for one."""


class _Batch:
    """The gets of one transaction. The first is the sender."""

    def __init__(self, sender: Call) -> None:
        self.gets = [sender]
        self.ended = Latch()
        self.wait = AwaitLatch(self.ended, inf)
        self.transaction: Call | None = None
        self.responses: list[RangeResponse] = []
        self.error: CallError | None = None


class ReadBatchingInterceptor(Interceptor):
    """Merges the reads of single keys for a client with all its views and namespaces."""

    def __init__(self, tracker: AttemptTracker) -> None:
        self._tracker = tracker
        # The garbage collector may finalize a flow while the lock is held
        self._lock = environment.current().new_rlock()
        self._in_progress: set[Call] = set()
        self._open: dict[Hashable, _Batch] = {}
        self._max_gets = MAX_GETS
        self._learner_until = self._suspects_until = -inf
        self._suspects: set[bytes] = set()
        """The keys of the batches that have timed out recently."""
        self._asked_for_version: set[str] = set()

    def intercept(self, call: Call, proceed: Proceed) -> Flow[Any]:
        request = call.request
        if call.rpc is not KV_RANGE or request.range_end or request.revision or call.target:
            return proceed(call)
        if call.started < self._learner_until and request.serializable:
            return proceed(call)
        if call.started < self._suspects_until and request.key in self._suspects:
            return proceed(call)
        return self._get(call, proceed)

    def _get(self, call: Call, proceed: Proceed) -> Flow[Any]:
        is_alone = not self._in_progress or self._max_gets < 2
        self._in_progress.add(call)
        try:
            if is_alone:
                response = yield from proceed(call)
                self._check_version(call)
                return response
            group = _group_of(call)
            batch, index = self._join(group, call)
            if index:
                # A timer is costly, and the batch ends by the sender's deadline anyway
                is_earlier = call.deadline < batch.gets[0].deadline
                yield AwaitLatch(batch.ended, call.time_left) if is_earlier else batch.wait
                call.waits |= batch.gets[0].waits
            else:
                yield from self._send(group, batch, proceed)
            if batch.responses and (transaction := batch.transaction):
                call.endpoint, call.attempt = transaction.endpoint, transaction.attempt
                return batch.responses[index]
            if error := self._error_of(call, batch):
                raise error
            return (yield from proceed(call))
        finally:
            self._in_progress.discard(call)

    def _join(self, group: Hashable, call: Call) -> tuple[_Batch, int]:
        """Add a get to its group's open batch or to a new one. Return that, and the position."""
        with self._lock:
            batch = self._open.get(group)
            if batch is None or len(batch.gets) >= self._max_gets:
                batch = self._open[group] = _Batch(call)
            else:
                batch.gets.append(call)
            return batch, len(batch.gets) - 1

    def _close(self, group: Hashable, batch: _Batch) -> None:
        with self._lock:
            if self._open.get(group) is batch:
                del self._open[group]

    def _end(self, group: Hashable, batch: _Batch) -> None:
        self._close(group, batch)
        batch.ended.set()

    def _send(self, group: Hashable, batch: _Batch, proceed: Proceed) -> Flow[None]:
        """Let other gets join, and execute the batch if any did."""
        try:
            with shared_work(partial(self._end, group, batch)):
                yield LetOthersRun()
                self._close(group, batch)
                if len(batch.gets) > 1:
                    batch.transaction = _transaction_of(batch.gets)
                    response = yield from proceed(batch.transaction)
                    if len(response.responses) == len(batch.gets):  # an interceptor may change it
                        batch.responses = _split(response)
        except _SHARED_ERRORS as error:
            batch.error = error.with_traceback(None)
            if isinstance(error, TimedOut):
                self._suspect(batch.gets)
        except CallError as error:
            if error.text == TOO_MANY_OPS.text:
                self._max_gets = min(self._max_gets, len(batch.gets) // 2)
            elif isinstance(error, LearnerCannotServe):
                self._learner_until = batch.gets[0].clock() + SINGLY_SECONDS
            elif _is_unsupported(error):
                self._max_gets = 1
        finally:
            self._end(group, batch)
        if batch.transaction is not None:
            self._check_version(batch.transaction)

    def _check_version(self, call: Call) -> None:
        """Ask each endpoint for its version once, after it has been sent a get or a batch."""
        subchannel = getattr(call, "subchannel", None)  # only a first attempt sets it
        if subchannel is not None and (url := subchannel.url) not in self._asked_for_version:
            self._asked_for_version.add(url)
            then = partial(self._on_version, url)
            self._tracker.channel.checks.start(find_version, subchannel, then, lambda _: None)

    def _on_version(self, url: str, version: str | None) -> None:
        if version is None:
            self._asked_for_version.discard(url)
        elif version in CRASHING_VERSIONS:
            self._max_gets = 1

    def _suspect(self, gets: list[Call]) -> None:
        now = gets[0].clock()
        if now >= self._suspects_until or len(self._suspects) >= MAX_SUSPECTS:
            self._suspects = set()
        self._suspects.update(get.request.key for get in gets)
        self._suspects_until = now + SINGLY_SECONDS

    def _error_of(self, call: Call, batch: _Batch) -> Exception | None:
        """Return the error of a get that has no response, or None to send the get by itself."""
        transaction = batch.transaction
        if batch.error and call.deadline <= batch.gets[0].deadline + SAME_DEADLINE_SECONDS:
            error = copy(batch.error)
        elif call.time_left > 0 and batch.ended.is_set:
            return None
        elif transaction is not None and transaction.attempt:
            error = TimedOut(DEADLINE_TEXT, code=Code.DEADLINE_EXCEEDED)
            error.endpoint, error.attempts = transaction.endpoint, transaction.attempt
        else:
            return self._tracker.error(self._tracker.state_of(call), call.clock())
        error.rpc, error.elapsed_seconds = KV_RANGE.path, call.elapsed
        call.endpoint, call.attempt = error.endpoint, error.attempts
        return error


def _is_unsupported(error: CallError) -> bool:
    """Return whether a server has rejected the transaction itself, as kine does and etcd never."""
    return error.code in (Code.INVALID_ARGUMENT, Code.UNIMPLEMENTED) and error.text not in BY_TEXT


def _group_of(call: Call) -> Hashable:
    """Return what the gets of a batch must have in common. Credentials are part of the metadata.

    Their timeouts differ by less than a factor of two, because the timeout paces the retries.
    """
    options, seconds = call.options, call.deadline - call.started
    return (
        call.headers if call.untraced_headers is None else call.untraced_headers,
        call.request.serializable,
        seconds if seconds == inf else frexp(seconds * 1.1)[1],  # no boundary at 1, 2 or 4 s
        id(options.retry_policy),
        options.endpoint_timeout,
    )


def _transaction_of(gets: list[Call]) -> Call:
    """Return the call for a batch, which is routed, hedged and retried like the sender's get."""
    request = TxnRequest()
    add = request.success.add
    for get in gets:
        add().request_range.CopyFrom(get.request)
    call = copy(gets[0])
    call.pick_info = pick_info_of(KV_RANGE, call.request, call.consistency)
    call.rpc, call.request = KV_TXN, request
    call.idempotency, call.is_batch = Idempotency.IDEMPOTENT, True
    return call


def _split(transaction: Any) -> list[RangeResponse]:
    """Return the response to each get."""
    header, responses = transaction.header, [op.response_range for op in transaction.responses]
    for response in responses:
        response.header.CopyFrom(header)
    # Each caller may change its response, and the parts of a message share an allocator
    return responses if is_gil_enabled() else list(map(copy, responses))
