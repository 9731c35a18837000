"""Monotonic clocks for timeouts and leases.

:data:`monotonic` is for timeouts. Libraries that freeze time in tests, such as freezegun, patch
every reference to ``time.monotonic``, so a timeout would never expire. They leave this clock alone.

:data:`clock_that_counts_sleep` is for leases. The server's clock keeps running while a laptop or
virtual machine is suspended, but ``time.monotonic`` stops on Linux and macOS. A client that used it
would believe that it holds a lease or lock long after another process has acquired it.
"""

import sys
import time
from collections.abc import Callable
from functools import partial
from types import ModuleType

from ...base import environment


def sleep_aware_clock(platform: str, time: ModuleType) -> Callable[[], float]:
    """Return a monotonic clock that includes suspended time, or else :func:`steady_clock`.

    - Linux: CLOCK_BOOTTIME is CLOCK_MONOTONIC plus the time suspended (clock_gettime(2)).
    - macOS: CLOCK_MONOTONIC and CLOCK_MONOTONIC_RAW include sleep (clock_gettime(3)). Python reads
      mach_absolute_time, which does not.
    - Windows: QueryPerformanceCounter, which ``time.perf_counter`` reads, includes sleep.
    """
    name = "CLOCK_MONOTONIC_RAW" if platform == "darwin" else "CLOCK_BOOTTIME"
    number = getattr(time, name, None)
    if number is None:
        return steady_clock(time)
    return partial(time.clock_gettime, number)


def steady_clock(time: ModuleType) -> Callable[[], float]:
    """Return an equivalent of ``time.monotonic`` that time-freezing libraries do not patch."""
    for name in ("CLOCK_UPTIME_RAW", "CLOCK_MONOTONIC"):  # the latter includes sleep on macOS
        if (number := getattr(time, name, None)) is not None:
            return partial(time.clock_gettime, number)
    return partial(time.perf_counter)  # Windows


real_monotonic = steady_clock(time)
""":data:`monotonic` for code that is never simulated."""
_real_clock_that_counts_sleep = sleep_aware_clock(sys.platform, time)

monotonic = environment.virtual_in_simulation(real_monotonic)
"""Seconds since an arbitrary point."""

clock_that_counts_sleep = environment.virtual_in_simulation(_real_clock_that_counts_sleep)
"""Seconds since an arbitrary point, including sleep. Not comparable with ``time.monotonic``."""


def request_clock(*, counts_sleep: bool = False) -> Callable[[], float]:
    """Return one of the two clocks for an object that stays in the current environment.

    A request reads the time about ten times, so it should not look for a simulation each time.
    """
    if environment.current() is not environment.REAL:
        return monotonic
    return _real_clock_that_counts_sleep if counts_sleep else real_monotonic
