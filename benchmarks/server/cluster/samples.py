"""Measurements, their medians, and their ratios within a round."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from statistics import median


@dataclass(frozen=True, slots=True)
class Sample:
    """One measurement of one cluster."""

    side: str
    row: str
    round: int
    values: Mapping[str, float]
    error: str = ""


class Samples:
    """The samples of a run, without those that failed."""

    def __init__(self, samples: Iterable[Sample]) -> None:
        self._by_row: dict[tuple[str, str], dict[int, Mapping[str, float]]] = {}
        for sample in samples:
            if not sample.error:
                rounds = self._by_row.setdefault((sample.side, sample.row), {})
                rounds[sample.round] = sample.values

    def median(self, side: str, row: str, name: str) -> float | None:
        """Return the median over the rounds; None if nothing was measured."""
        rounds = self._by_row.get((side, row), {})
        found = [values[name] for values in rounds.values() if name in values]
        return median(found) if found else None

    def ratio(self, row: str, name: str, side: str, baseline: str) -> float | None:
        """Return the median of the ratios within a round; None if no round has both."""
        measured, others = self._by_row.get((side, row), {}), self._by_row.get((baseline, row), {})
        ratios = [
            measured[number][name] / others[number][name]
            for number in measured
            if number in others and name in measured[number] and others[number].get(name)
        ]
        return median(ratios) if ratios else None
