"""The client's clocks.

:data:`monotonic` is for time-outs. Libraries that freeze time for tests (freezegun) replace
``time.monotonic`` wherever they find it, and a time-out would never end. They leave this one alone.

:data:`clock_that_counts_sleep` is for leases. The server goes on counting while a laptop is closed
or a virtual machine suspended. On Linux and macOS ``time.monotonic`` stops then: a client that used
it would believe that it holds a lease, or a lock, long after another process has it.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from functools import partial
from types import ModuleType


def sleepless_clock(platform: str, time: ModuleType) -> Callable[[], float]:
    """Return a platform's monotonic clock that counts sleep; ``time.monotonic`` if there is none.

    Linux: CLOCK_BOOTTIME is CLOCK_MONOTONIC plus the time suspended (clock_gettime(2)). macOS:
    CLOCK_MONOTONIC and its raw twin count sleep (clock_gettime(3)); mach_absolute_time, which
    Python reads, does not. Windows: ``time.monotonic`` counts sleep, with GetTickCount64 and with
    QueryPerformanceCounter.
    """
    name = "CLOCK_MONOTONIC_RAW" if platform == "darwin" else "CLOCK_BOOTTIME"
    number = getattr(time, name, None)
    if number is None:
        return steady_clock(time)
    return partial(time.clock_gettime, number)


def steady_clock(time: ModuleType) -> Callable[[], float]:
    """Return what ``time.monotonic`` is, under no name that is replaced by others."""
    for name in ("CLOCK_UPTIME_RAW", "CLOCK_MONOTONIC"):  # the second counts sleep on macOS
        if (number := getattr(time, name, None)) is not None:
            return partial(time.clock_gettime, number)
    return partial(time.monotonic)


monotonic = steady_clock(time)
"""Seconds since some moment."""

clock_that_counts_sleep = sleepless_clock(sys.platform, time)
"""Seconds since some moment. Not comparable with ``time.monotonic``."""
