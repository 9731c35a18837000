"""A workload of clients on a few keys, which records all operations.

One client is bound to each member, and others use all members. Each has a watch. A failed call is
recorded as not applied or as unknown, depending on the client's error.
"""

import random
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final, Self

from etcd_pinwheel import (
    Client,
    Compacted,
    EtcdError,
    NotSent,
    OutcomeUnknown,
    Refused,
    WatchInterrupted,
    mod_revision,
)
from tests.support.waiting import eventually

from .conversion import to_op, to_outcome, to_state, to_stored, to_watched
from .history import CompactedHistory, Operation, Timeline, WatchedRevision, explain
from .model import Delete, Get, Outcome, Put, Read, Request, Step, Txn
from .watching import check_watch

PREFIX: Final = b"history/"
KEYS: Final = [PREFIX + b"%d" % number for number in range(6)]
CALL_SECONDS: Final = 1.0
PAUSE_SECONDS: Final = 0.02
TIMEOUT_SECONDS: Final = 30.0
MIN_KNOWN: Final = 50
"""A meaningful history has more operations with a known outcome than this."""


class Workload:
    """A context manager that runs the load. Call ``check`` afterward.

    With a balancing ``policy``, all clients use all members. ``login`` is their user name and
    password.
    """

    def __init__(
        self, endpoints: Sequence[str], *, seed: int, policy: str | None = None, **login: str
    ) -> None:
        self._endpoints = list(endpoints)
        self._login = login
        self._stopping = threading.Event()
        self._failures: list[BaseException] = []
        self._end = 0
        """The revision of the last key. A write that timed out may still be applied after it."""
        self.first = _start_revision(self._endpoints, login)
        bound = [[endpoint] for endpoint in endpoints]
        groups = [*bound, self._endpoints, self._endpoints]
        names = [*(f"to {each[0]}" for each in bound), "to all", "to all as well"]
        settings: dict[str, Any] = {"reconnect_backoff_max": 0.5, **login}
        if policy is not None:
            groups = [self._endpoints] * len(names)
            settings["balancer"] = policy
        self._workers = [
            _Worker(name, group, random.Random(f"{seed} {name}"), self._stopping, settings)
            for name, group in zip(names, groups, strict=True)
        ]
        self._watchers = [
            _Watcher(f"watch {name}", group, self.first + 1, settings)
            for name, group in zip(names[:-1], groups[:-1], strict=True)
        ]
        self._working = [self._thread(each.name, each.run) for each in self._workers]
        self._watching = [self._thread(each.name, each.run) for each in self._watchers]

    def __enter__(self) -> Self:
        for thread in (*self._working, *self._watching):
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        """Stop the load, once the cluster has recovered. The watches end at the last revision."""
        self._stopping.set()
        try:
            for thread in self._working:
                thread.join()  # otherwise its last call might be applied after the last key
            self._end = self._write_last_key()
        finally:
            for watcher in self._watchers:
                watcher.end_at(self._end)
            for thread in self._watching:
                thread.join()
        if self._failures:
            raise self._failures[0]

    @property
    def operations(self) -> list[Operation]:
        """All operations of all clients."""
        return [each for worker in self._workers for each in worker.operations]

    @property
    def known(self) -> int:
        """The number of operations whose outcome is known."""
        return sum(operation.is_known for operation in self.operations)

    def wait_for_enough_operations(self) -> None:
        """Keep the load running until the history is meaningful; a busy machine takes longer."""
        eventually(
            lambda: self.known > MIN_KNOWN,
            TIMEOUT_SECONDS,
            message=lambda: f"too few operations for a meaningful test: {self.known}",
        )

    def check(self, compacted: int = 0) -> Timeline:
        """Raise ``Violation`` unless the history is strictly serializable.

        `compacted` is the highest revision at which the store was compacted during the run.
        """
        received = [
            seen
            for watcher in self._watchers
            for seen in watcher.received
            if isinstance(seen, WatchedRevision)
        ]
        timeline = explain(self.operations, {}, self.first, received)
        for watcher in self._watchers:
            check_watch(watcher.name, watcher.received, timeline, self.first + 1, compacted)
            last = watcher.received[-1]
            assert isinstance(last, WatchedRevision), f"{watcher.name} received nothing at the end"
            assert last.revision >= self._end, f"{watcher.name} ended early"
        return timeline

    def _write_last_key(self) -> int:
        """Write a last key, with retries; return its revision."""
        last = _Worker("the end", self._endpoints, random.Random(), self._stopping, self._login)
        self._workers.append(last)

        def write() -> bool:
            last.ask(client, Put(PREFIX + b"end", b"%d" % len(last.operations)))
            return bool(last.operations) and last.operations[-1].is_known

        with Client(self._endpoints, timeout=CALL_SECONDS, **self._login) as client:  # type: ignore[arg-type]
            eventually(write, TIMEOUT_SECONDS, message="no write succeeded after the faults")
        return last.operations[-1].revision

    def _thread(self, name: str, work: Callable[[], None]) -> threading.Thread:
        return threading.Thread(target=self._run, args=(work,), name=name)

    def _run(self, work: Callable[[], None]) -> None:
        try:
            work()
        except BaseException as error:
            self._failures.append(error)


