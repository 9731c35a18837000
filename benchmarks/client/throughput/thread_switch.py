"""CPU time of a thread switch: the minimum that threads pay per request on top of asyncio tasks.

The threads form a ring in which each one wakes the next and sleeps. A blocking client with
concurrent callers cannot avoid this cost, because every response must wake the waiting thread.
"""

import threading
import time
from collections.abc import Iterable
from statistics import median

from etcd_pinwheel.benchmarks.reporting.tables import Table

SWITCHES = 6400


def switch_us(threads: int) -> float:
    """Return the CPU time of one thread switch, in microseconds."""
    locks = [threading.Lock() for _ in range(threads)]
    laps = SWITCHES // threads

    def wake_next(own: threading.Lock, following: threading.Lock) -> None:
        for _ in range(laps):
            own.acquire()
            following.release()

    ring = []
    for own, following in zip(locks, [*locks[1:], locks[0]], strict=True):
        own.acquire()
        ring.append(threading.Thread(target=wake_next, args=(own, following)))
        ring[-1].start()
    began = time.process_time()
    locks[0].release()
    for thread in ring:
        thread.join()
    return (time.process_time() - began) / (laps * threads) * 1e6


def table(callers: Iterable[int], rounds: int) -> Table:
    """Measure each number of callers and tabulate the medians."""
    rows = [
        (f"{threads} threads", f"{median(switch_us(threads) for _ in range(rounds)):.1f}")
        for threads in callers
        if threads > 1
    ]
    return Table("Thread switch (µs of CPU time)", ("Ring size", "Per switch"), rows)
