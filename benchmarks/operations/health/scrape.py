"""A scraper that reads every member's ``/metrics`` at a fixed interval, like Prometheus."""

import re
import threading
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.client import HTTPException
from typing import Final
from urllib.request import urlopen

from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster

MIN_TIMEOUT_SECONDS: Final = 1.0
"""Lower bound of the scrape timeout, because a member with a slow disk may respond late."""
SERIES: Final = re.compile(r"^((?:etcd|os_fd)_[a-z_]+(?:\{[^}]*\})?) (\S+)$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Scrape:
    """One scrape of one member. ``at`` is in seconds since the recording began."""

    at: float
    values: Mapping[str, float] | None
    """The values by series, including labels, or None if the scrape failed or timed out."""


@dataclass(slots=True)
class Recording:
    """All scrapes of a cluster by member, and the timing of the fault."""

    every_seconds: float
    began: float = field(default_factory=time.monotonic)
    scrapes: dict[str, list[Scrape]] = field(default_factory=dict)
    victim: str = ""
    injected_at: float = 0.0
    recovered_at: float = 0.0

    @property
    def now(self) -> float:
        return time.monotonic() - self.began

    @property
    def seconds(self) -> float:
        return max((each[-1].at for each in self.scrapes.values() if each), default=0.0)


def parsed(text: str) -> dict[str, float]:
    """Parse etcd's metrics from a ``/metrics`` response, by series."""
    return {name: float(value) for name, value in SERIES.findall(text)}


def scrape(member: AnyMember, timeout_seconds: float) -> dict[str, float] | None:
    """Fetch a member's metrics, or return None if it does not respond."""
    try:
        with urlopen(f"http://{member.endpoint}/metrics", timeout=timeout_seconds) as response:
            return parsed(response.read().decode())
    except OSError, HTTPException:  # the member may exit in the middle of a response
        return None


@contextmanager
def recording(cluster: LocalCluster, every_seconds: float) -> Iterator[Recording]:
    """Scrape all members until the block ends."""
    record = Recording(every_seconds, scrapes={member.name: [] for member in cluster})
    done = threading.Event()
    threads = [threading.Thread(target=_follow, args=(each, record, done)) for each in cluster]
    for thread in threads:
        thread.start()
    try:
        yield record
    finally:
        done.set()
        for thread in threads:
            thread.join()


def _follow(member: AnyMember, record: Recording, done: threading.Event) -> None:
    """Scrape one member at every tick, skipping the ticks that a slow scrape overruns."""
    timeout = max(0.9 * record.every_seconds, MIN_TIMEOUT_SECONDS)
    tick = 0
    while not done.wait(max(0.0, tick * record.every_seconds - record.now)):
        values = scrape(member, timeout_seconds=timeout)
        record.scrapes[member.name].append(Scrape(tick * record.every_seconds, values))
        tick = max(tick + 1, int(record.now / record.every_seconds))


def total(values: Mapping[str, float], name: str) -> float:
    """Add up all series of a metric."""
    return sum(value for series, value in values.items() if series.partition("{")[0] == name)


def quantile(before: Mapping[str, float], after: Mapping[str, float], name: str) -> float | None:
    """Return the upper bound of the p99 bucket of the observations between two scrapes."""
    buckets: dict[float, float] = {}
    for series, value in after.items():
        metric, _, labels = series.partition("{")
        if metric == f"{name}_bucket" and (limit := re.search(r'le="([^"]+)"', labels)):
            at = float(limit[1])
            buckets[at] = buckets.get(at, 0.0) + value - before.get(series, 0.0)
    count = buckets.get(float("inf"), 0.0)
    if count <= 0:
        return None
    return next(limit for limit in sorted(buckets) if buckets[limit] >= 0.99 * count)


def by_member(record: Recording) -> Sequence[tuple[str, list[Scrape]]]:
    """Return the scrapes with the faulted member last, so that it is drawn on top."""
    return sorted(record.scrapes.items(), key=lambda each: each[0] == record.victim)