class _Worker:
    """A client that makes sequential calls."""

    def __init__(
        self,
        name: str,
        endpoints: list[str],
        rng: random.Random,
        stopping: threading.Event,
        settings: Mapping[str, Any],
    ) -> None:
        self.name = name
        self.operations: list[Operation] = []
        self._endpoints = endpoints
        self._settings = settings
        self._chance = rng
        self._stopping = stopping
        self._modified: dict[bytes, int] = {}
        self._count = 0

    def run(self) -> None:
        with Client(self._endpoints, timeout=CALL_SECONDS, **self._settings) as client:
            while not self._stopping.wait(self._chance.uniform(0, 2 * PAUSE_SECONDS)):
                self.ask(client, self._choose())

    def _choose(self) -> Request:
        key = self._chance.choice(KEYS)
        self._count += 1
        value = f"{self.name} {self._count}".encode()
        match self._chance.randrange(10):
            case 0 | 1 | 2:
                return Put(key, value)
            case 3:
                return Delete(key)
            case 4 | 5 | 6:
                other = self._chance.choice(KEYS)
                steps: tuple[Step, ...] = (Put(key, value), Get(other))
                if other != key:
                    steps += (Put(other, value + b" too"),)
                return Txn(key, self._modified.get(key, 0), steps, (Get(key),))
            case 7:
                newest = max(self._modified.values(), default=0)
                return Read(at=newest, serializable=bool(self._chance.randrange(2)))
            case 8:
                return Read(serializable=True)
            case _:
                return Read()

    def ask(self, client: Client, request: Request) -> None:
        """Make a request and record the result."""
        called = time.monotonic()
        try:
            revision, outcome = _ask(client, request)
        except OutcomeUnknown:
            self.operations.append(Operation(self.name, request, called))
        except NotSent, Refused:
            pass  # reported as not applied, which the checker verifies
        else:
            returned = time.monotonic()
            operation = Operation(self.name, request, called, returned, revision, outcome)
            self.operations.append(operation)
            if isinstance(outcome, dict):
                self._modified = {key: stored.modified for key, stored in outcome.items()}
            elif operation.wrote and isinstance(request, Put | Txn):
                self._modified[request.key] = revision


def _start_revision(endpoints: list[str], login: Mapping[str, Any]) -> int:
    """Return the revision of a new cluster.

    This writes nothing: an election could fail the write, and a lagging member would serve
    serializable reads from before it.
    """
    with Client(endpoints, timeout=TIMEOUT_SECONDS, **login) as client:
        found = client.get_prefix(PREFIX)
    assert not found.kvs, "the workload needs a new cluster"
    return found.revision


def _ask(client: Client, request: Request) -> tuple[int, Outcome]:
    match request:
        case Put(key, value):
            put = client.put(key, value, prev_kv=True)
            return put.revision, to_stored(put.prev_kv)
        case Delete(key):
            deleted = client.delete(key, prev_kv=True)
            return deleted.revision, to_stored(deleted.prev_kvs[0] if deleted.prev_kvs else None)
        case Read(at, serializable):
            found = client.get_prefix(PREFIX, revision=at, serializable=serializable)
            return found.revision, to_state(found)
        case Txn(key, modified, then, otherwise):
            txn = client.txn().when(mod_revision(key) == modified)
            reply = txn.then(*map(to_op, then)).otherwise(*map(to_op, otherwise)).commit()
            return reply.revision, (reply.succeeded, tuple(map(to_outcome, reply.responses)))


class _Watcher:
    """One watch of all keys, resumed where it was interrupted."""

    def __init__(
        self, name: str, endpoints: list[str], start_revision: int, settings: Mapping[str, Any]
    ) -> None:
        self.name = name
        self.received: list[WatchedRevision | CompactedHistory] = []
        self._endpoints = endpoints
        self._settings = settings
        self._next = start_revision
        self._end = 0
        self._must_end = threading.Event()

    def end_at(self, revision: int) -> None:
        """Stop after this revision, or immediately for 0."""
        self._end = revision
        self._deadline = time.monotonic() + TIMEOUT_SECONDS
        self._must_end.set()

    def run(self) -> None:
        with Client(self._endpoints, **self._settings) as client:
            while not self._is_done():
                try:
                    self._watch(client)
                except WatchInterrupted as interrupted:
                    self._next = interrupted.next_revision
                except Compacted as compacted:
                    self._next = compacted.compact_revision
                    self.received.append(CompactedHistory(self._next))
                except EtcdError:
                    if self._must_end.is_set() and time.monotonic() > self._deadline:
                        raise

    def _watch(self, client: Client) -> None:
        watch = client.watch(PREFIX, prefix=True, start_revision=self._next, prev_kv=True)
        with watch:
            while not self._is_done():
                try:
                    batch = watch.next_batch(0.2)
                except TimeoutError:
                    if self._must_end.is_set() and time.monotonic() > self._deadline:
                        raise
                    continue
                if batch is not None and batch.events:
                    self.received.append(to_watched(batch))
                    self._next = batch.revision + 1

    def _is_done(self) -> bool:
        return self._must_end.is_set() and self._next > self._end
