# Generated from client/aio/lock.py by client/regenerate.py: edit that file instead.
"""Locks, and leadership of an election; both are claims (claim.py)."""

from __future__ import annotations

import math
from functools import partial
from types import TracebackType
from typing import Self

from ..arguments import flag, seconds
from ..errors import ClientClosed, InvalidArgument, WaitTimedOut
from ..keys import KeyLike, to_bytes
from ..operations.compare import Compare
from ..operations.kv import range_
from ..recipes.lock_queue import LockQueue
from ..results import KeyValue
from ..runtime.clock import monotonic
from ..runtime.waiting import Condition, postponable, running, shielded, undone_by
from ..streams.keep_alive import LossReason
from .claim import Claim, ClaimLoss, not_held
from .drivers.streams import SyncCore
from .lease import Lease


class LockClaim(Claim):
    """One attempt to take a lock."""

    _waited_seconds = 0.0
    _others: Condition | None = None

    def take(self, wait_seconds: float, waited_seconds: float, others: Condition) -> None:
        """Open it, with what is left of its time. ``others`` are notified when it is lost."""
        self._wait_seconds, self._waited_seconds = wait_seconds, waited_seconds
        self._others = others
        self.open()

    def check_client(self) -> None:
        """Raise ClientClosed if that has ended it."""
        if self._lost is not None and isinstance(closed := self._lost.cause, ClientClosed):
            raise closed.with_traceback(None)

    @property
    def holder(self) -> KeyValue | None:
        """Who holds the lock, as far as it knows."""
        return self._key.current if self._holds else self._holder

    def _seconds_to_wait(self) -> float:
        return self._wait_seconds - self._waited_seconds

    def _on_loss(self) -> None:
        super()._on_loss()
        self._wake_others()

    @postponable
    def _wake_others(self) -> None:
        if self._others is not None and not self._core.is_forked:
            with self._others:
                self._others.notify_all()

    @property
    def _kind(self) -> str:
        return Lock.__name__


