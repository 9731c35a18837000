"""Periodic reads that prove that the held locks and leaderships still have their keys.

A watch reports a deletion at once, but its silence proves nothing. It may be waiting for a member,
a token or a permission, or a proxy may hide a restore from it. The lease is no proof either,
because it can outlive the key. A claim is therefore lost once no read has found its key for one
TTL. A claim that is released within a sixth of its TTL costs no request.
"""

from collections import defaultdict
from collections.abc import Callable
from contextvars import Context
from dataclasses import dataclass
from functools import partial
from math import inf
from typing import Final, TypeAlias

from ...base import environment
from ...protos.etcdserverpb import RangeRequest, RequestOp, TxnRequest
from ...protos.rpcs import KV_RANGE, KV_TXN
from ..error_handler.decision import Idempotency
from ..error_handler.retry_modes import is_outage
from ..errors import Refused
from ..interceptors.caller import Caller
from ..interceptors.options import CallOptions
from ..metadata import Metadata
from ..operations.batching import MAX_TXN_OPS
from ..operations.compare import create_revision
from ..process.clock import clock_that_counts_sleep
from ..runtime import events
from ..runtime.callbacks import call_back
from ..runtime.contexts import with_variables
from ..runtime.flow import Flow

SetTimer: TypeAlias = Callable[[Callable[[], None], float | None], None]
Spawn: TypeAlias = Callable[[Flow[None], Callable[[None], None]], None]

CHECKS_PER_TTL: Final = 3
RETRIES_PER_TTL: Final = 6
"""A read without a response is hedged, because it may be waiting for a hung member."""
MIN_RETRY_SECONDS: Final = 0.1
MAX_SEPARATE_CHECKS: Final = 8
"""Interceptors expect each claim's own context, and may take a transaction for a write. But more
reads than this would use up a rate limit. A shared check that fails is split until each claim has
its own."""


@dataclass(eq=False, slots=True)
class HeldKey:
    """The key of a held claim. Times are on the clock that counts sleep."""

    key: bytes
    """The full key, with any namespace prefix."""
    create_revision: int
    ttl_seconds: int
    metadata: Metadata
    context: Context
    """The context variables of the call that acquired the claim."""
    on_missing: Callable[[], None]
    on_unverified: Callable[[Exception | None], None]
    """Gets the error of the last failed read."""
    asked_at: float = 0.0
    verified_at: float = 0.0
    """The send time of the last read that found the key."""
    error: Exception | None = None

    @property
    def deadline(self) -> float:
        return self.verified_at + self.ttl_seconds

    @property
    def retry_at(self) -> float:
        """Retries speed up toward the deadline, because an outage may end just before it."""
        half_of_rest = max((self.deadline - self.asked_at) / 2, MIN_RETRY_SECONDS)
        return self.asked_at + min(self.ttl_seconds / RETRIES_PER_TTL, half_of_rest)

    @property
    def due_at(self) -> float:
        """The time of the next read or of the loss."""
        if self.verified_at < self.asked_at:
            return min(self.retry_at, self.deadline)
        return self.asked_at + self.ttl_seconds / CHECKS_PER_TTL


