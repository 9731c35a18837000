"""The state machines of ``get_many``, ``put_many`` and ``delete_many``.

A driver fills the queue, runs the flow of each batch that :meth:`BulkOperation.take` returns, and
passes the outcome to :meth:`BulkOperation.settle`. :class:`.AsyncBulk` documents the arguments.
"""

import marshal
import zlib
from collections.abc import Callable, Iterable
from functools import partial
from typing import Any, Final, TypeAlias

from ...balancers.api import Consistency
from ...protos.errors import TOO_MANY_OPS
from ...protos.etcdserverpb import TxnRequest, TxnResponse
from ...protos.rpcs import KV_TXN
from .. import arguments
from ..arguments import Duration, Ttl
from ..bulk_results import DeleteManyResult, GetManyResult, PutManyResult
from ..error_handler.decision import Idempotency
from ..error_handler.retry_modes import Retry
from ..errors import (
    AnswerLost,
    BulkWriteError,
    Compacted,
    FutureRevision,
    InvalidArgument,
    Refused,
    ReplyTooLarge,
    RequestTooLarge,
    TimedOut,
)
from ..interceptors.attempts import promises_no_change
from ..interceptors.caller import Caller
from ..keys import LeaseLike, to_lease_id
from ..results import KeyValue
from ..runtime.flow import Flow
from .batching import MAX_BATCH_BYTES, MAX_TXN_OPS, Batch, BatchQueue, Item
from .bulk_input import BulkInput
from .bulk_window import MIN_WINDOW_BYTES, Flight, LeasePace, Window
from .lease import to_ttl, write_on_new_lease
from .plain_reads import needs_plain_reads, read_plainly

Operation: TypeAlias = Callable[[Caller], Flow[TxnResponse]]
Outcome: TypeAlias = TxnResponse | Exception

MAX_CONCURRENCY: Final = 128
"""The blocking client needs a thread for each batch in flight."""
RESPONSE_BYTES: Final = 4 * 2**20
"""The response size that read batches aim to stay below."""
KEY_VALUE_BYTES: Final = 96
"""An upper bound on the header, revisions and framing of one key in a response."""
FIRST_READ_KEYS: Final = 16
"""The size of the first read batch, which is sent before the size of the values is known."""
MAX_RESTARTS: Final = 3
"""The number of times that a read starts over after a compaction."""


