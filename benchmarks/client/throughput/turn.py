"""Turns, their medians, and their ratios within a round.

The speed of a shared machine varies by tens of percent within minutes, so two medians cannot be
compared. Contenders therefore take turns in rounds. A ratio compares two turns of the same round,
seconds apart, and the result is the median of these ratios.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from statistics import median


def rotated[Item](contenders: Sequence[Item], by: int) -> Sequence[Item]:
    """Return the contenders in a round's order. They take turns going first, to avoid bias."""
    at = by % len(contenders)
    return (*contenders[at:], *contenders[:at])


@dataclass(frozen=True, slots=True)
class Cell:
    """The subject of a turn, within the comparison of ``clients`` or of ``servers``."""

    comparison: str
    server: str
    contender: str
    operation: str
    callers: int


@dataclass(frozen=True, slots=True)
class Turn:
    """One measurement of one contender against one server."""

    cell: Cell
    round: int
    calls: int
    failed: int
    seconds: float
    cpu_seconds: float
    """The user and system time of the client process, on all threads."""
    server_cpu_seconds: float
    others_cores: float = 0.0
    """The number of cores that other processes used."""
    error: str = ""

    @property
    def calls_per_second(self) -> float:
        return self.calls / self.seconds

    @property
    def cpu_us(self) -> float:
        """The client's CPU time per request, in microseconds."""
        return self.cpu_seconds / self.calls * 1e6

    @property
    def server_cpu_us(self) -> float:
        """The server's CPU time per request, in microseconds."""
        return self.server_cpu_seconds / self.calls * 1e6

    @property
    def valid(self) -> bool:
        """Whether the turn measured successful requests."""
        return self.calls > 0 and not self.failed


Quantity = Callable[[Turn], float]


class Turns:
    """The turns of a run, by cell and round."""

    def __init__(self, turns: Iterable[Turn]) -> None:
        self._by_cell: dict[Cell, dict[int, Turn]] = {}
        for turn in turns:
            if turn.valid:
                self._by_cell.setdefault(turn.cell, {})[turn.round] = turn

    def __contains__(self, cell: Cell) -> bool:
        return cell in self._by_cell

    def median(self, cell: Cell, quantity: Quantity) -> float | None:
        """Return the cell's median over its rounds; None if nothing was measured."""
        turns = self._by_cell.get(cell, {})
        return median(map(quantity, turns.values())) if turns else None

    def ratio(self, cell: Cell, to: Cell, quantity: Quantity) -> float | None:
        """Return the median of the ratios within a round; None if no round has both."""
        mine, others = self._by_cell.get(cell, {}), self._by_cell.get(to, {})
        ratios = [quantity(mine[i]) / quantity(others[i]) for i in mine if i in others]
        return median(ratios) if ratios else None