class Lock:
    """A lock, made with :meth:`Client.lock`; use it in ``with``.

    Entering waits until it is held, leaving releases it; :meth:`acquire` and :meth:`release` do the
    same. From then on :attr:`lost` says whether it is still held. Writes that only the holder may
    make belong in a transaction with ``when(lock.condition)``: the lock can be lost between a check
    of ``lost`` and a write.

    It can be taken again after it was released, which a lost one has to be, too. One thread or task
    has it at a time. Each time is a claim of its own, with another ``key``, ``fence`` and ``lost``.
    """

    def __init__(
        self,
        core: SyncCore,
        queue: LockQueue,
        value: KeyLike,
        ttl: int | None,
        lease: Lease | None,
        timeout: float | None,
    ) -> None:
        self._core = core
        self._queue = queue
        self._make_claim = partial(LockClaim, core, queue, value, ttl, lease, timeout)
        self._claim = self._make_claim()
        """The latest one."""
        self._wait_seconds = self._claim._wait_seconds
        self._user: object | None = None
        """The thread or task that has the claim. Others wait here, even if it is lost: with their
        claim in its place, the user's writes would pass the fence."""
        self._is_in_block = False
        """Whether the user has it until the end of a ``with`` block, released or not."""
        self._freed = Condition()

    # Taking it

    def acquire(self, blocking: bool = True, timeout: float | None = None) -> bool:
        """Take the lock, as ``threading.Lock`` does; return False if it was not free in time.

        ``blocking``: False: only if it is free. ``timeout``: seconds to wait for it; -1: no limit;
        None: as given to ``lock``. Raises as :meth:`open` does, also if etcd cannot be reached when
        it begins.
        """
        if not flag("blocking", blocking):
            if timeout not in (None, -1):
                raise InvalidArgument("timeout: there is none without blocking")
            timeout = 0
        asked = math.inf if timeout == -1 else seconds("timeout", timeout, or_zero=True)
        wait_seconds = self._wait_seconds if asked is None else asked
        # Outside a block the same thread may work for another caller by now, as in a pool
        is_endless = self._is_in_block and wait_seconds == math.inf
        try:
            self._take(self._new_user() if is_endless else running(), wait_seconds)
        except WaitTimedOut:
            return False
        return True

    def open(self) -> Self:
        """Join the queue, and wait until it is held; entering ``with`` does this.

        Raises WaitTimedOut when it was not held in time, ClaimLost when the lease or the claim's
        key was lost while it waited, InvalidArgument when this client already uses the same lease
        for the same name, or the caller holds this lock already. After any error the claim leaves
        the queue; if that fails, and ``lease`` lives on, it is tried again in the background.
        """
        return self._take(self._new_user(), self._wait_seconds)

    def __enter__(self) -> Self:
        return self._take(self._new_user(), self._wait_seconds, in_block=True)

    def _new_user(self) -> object:
        """Return the caller. Raises InvalidArgument if it would wait for itself."""
        user = running()
        if self._user is user:
            end = "leave its block" if self._is_in_block else "release it"
            raise InvalidArgument(f"a lock can be opened once at a time, {end} first: {self!r}")
        return user

    @undone_by(lambda lock, _: lock.__exit__(None, None, None))
    def _take(self, user: object, wait_seconds: float, *, in_block: bool = False) -> Self:
        self._core.begin()  # before taking a lock, whose holder does not exist in a forked child
        began = monotonic()
        claim = self._become_user(user, wait_seconds)
        try:
            claim.take(wait_seconds, monotonic() - began, self._freed)
        except BaseException:
            self._free(claim)
            raise
        self._is_in_block = in_block
        return self

    def _become_user(self, user: object, wait_seconds: float) -> LockClaim:
        """Wait until no other thread or task has this object; return a claim that is not open."""
        deadline = monotonic() + wait_seconds
        with self._freed:
            while self._user is not None:
                self._claim.check_client()
                if (left := deadline - monotonic()) <= 0:
                    raise not_held(self._queue, wait_seconds, self._claim.holder)
                self._freed.wait(left)
            if self._claim._begun:
                self._claim = self._make_claim()
            self._user = user
            return self._claim

    # While it is held

    @property
    def key(self) -> bytes:
        """The claim's key: ``<name>/<lease id in hex>``."""
        return self._claim.key

    @property
    def fence(self) -> int:
        """The key's create revision, which is larger for each holder than for all before it.

        Other systems can reject late writes of earlier holders by it. In etcd's own transactions
        use ``condition``.
        """
        return self._claim.fence

    @property
    def condition(self) -> Compare:
        """True in a transaction as long as the lock is held: ``txn().when(lock.condition)``."""
        return self._claim.condition

    @property
    def lost(self) -> ClaimLoss:
        """Whether it is lost, and why."""
        return self._claim.lost

    def holder(self, *, timeout: float | None = None) -> KeyValue | None:
        """Read who has it now: the key with its value and lease; None: it is free."""
        return read_holder(self._core, self._queue.prefix, timeout)

    def locked(self, *, timeout: float | None = None) -> bool:
        """Read whether any client has it now."""
        return self.holder(timeout=timeout) is not None

    # Giving it back

    @shielded
    def release(self, *, timeout: float | None = None) -> None:
        """Give the lock to the next in the queue; leaving ``with`` does this.

        May be called twice, unless another thread or task may take this object in between. If it
        fails, and ``lease`` lives on, it is tried again in the background.
        """
        claim = self._claim
        claim._held()
        try:
            claim._release(timeout)
        finally:
            self._free(claim)

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        claim = self._claim
        try:
            claim.__exit__(kind, error, traceback)
        finally:
            self._is_in_block = False
            self._free(claim)

    @postponable
    def _free(self, claim: Claim) -> None:
        """Let other threads and tasks have this object, when the latest claim is over."""
        if self._core.is_forked:
            return  # the thread that holds a lock may not exist in this process
        with self._freed:
            if claim is self._claim and not self._is_in_block:
                self._user = None
                self._freed.notify_all()

    def __bool__(self) -> bool:
        """Return True, for ``with lock or nullcontext():``; warn later if it is never opened."""
        return bool(self._claim)

    def __repr__(self) -> str:
        return repr(self._claim)


class Leadership(Claim):
    """Leadership of an election, made with :meth:`Election.campaign`.

    Use it in ``with``: entering waits until this candidate leads, leaving resigns. From then
    on :attr:`lost` says whether it still leads. Writes that only the leader may make belong in a
    transaction with ``when(leadership.condition)``: leadership can be lost between a check of
    ``lost`` and a write.
    """

    @shielded
    def proclaim(self, value: KeyLike, *, timeout: float | None = None) -> None:
        """Change the value that observers see.

        Raises ClaimLost. After OutcomeUnknown it may be called again: a value is written at most
        once.
        """
        self._held()
        new_value = to_bytes(value, "value")
        self.lost.check()
        if not self._key.set_value(new_value, timeout):
            self.lost.end(LossReason.DELETED)
            self.lost.check()

    def resign(self, *, timeout: float | None = None) -> None:
        """Give leadership to the next candidate; leaving ``with`` does this.

        May be called twice. If it fails, and ``lease`` lives on, it is tried again in the
        background.
        """
        self._held()
        self._release(timeout)


def read_holder(core: SyncCore, prefix: bytes, timeout: float | None) -> KeyValue | None:
    """Read the claim that holds a lock, or leads an election; None: there is none."""
    oldest = range_(
        core.call,
        prefix,
        prefix=True,
        sort_by="create_revision",
        order="ascend",
        limit=1,
        timeout=timeout,
    )
    found = core.run(oldest)
    return found.kvs[0] if found.kvs else None
