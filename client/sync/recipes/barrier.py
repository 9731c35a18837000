# Generated from client/aio/recipes/barrier.py by client/regenerate.py: edit that file instead.
"""Barriers: wait until something is over, or until enough have arrived."""

from __future__ import annotations

import json
from contextlib import suppress
from types import TracebackType
from typing import Self

from ...arguments import patience
from ...errors import ClaimLost, InvalidArgument, LeaseNotFound, WaitTimedOut
from ...keys import KeyLike, LeaseLike, text_of, to_bytes
from ...operations.compare import mod_revision, version
from ...operations.txn import Txn, put
from ...recipes.mirroring.contents import MirroredKeys
from ...runtime.clock import monotonic
from ...runtime.waiting import shielded, undone_by
from ..drivers.streams import SyncCore
from ..kv import KV
from .mirror import Mirror


class Barrier:
    """A barrier, made with :meth:`Client.barrier`: others wait while a client holds it.

    It is one key, as for clientv3's ``recipes.Barrier``.
    """

    def __init__(self, core: SyncCore, name: KeyLike) -> None:
        self._core = core
        self._kv = KV(core)
        self.name = to_bytes(name, "name")

    def hold(self, *, lease: LeaseLike | None = None) -> bool:
        """Close the barrier; return False if it was closed already.

        ``lease``: it opens when this lease ends, too; None: only when it is released.
        """
        closing = Txn().when(version(self.name) == 0).then(put(self.name, lease=lease))
        return (self._kv.commit(closing, retry="exactly_once")).succeeded

    def release(self) -> None:
        """Open the barrier: all who wait go on."""
        self._kv.delete(self.name, retry="exactly_once")

    @shielded
    def wait(self, *, timeout: float | None = None) -> None:
        """Wait until it is open, which it also is if no client has closed it.

        Raises WaitTimedOut after ``timeout`` seconds; None: never.
        """
        name = text_of(self.name)
        contents = MirroredKeys(bytes)
        with Mirror(self._core, self.name, contents, only_key=True) as keys:
            closed = keys.kv(name)

            def is_over(_: object) -> bool:
                """Whether it is open, or was: it may be closed again by now."""
                now = keys.kv(name)
                same = now and closed and now.create_revision == closed.create_revision
                return not same

            try:
                keys.wait_for(is_over, timeout=timeout)
            except WaitTimedOut:
                raise WaitTimedOut(f"the barrier {name!r} is still closed") from None


class DoubleBarrier:
    """A barrier for a number of clients, made with :meth:`Client.double_barrier`.

    Entering ``with`` waits until all have arrived, leaving it until all are done. One that
    crashes counts as done.

    Each client has a key on a lease. The first one that sees enough of them writes down who has
    arrived. That list lets these clients in; later ones wait for the next round, which begins when
    all of this one have left.
    """

    def __init__(
        self, core: SyncCore, prefix: bytes, count: int, ttl: int, timeout: float | None
    ) -> None:
        self._kv = KV(core)
        self._count = count
        self._wait_seconds = patience("timeout", timeout)
        self._arrivals = text_of(prefix) + "arrived/"
        self._list = text_of(prefix) + "entered"
        self._own = ""
        self._lease = self._kv.lease(ttl)
        self._keys = Mirror(core, prefix, MirroredKeys(bytes))

    @undone_by(lambda barrier, _: barrier._release())
    def enter(self) -> Self:
        """Wait until all have arrived; entering ``with`` does this.

        Raises WaitTimedOut, after which this client has not arrived, and ClaimLost if its lease is
        lost.
        """
        if self._own:
            raise InvalidArgument("a double barrier can be entered once; make another one")
        deadline = monotonic() + self._wait_seconds
        self._lease.open()
        try:
            self._own = f"{self._arrivals}{self._lease.id:x}"
            self._kv.put(self._own, lease=self._lease, retry="at_least_once")
            self._keys.open()
            self._keys.sync()
            while not self._is_listed():
                left = max(deadline - monotonic(), 0.0)
                try:
                    self._keys.wait_for(lambda _: self._can_go_on(), timeout=left)
                except WaitTimedOut:
                    text = f"{len(self._arrived())} of {self._count} are at {self._arrivals}"
                    raise WaitTimedOut(text) from None
                if not self._is_listed():
                    self._begin_round()
        except BaseException:
            self._release()
            raise
        return self

    @shielded
    def leave(self) -> None:
        """Wait until all are done; leaving ``with`` without an error does this."""
        try:
            self._keys.sync()
            others = self._listed() - {self._own}
            with suppress(LeaseNotFound):
                self._lease.revoke()
            self._keys.wait_for(
                lambda _: not others & self._arrived().keys(), timeout=self._wait_seconds
            )
        finally:
            self._release()

    def _release(self) -> None:
        try:
            self._lease.__exit__(None, None, None)
        finally:
            self._keys.close()

    def __enter__(self) -> Self:
        return self.enter()

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if kind is None:
            self.leave()
        else:
            self._release()

    def _arrived(self) -> dict[str, int]:
        """Return the keys of those who are there, with their fences."""
        kvs = {key: self._keys.kv(key) for key in self._keys if key.startswith(self._arrivals)}
        return {key: kv.create_revision for key, kv in kvs.items() if kv is not None}

    def _listed(self) -> set[str]:
        """Return those of the present round."""
        return set(json.loads(self._keys.get(self._list, b"[]")))

    def _is_listed(self) -> bool:
        return self._own in self._listed()

    def _next_round(self) -> list[str]:
        """Return who begins the next round; empty: it cannot begin yet."""
        arrived = self._arrived()
        if self._listed() & arrived.keys() or len(arrived) < self._count:
            return []
        return sorted(arrived, key=arrived.__getitem__)[: self._count]

    def _can_go_on(self) -> bool:
        """Whether the list has to be looked at, or written.

        Raises ClaimLost if this client does not count any more.
        """
        if self._own not in self._arrived():
            raise ClaimLost(self._own.encode(), "its lease is gone")
        return self._is_listed() or bool(self._next_round())

    def _begin_round(self) -> None:
        """Write down who begins a round, unless another client has just done that."""
        earlier, names = self._keys.kv(self._list), self._next_round()
        unchanged = mod_revision(self._list) == (earlier.mod_revision if earlier else 0)
        if names:
            listing = Txn().when(unchanged).then(put(self._list, json.dumps(names)))
            self._kv.commit(listing, retry="at_least_once")
        self._keys.sync()