class ClaimChecks:
    """The checks of all claims of a client. They share one timer. Thread-safe."""

    def __init__(
        self,
        caller: Caller,
        set_timer: SetTimer,
        spawn: Spawn,
        reserve: Callable[[], None] = lambda: None,
    ) -> None:
        """``reserve`` is called for each new claim, to secure what ``spawn`` will need."""
        self._reserve = reserve
        self._caller = caller
        self._set_timer = set_timer
        self._spawn = spawn
        self._lock = environment.new_lock()
        self._held: dict[HeldKey, None] = {}
        self._wakes_at = inf
        self._is_closed = False

    @property
    def has_claims(self) -> bool:
        """Whether any key is being checked."""
        return bool(self._held)

    def add(self, held: HeldKey) -> None:
        """Start checking a key that a request has just found."""
        held.asked_at = held.verified_at = clock_that_counts_sleep()
        with self._lock:
            if not (self._is_closed or self._caller.channel.closed):
                self._held[held] = None
                self._wake_at(min(self._wakes_at, held.due_at))
                self._reserve()

    def remove(self, held: HeldKey) -> None:
        """Stop checking a key. This takes no lock, so a signal handler may call it."""
        self._held.pop(held, None)

    def close(self) -> None:
        """Stop checking permanently."""
        with self._lock:
            self._is_closed = True
            self._held.clear()
            self._wake_at(inf)

    def _wake_at(self, moment: float) -> None:
        if moment != self._wakes_at:
            self._wakes_at = moment
            self._set_timer(self._on_timer, None if moment == inf else moment)

    def _on_timer(self) -> None:
        """Read the keys that are due. Those that soon will be join them, to save requests."""
        now = clock_that_counts_sleep()
        expired: list[HeldKey] = []
        groups: dict[Metadata, list[HeldKey]] = defaultdict(list)
        with self._lock:
            is_due = any(held.due_at <= now for held in list(self._held))
            for held in list(self._held):
                if held.deadline <= now:
                    self.remove(held)
                    expired.append(held)
                elif is_due and held.retry_at <= now:
                    held.asked_at = now
                    groups[held.metadata].append(held)
            self._wakes_at = -inf  # the timer has fired
            self._wake_at(min((held.due_at for held in list(self._held)), default=inf))
        for held in expired:
            call_back(held.on_unverified, held.error or self._login_error())
        is_separate = self._caller.has_interceptors and len(self._held) <= MAX_SEPARATE_CHECKS
        size = 1 if is_separate else MAX_TXN_OPS
        for group in groups.values():
            for start in range(0, len(group), size):
                self._start(group[start : start + size], now)

    def _login_error(self) -> Exception | None:
        """Return the rejection that keeps reads waiting during a password rotation."""
        login = self._caller.channel.login
        rotation = login.session.rotation if login else None
        return rotation.error if rotation else None

    def _start(self, batch: list[HeldKey], now: float) -> None:
        missing: list[HeldKey] = []
        check = with_variables(batch[0].context, self._check(batch, now, missing))
        try:
            self._spawn(check, partial(_report, missing))
        except (RuntimeError, MemoryError) as error:  # no thread is available
            for held in batch:
                held.error = error

    def _check(self, batch: list[HeldKey], asked_at: float, missing: list[HeldKey]) -> Flow[None]:
        batch = [held for held in batch if held in self._held and held.verified_at < asked_at]
        if not batch:  # it has been waiting for a thread
            return
        try:
            exist = yield from self._all_exist(batch)
        except Exception as error:
            events.unexpected_error(error)
            if len(batch) == 1 or is_outage(error) or not isinstance(error, Refused):
                for held in batch:
                    held.error = error
                return
            exist = False  # a low --max-txn-ops or one forbidden key must not cost the others
        if exist:
            with self._lock:
                for held in batch:
                    held.verified_at, held.error = max(held.verified_at, asked_at), None
        elif len(batch) == 1:
            missing += batch
        else:
            self._start(batch[::2], asked_at)
            self._start(batch[1::2], asked_at)

    def _all_exist(self, batch: list[HeldKey]) -> Flow[bool]:
        """Look for the keys linearizably, without the application's limits on retries."""
        first, seconds = batch[0], max(held.ttl_seconds for held in batch)
        caller = self._caller.with_options(CallOptions(seconds, metadata=first.metadata))
        if len(batch) == 1:
            found = yield from caller.invoke(KV_RANGE, RangeRequest(key=first.key, keys_only=True))
            return [kv.create_revision for kv in found.kvs] == [first.create_revision]
        # Unlike reads, comparisons and counts cannot crash an old etcd (is_unsafe_to_cancel).
        # Without the count, the transaction would be serializable.
        request = TxnRequest(
            compare=[(create_revision(held.key) == held.create_revision).to_pb() for held in batch],
            success=[RequestOp(request_range=RangeRequest(key=first.key, count_only=True))],
        )
        response = yield from caller.invoke(KV_TXN, request, kind=Idempotency.IDEMPOTENT)
        return response.succeeded


def _report(missing: list[HeldKey], _: None) -> None:
    for held in missing:
        call_back(held.on_missing)
