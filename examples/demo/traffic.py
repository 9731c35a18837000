"""A client that writes and one that watches, while members fail and join."""

import threading
import time
from collections import Counter
from collections.abc import Callable
from itertools import pairwise

from screen import show, title

from etcd_pinwheel import Client
from etcd_pinwheel.client.errors import CallError

PREFIX = "traffic/"
PAUSE_SECONDS = 0.005
TIMEOUT_SECONDS = 30.0


class Traffic:
    """A background writer that puts keys sequentially, and a watch on those keys."""

    def __init__(self, endpoints: list[str]) -> None:
        self.acknowledged: list[tuple[float, str]] = []
        """The time and key of each successful put."""
        self.failed: Counter[str] = Counter()
        self.seen: list[str] = []
        """The keys of the watch's events."""
        self._stopped = threading.Event()
        self._etcd = Client(endpoints, retry="exactly_once")
        self._watch = self._etcd.watch(PREFIX, prefix=True, timeout=TIMEOUT_SECONDS)
        self._threads = [threading.Thread(target=each) for each in (self._write, self._follow)]

    def __enter__(self) -> Traffic:
        self._watch.open()
        for thread in self._threads:
            thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stopped.set()
        self._watch.close()
        for thread in self._threads:
            thread.join()
        self._etcd.close()

    def wait_for_more(self) -> None:
        """Return when 50 more puts have succeeded."""
        wanted = len(self.acknowledged) + 50
        wait_until(lambda: len(self.acknowledged) >= wanted)

    def longest_pause(self, since: float) -> float:
        """Return the longest time between two puts that succeeded, in seconds."""
        times = [since, *(when for when, _ in self.acknowledged if when > since)]
        return max((b - a for a, b in pairwise(times)), default=0.0)

    def audit(self) -> str:
        """Stop writing, and compare acknowledged puts and watch events with the store."""
        self._stopped.set()
        self._threads[0].join()
        stored = {kv.key.decode(): kv.version for kv in self._etcd.get_prefix(PREFIX).kvs}
        wait_until(lambda: len(self.seen) >= len(stored))
        lost = sum(key not in stored for _, key in self.acknowledged)
        twice = sum(version > 1 for version in stored.values())
        missed = len(stored.keys() - set(self.seen))
        in_order = self.seen == sorted(set(self.seen))
        order = "in order, no duplicates" if in_order else "NOT in order"

        title("Audit: acknowledged writes and watch events versus the store")
        show(f"{len(self.acknowledged)} puts succeeded", f"{lost} lost, {twice} duplicated")
        for error, count in self.failed.items():
            show(f"{count} puts failed", error)
        show(f"{len(self.seen)} events seen", f"{missed} missed, {order}")
        assert (lost, twice, missed, in_order) == (0, 0, 0, True)
        return (
            f"None of {len(self.acknowledged)} writes was lost, duplicated or missed by the watch."
        )

    def _write(self) -> None:
        number = 0
        while not self._stopped.wait(PAUSE_SECONDS):
            key = f"{PREFIX}{number:06}"
            number += 1
            try:
                self._etcd.put(key, "x")
            except CallError as error:
                self.failed[type(error).__name__] += 1
            else:
                self.acknowledged.append((time.monotonic(), key))

    def _follow(self) -> None:
        for event in self._watch:
            self.seen.append(event.kv.key.decode())


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError(
                f"no progress within {TIMEOUT_SECONDS:g} s; the machine may be overloaded"
            )
        time.sleep(0.01)
