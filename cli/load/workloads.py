"""The workloads of ``check perf`` and ``check datascale``, with the same sizes as in etcdctl."""

from dataclasses import dataclass
from typing import Final


@dataclass(frozen=True, slots=True)
class Perf:
    """A constant-rate workload."""

    writes_per_second: int
    writers: int
    """The maximum number of writes in flight."""


@dataclass(frozen=True, slots=True)
class Datascale:
    """A fixed number of keys, written as fast as the cluster accepts them."""

    keys: int
    writers: int


PERF: Final = {
    "s": Perf(writes_per_second=150, writers=50),
    "m": Perf(writes_per_second=1_000, writers=200),
    "l": Perf(writes_per_second=8_000, writers=500),
    "xl": Perf(writes_per_second=15_000, writers=1_000),
}
DATASCALE: Final = {
    "s": Datascale(keys=10_000, writers=50),
    "m": Datascale(keys=100_000, writers=200),
    "l": Datascale(keys=1_000_000, writers=500),
    "xl": Datascale(keys=3_000_000, writers=1_000),
}
LONG_NAMES: Final = {"small": "s", "medium": "m", "large": "l", "xLarge": "xl"}
PERF_SECONDS: Final = 60.0
PERF_KEY_BYTES: Final = 256
PERF_VALUE_BYTES: Final = 1024
DATASCALE_KEY_BYTES: Final = 512
DATASCALE_VALUE_BYTES: Final = 512
