"""Progress output: a bar on a terminal, and plain lines anywhere else."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager

from rich.console import Console
from rich.live import Live
from rich.progress_bar import ProgressBar
from rich.table import Table


def rough_time(seconds: float) -> str:
    """Format an estimate with no more precision than it has."""
    return f"{max(5, 5 * round(seconds / 5))} s" if seconds < 100 else f"{seconds / 60:.0f} min"


class Estimate:
    """The time remaining, corrected by how long the finished runs really took."""

    def __init__(
        self, planned: Sequence[float], clock: Callable[[], float] = time.monotonic
    ) -> None:
        self._planned = planned
        self._clock = clock
        self._began = self._run_began = clock()
        self.finished = 0

    def finish_run(self) -> None:
        self._run_began = self._clock()
        self.finished += 1

    @property
    def elapsed(self) -> float:
        return self._clock() - self._began

    @property
    def remaining(self) -> float:
        done, left = self._planned[: self.finished], self._planned[self.finished :]
        if not left:
            return 0.0
        pace = (self._run_began - self._began) / sum(done) if done else 1.0
        current = max(left[0] * pace - (self._clock() - self._run_began), 1.0)
        return current + sum(left[1:]) * pace


class Progress:
    """Reports each run while it is in progress."""

    def __init__(self, console: Console, planned_seconds: Sequence[float]) -> None:
        self._console = console
        self._total = len(planned_seconds)
        self._estimate = Estimate(planned_seconds)

    @contextmanager
    def run(self, title: str) -> Iterator[None]:
        heading = f"[{self._estimate.finished + 1}/{self._total}] {title}"
        if self._console.is_interactive:
            with Live(
                console=self._console, get_renderable=lambda: self._bar(heading), transient=True
            ):
                yield
        else:
            self._console.print(f"{heading}, about {rough_time(self._estimate.remaining)} left")
            yield
        self._estimate.finish_run()

    def _bar(self, heading: str) -> Table:
        elapsed, remaining = self._estimate.elapsed, self._estimate.remaining
        minutes, seconds = divmod(round(remaining), 60)
        row = Table.grid(padding=(0, 1))
        row.add_row(
            ProgressBar(total=elapsed + remaining, completed=elapsed, width=24),
            f"{minutes}:{seconds:02} left",
            heading,
        )
        return row