class BulkOperation[Result]:
    """The scheduling that all bulk operations share.

    After the first failure, no batch is started, and the batches in flight run to completion.
    """

    has_values = False
    """Whether the input consists of key-value pairs instead of keys."""
    _timeout_remedy = "raise timeout"

    def __init__(
        self,
        caller: Caller,
        given: Any,
        batch_size: int,
        concurrency: int,
        timeout: Duration | None,
    ) -> None:
        self._batch_size = arguments.whole_number("batch_size", batch_size, 1, 2**31)
        self._concurrency = arguments.whole_number("concurrency", concurrency, 1, MAX_CONCURRENCY)
        self._timeout_seconds = caller.resolve_timeout(timeout)
        self._prefix_bytes = len(caller.full_key(b""))
        self._queue = BatchQueue(self._batch_size, self._prefix_bytes)
        self._request_bytes = MAX_BATCH_BYTES
        """The size of the largest request that the server is assumed to accept."""
        self._window = Window(self._timeout_seconds)
        self._resize_batches()
        self._in_flight: set[Batch] = set()
        self.error: Exception | None = None
        """The first failure."""
        self.done = 0
        """The number of items that are complete."""
        self.input = BulkInput(given, self._queue, has_values=self.has_values)

    @property
    def needs_input(self) -> bool:
        """Whether the driver should consume more of the input."""
        return self.error is None and self._queue.has_room

    @property
    def must_wait(self) -> bool:
        """Whether nothing can happen until a batch ends, given that ``take`` returned None."""
        return bool(self._in_flight) and not self.needs_input

    @property
    def is_sequential(self) -> bool:
        """Whether the only batch in flight must end before another can start."""
        return len(self._in_flight) == 1 and (self._max_batches == 1 or self._queue.is_drained)

    @property
    def is_finished(self) -> bool:
        """Whether no batch is in flight, and none will follow."""
        return not self._in_flight and (self.error is not None or self._queue.is_drained)

    def take(self) -> tuple[Batch, Operation] | None:
        """Return the next batch and the operation that sends it, if a batch may start now."""
        if self.error is not None or len(self._in_flight) >= self._max_batches:
            return None
        if (batch := self._queue.take(self._may_start)) is None:
            return None
        self._in_flight.add(batch)
        flight = self._window.start(batch, self._expected_bytes(batch))
        return batch, partial(_timed, self._operation(batch), flight)

    def settle(self, batch: Batch, outcome: Outcome) -> None:
        """Record the response to a batch, or the error that ended it."""
        self._record(batch, outcome)
        self._in_flight.remove(batch)
        self._window.end(batch)

    def _record(self, batch: Batch, outcome: Outcome) -> None:
        if not isinstance(outcome, Exception):
            self._succeeded(batch, outcome)
            self._resize_batches()
        elif len(batch.values) > 1 and self._lower_limits(batch, outcome):
            self._queue.put_back(batch.start, batch.items, len(batch.items) // 2)
        else:
            if isinstance(outcome, TimedOut):
                limit = f"each batch has {self._timeout_seconds:g} s"
                hint = f"{limit}, so on a slow link {self._timeout_remedy}"
                outcome.advice = f"{outcome.advice}; {hint}" if outcome.advice else hint
            self._failed(batch, outcome)

    def fail(self, error: Exception) -> None:
        """Start no more batches."""
        if self.error is None:
            self.error = error

    def report(self, reason: BaseException) -> BulkWriteError | None:
        """Return the state of each item of a stopped write. A read has nothing to report."""
        return None

    def result(self) -> Result:
        """Return the result of a finished operation, or raise its error."""
        if self.error is None:
            return self._result()
        if report := self.report(self.error):
            raise report from self.error
        raise self.error

    def _lower_limits(self, batch: Batch, error: Exception) -> bool:
        """Adapt to a server with lower limits. Return whether the batch was too large."""
        queue = self._queue
        if isinstance(error, RequestTooLarge):
            self._request_bytes = min(self._request_bytes, batch.size_bytes // 2)
            queue.max_bytes = min(queue.max_bytes, self._request_bytes)
        elif isinstance(error, Refused) and error.text == TOO_MANY_OPS.text:
            self._batch_size = min(self._batch_size, len(batch.values) // 2)
            queue.max_items = min(queue.max_items, self._batch_size)
        else:
            return False
        return True

    @property
    def _max_batches(self) -> int:
        """The number of batches that may be in flight."""
        return self._concurrency

    def _resize_batches(self) -> None:
        """Fit the next batches to the window."""
        self._queue.max_bytes = min(self._request_bytes, self._window.limit_bytes)

    def _expected_bytes(self, batch: Batch) -> int:
        """Return the share of the window that a batch needs."""
        return batch.size_bytes

    def _may_start(self, batch: Batch) -> bool:
        return self._window.admits(self._expected_bytes(batch))

    def _operation(self, batch: Batch) -> Operation:
        """Return the operation for a batch. It may run on another thread."""
        raise NotImplementedError

    def _succeeded(self, batch: Batch, response: TxnResponse) -> None:
        raise NotImplementedError

    def _failed(self, batch: Batch, error: Exception) -> None:
        raise NotImplementedError

    def _result(self) -> Result:
        raise NotImplementedError


def _timed(operation: Operation, flight: Flight, caller: Caller) -> Flow[TxnResponse]:
    """Measure a batch where it runs, because a slow iterator or callback delays ``settle``."""
    started = caller.now()
    response = yield from operation(caller)
    flight.seconds = caller.now() - started
    return response


class GetMany(BulkOperation[GetManyResult]):
    """A read of many keys at one revision.

    The first batch is sent alone. Its response pins the revision and shows the size of the values.
    After a timeout, the read continues with a single key, and the batches double from there.
    """

    def __init__(
        self,
        caller: Caller,
        keys: Any,
        *,
        revision: int,
        serializable: bool,
        batch_size: int | None,
        concurrency: int,
        timeout: Duration | None,
        max_receive_bytes: int | None = None,
    ) -> None:
        self._requested_revision = arguments.revision("revision", revision)
        self._serializable = arguments.flag("serializable", serializable)
        self._response_bytes = RESPONSE_BYTES
        if max_receive_bytes is not None:
            self._response_bytes = min(RESPONSE_BYTES, max_receive_bytes // 2)
        self._revision = 0
        """The pinned revision, or 0 until the first batch has been read."""
        self._read: dict[int, tuple[list[Item], dict[bytes, KeyValue]]] = {}
        """The items of each completed batch and the keys that it found, by position."""
        self._outdated: set[Batch] = set()
        """The batches in flight that read at a revision from before the last restart."""
        self._restarts = 0
        self._key_bytes = MIN_WINDOW_BYTES // FIRST_READ_KEYS
        """The expected size of one key with its value."""
        self._min_key_bytes = 0
        """A lower bound on ``_key_bytes`` after a timeout. Each response halves it."""
        size = MAX_TXN_OPS if batch_size is None else batch_size
        super().__init__(caller, keys, size, concurrency, timeout)

    def _record(self, batch: Batch, outcome: Outcome) -> None:
        is_minimal = len(batch.values) == 1 and self._window[batch].is_alone
        if batch in self._outdated:
            self._outdated.remove(batch)
            self._queue.put_back(batch.start, batch.items)
        elif isinstance(outcome, TimedOut) and not is_minimal:
            self._window.reset()
            self._key_bytes = self._min_key_bytes = MIN_WINDOW_BYTES
            self._resize_batches()
            self._queue.put_back(batch.start, batch.items)
        else:
            super()._record(batch, outcome)

    def _resize_batches(self) -> None:
        super()._resize_batches()
        fitting = self._window.limit_bytes // self._key_bytes
        if self._revision:  # until then, the size of a key is only a guess
            fitting = min(fitting, self._response_bytes // self._key_bytes)
        self._queue.max_items = max(1, min(self._batch_size, fitting))

    def _expected_bytes(self, batch: Batch) -> int:
        return max(batch.size_bytes, len(batch.values) * self._key_bytes)

    @property
    def _max_batches(self) -> int:
        return self._concurrency if self._revision else 1

    def _operation(self, batch: Batch) -> Operation:
        # Plain reads pin the revision within the first batch already
        is_existing_revision = self._revision or not self._requested_revision
        return partial(
            _read_later_batch if is_existing_revision and self._serializable else _read_batch,
            keys=batch.values,
            revision=self._revision or self._requested_revision,
            serializable=self._serializable,
            timeout=self._timeout_seconds,
        )

    def _succeeded(self, batch: Batch, response: TxnResponse) -> None:
        revision = self._revision or self._requested_revision or response.header.revision
        found: dict[bytes, KeyValue] = {}
        size_bytes = len(batch.values) * (KEY_VALUE_BYTES + self._prefix_bytes)
        for key, op in zip(batch.values, response.responses, strict=True):
            if kvs := op.response_range.kvs:
                kv = found[key] = KeyValue.of(kvs[0], revision)
                size_bytes += len(key) + len(kv.value)
        self._revision = revision
        self._read[batch.start] = batch.items, found
        self.done += len(batch.items)
        self._min_key_bytes //= 2
        self._key_bytes = max(size_bytes // len(batch.values), self._min_key_bytes)
        self._window.delivered(batch, max(size_bytes, batch.size_bytes))

    def _lower_limits(self, batch: Batch, error: Exception) -> bool:
        if not isinstance(error, ReplyTooLarge):
            return super()._lower_limits(batch, error)
        # Only until the next response, because the following values may be small
        self._queue.max_items = min(self._queue.max_items, len(batch.values) // 2)
        return True

    def _failed(self, batch: Batch, error: Exception) -> None:
        may_restart = not self._requested_revision and self._restarts < MAX_RESTARTS
        if not may_restart or not isinstance(error, Compacted):
            self.fail(error)
            return
        # The application cannot start over by itself if its iterator is partly consumed
        self._restarts += 1
        self._revision = self.done = 0
        self._outdated = self._in_flight - {batch}
        for start, (items, _) in sorted(self._read.items()):
            self._queue.put_back(start, items)
        self._queue.put_back(batch.start, batch.items)
        self._read.clear()

    def _result(self) -> GetManyResult:
        found: dict[bytes, KeyValue] = {}
        missing: dict[bytes, None] = {}
        for _, (items, kvs) in sorted(self._read.items()):
            found |= kvs
            if len(kvs) < len(items):
                missing |= {key: None for key, _ in items if key not in kvs}
        return GetManyResult(self._revision, tuple(missing), found)


def _read_batch(
    caller: Caller, keys: Iterable[bytes], revision: int, serializable: bool, timeout: float
) -> Flow[TxnResponse]:
    request = TxnRequest()
    add = request.success.add
    for key in keys:
        read = add().request_range
        read.key, read.revision, read.serializable = key, revision, serializable
    need = Consistency.ANY_MEMBER if serializable else Consistency.QUORUM
    deadline = caller.deadline(timeout)
    if (yield from needs_plain_reads(caller, deadline)):
        reads = [op.request_range for op in request.success]
        return (yield from read_plainly(caller, reads, need, deadline))
    kind = Idempotency.IDEMPOTENT
    return (yield from caller.invoke(KV_TXN, request, caller.left(deadline), need=need, kind=kind))


def _read_later_batch(
    caller: Caller, keys: Iterable[bytes], revision: int, serializable: bool, timeout: float
) -> Flow[TxnResponse]:
    """Read at a revision that exists, even if the first member tried has not reached it."""
    deadline = caller.deadline(timeout)
    try:
        return (yield from _read_batch(caller, keys, revision, serializable, timeout))
    except FutureRevision:
        return (yield from _read_batch(caller, keys, revision, False, caller.left(deadline)))


class _BulkWrite[Result](BulkOperation[Result]):
    """A write that keeps track of each item's outcome.

    A batch waits while another batch with one of its keys is in flight, and batches start in input
    order. The writes to each key are therefore applied in input order.
    """

    _timeout_remedy = "raise timeout, or lower batch_size and concurrency"

    def __init__(
        self,
        caller: Caller,
        given: Any,
        *,
        retry: Retry | None,
        batch_size: int | None,
        concurrency: int,
        timeout: Duration | None,
    ) -> None:
        self._retry: Retry = caller.retry_of(retry)
        if batch_size is None:  # an exactly-once write needs one operation for its marker
            batch_size = MAX_TXN_OPS - (self._retry == "exactly_once")
        self._revision = 0
        self._written: dict[int, bytes] = {}
        """The keys of each applied batch, by position. They are compressed, because the input may
        be much larger than the memory that the application wants to spend."""
        self._unknown: list[Batch] = []
        super().__init__(caller, given, batch_size, concurrency, timeout)

    def _may_start(self, batch: Batch) -> bool:
        keys = batch.values.keys()
        is_free = all(keys.isdisjoint(other.values) for other in self._in_flight)
        return is_free and super()._may_start(batch)

    def _operation(self, batch: Batch) -> Operation:
        return partial(self._write, batch)

    def _write(self, batch: Batch, caller: Caller) -> Flow[TxnResponse]:
        return self._send(caller, self._request(batch), self._timeout_seconds)

    def _send(self, caller: Caller, request: TxnRequest, seconds: float) -> Flow[TxnResponse]:
        kind = Idempotency.NON_IDEMPOTENT
        return caller.invoke(KV_TXN, request, seconds, kind=kind, retry=self._retry)

    def _request(self, batch: Batch) -> TxnRequest:
        raise NotImplementedError

    def _succeeded(self, batch: Batch, response: TxnResponse) -> None:
        self._applied(batch, response.header.revision)
        self._window.delivered(batch, batch.size_bytes)

    def _applied(self, batch: Batch, revision: int) -> None:
        keys = [key for key, _ in batch.items]
        self._written[batch.start] = zlib.compress(marshal.dumps(keys), 1)
        self._revision = max(self._revision, revision)
        self.done += len(keys)

    def _failed(self, batch: Batch, error: Exception) -> None:
        self.fail(error)
        if isinstance(error, AnswerLost):
            self._applied(batch, error.revision)
        elif promises_no_change(error):
            self._queue.put_back(batch.start, batch.items)
        else:
            self._unknown.append(batch)

    def report(self, reason: BaseException) -> BulkWriteError:
        written: list[bytes] = []
        for _, packed in sorted(self._written.items()):
            written += marshal.loads(zlib.decompress(packed))
        unknown = [(batch.start, batch.items) for batch in (*self._unknown, *self._in_flight)]
        not_written = list(self._queue.waiting())
        unfinished = _in_order([*unknown, *not_written])
        return BulkWriteError(
            f"{type(reason).__name__}: {reason}".removesuffix(": "),
            written=written,
            not_written=[key for key, _ in _in_order(not_written)],
            unknown=[key for key, _ in _in_order(unknown)],
            unfinished=unfinished if self.has_values else [key for key, _ in unfinished],
            exhausted=self._queue.is_closed,
            unread=self.input.unread,
        )


def _in_order(runs: Iterable[tuple[int, Iterable[Item]]]) -> list[Item]:
    return [item for _, items in sorted(runs, key=lambda run: run[0]) for item in items]


class PutMany(_BulkWrite[PutManyResult]):
    """A write of many key-value pairs."""

    has_values = True

    def __init__(
        self,
        caller: Caller,
        items: Any,
        *,
        lease: LeaseLike | None,
        ttl: Ttl | None = None,
        **options: Any,
    ) -> None:
        if ttl is not None and lease is not None:
            raise InvalidArgument("ttl cannot be combined with lease")
        self._lease_id = to_lease_id(lease)
        self._ttl_seconds = None if ttl is None else to_ttl(ttl)
        self._pace: LeasePace | None = None
        super().__init__(caller, items, **options)
        if self._lease_id:  # an input that fits into one batch stays atomic
            self._pace = LeasePace(self._batch_size)

    def _may_start(self, batch: Batch) -> bool:
        is_admitted = self._pace is None or self._pace.has_room()
        return is_admitted and super()._may_start(batch)

    def _operation(self, batch: Batch) -> Operation:
        if self._ttl_seconds is not None:
            return partial(self._write_with_ttl, batch, self._ttl_seconds)
        if self._pace is not None:
            self._pace.start(batch, len(batch.values))
        return super()._operation(batch)

    def _write_with_ttl(self, batch: Batch, ttl_seconds: int, caller: Caller) -> Flow[TxnResponse]:
        """Give a batch its own lease, whose TTL starts just before the write."""

        def write(lease_id: int, seconds: float) -> Flow[TxnResponse]:
            return self._send(caller, _puts(batch, lease_id), seconds)

        return write_on_new_lease(caller, ttl_seconds, self._timeout_seconds, write)

    def _record(self, batch: Batch, outcome: Outcome) -> None:
        if self._pace is not None:
            has_failed = isinstance(outcome, Exception)
            self._pace.end(batch, None if has_failed else self._window[batch].seconds)
        super()._record(batch, outcome)

    def _resize_batches(self) -> None:
        super()._resize_batches()
        if self._pace is not None:
            self._queue.max_items = min(self._batch_size, self._pace.limit)

    def _request(self, batch: Batch) -> TxnRequest:
        return _puts(batch, self._lease_id)

    def _result(self) -> PutManyResult:
        return PutManyResult(self._revision, self.done)


def _puts(batch: Batch, lease_id: int) -> TxnRequest:
    request = TxnRequest()
    add = request.success.add
    for key, value in batch.values.items():
        put = add().request_put
        put.key, put.value, put.lease = key, value, lease_id
    return request


class DeleteMany(_BulkWrite[DeleteManyResult]):
    """A deletion of many keys."""

    _deleted = 0

    def _request(self, batch: Batch) -> TxnRequest:
        request = TxnRequest()
        add = request.success.add
        for key in batch.values:
            add().request_delete_range.key = key
        return request

    def _succeeded(self, batch: Batch, response: TxnResponse) -> None:
        self._deleted += sum(op.response_delete_range.deleted for op in response.responses)
        super()._succeeded(batch, response)

    def _result(self) -> DeleteManyResult:
        return DeleteManyResult(self._revision, self._deleted)
