"""What it costs to let another thread go on: the least that threads pay beyond tasks for a call.

Threads stand in a ring, and each does nothing but wake the next one and sleep. A blocking client
cannot do with less while others call, too: each answer has to wake the thread that waits for it.
"""

from __future__ import annotations

import threading
import time
from collections.abc import Iterable
from statistics import median

from etcd_pinwheel.benchmarks.reporting.tables import Table

HAND_OVERS = 6400


def hand_over_us(threads: int) -> float:
    """Return the processor time of one hand-over among so many threads, in microseconds."""
    locks = [threading.Lock() for _ in range(threads)]
    laps = HAND_OVERS // threads

    def pass_on(own: threading.Lock, following: threading.Lock) -> None:
        for _ in range(laps):
            own.acquire()
            following.release()

    ring = []
    for own, following in zip(locks, [*locks[1:], locks[0]], strict=True):
        own.acquire()
        ring.append(threading.Thread(target=pass_on, args=(own, following)))
        ring[-1].start()
    began = time.process_time()
    locks[0].release()
    for thread in ring:
        thread.join()
    return (time.process_time() - began) / (laps * threads) * 1e6


def table(callers: Iterable[int], rounds: int) -> Table:
    """Measure it for each number of callers: the median of so many rounds."""
    rows = [
        (f"{threads} threads", f"{median(hand_over_us(threads) for _ in range(rounds)):.1f}")
        for threads in callers
        if threads > 1
    ]
    title = "What it costs to wake another thread and sleep, in microseconds of CPU time"
    return Table(title, ("", "a hand-over"), rows)
