"""The result of a cell, and the rules for when it is lost and when two runs differ."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from .measures import Measures


@dataclass(frozen=True)
class Side:
    """The results of one client's settings, summed over the seeds."""

    measures: Measures
    errors: dict[str, int] = field(default_factory=dict)
    """The failed calls by kind and exception."""
    rpcs: dict[str, int] = field(default_factory=dict)
    """The requests and streams that the members received, by method."""


@dataclass(frozen=True)
class Score:
    """The results of a cell with one timeout."""

    group: str
    name: str
    timeout: float
    tolerance_points: float
    tested: Side | None
    """None if the simulation raised an exception."""
    baseline: Side | None
    crash: str = ""
    """That exception's traceback."""
    cpu_seconds: float = 0.0

    @property
    def title(self) -> str:
        return f"{self.name} (timeout {self.timeout:g}s)"

    @property
    def losses(self) -> list[str]:
        """What the tested client lost more of than the baseline: calls, leases or events."""
        if self.tested is None or self.baseline is None:
            return []
        allowed = {
            "calls": ("failed_percent", self.tolerance_points),
            "leases": ("lost_leases", 0),
            "events": ("lost_events", 0),
        }
        tested, baseline = self.tested.measures, self.baseline.measures
        return [
            loss
            for loss, (measure, excess) in allowed.items()
            if tested.get(measure, 0) > baseline.get(measure, 0) + excess
        ]


class Threshold(NamedTuple):
    """A change is noticeable if it exceeds both limits."""

    absolute: float
    relative: float
    """A share of the smaller value."""


NOTICEABLE: Final = {
    "failed_percent": Threshold(1, 0.15),
    "failed_locks": Threshold(1, 0.25),
    "lost_leases": Threshold(0, 0),
    "lost_events": Threshold(0, 0.25),
    "put_p50_seconds": Threshold(0.005, 0.5),
    "get_p50_seconds": Threshold(0.003, 0.5),
    "mean_seconds": Threshold(0.01, 0.3),
    "p99_seconds": Threshold(0.1, 0.5),
    "event_mean_seconds": Threshold(0.1, 0.5),
    "event_p99_seconds": Threshold(0.5, 0.3),
    "remote_reads_percent": Threshold(5, 0.1),
    "rpcs_per_call": Threshold(0.1, 0.15),
    "kib_per_call": Threshold(10, 0.15),
    "rpcs_per_client_minute": Threshold(1, 0.2),
    "messages_per_client_minute": Threshold(10, 0.25),
    "new_connections_per_client": Threshold(0.5, 0.3),
    "open_connections_per_client": Threshold(0.5, 0.2),
    "logins_per_client": Threshold(0.15, 0.1),
}
"""The measures that a comparison looks at. For each of them, lower is better."""


class Difference(NamedTuple):
    """A noticeable change in a measure of the tested client."""

    title: str
    measure: str
    old: float
    new: float

    @property
    def is_worse(self) -> bool:
        return self.new > self.old


def differences(old: Sequence[Score], new: Sequence[Score]) -> Iterator[Difference]:
    """Compare the tested clients of two runs, in the cells that both have measured."""
    earlier = {score.title: score.tested.measures for score in old if score.tested}
    for score in new:
        if score.tested is None or score.title not in earlier:
            continue
        before, after = earlier[score.title], score.tested.measures
        for measure, threshold in NOTICEABLE.items():
            if measure not in before or measure not in after:
                continue
            smaller, larger = sorted((before[measure], after[measure]))
            if larger - smaller > max(threshold.absolute, threshold.relative * smaller):
                yield Difference(score.title, measure, before[measure], after[measure])
