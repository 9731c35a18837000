"""Running cells for several seeds, in this process or in workers."""

import signal
import time
import traceback
import warnings
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import AbstractContextManager, ExitStack, nullcontext
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice
from typing import Final, TypeAlias

from .cell import Cell
from .measures import Tally
from .scores import Score, Side
from .simulation import Settings, simulate_cell

BASELINE: Final = {"balancer": "round_robin", "keepalive_time": None}
"""A client that does nothing on its own, like clientv3 with its default settings."""

Patch: TypeAlias = Callable[[], AbstractContextManager[object]]


def run_cells(
    cells: Sequence[Cell],
    settings: Settings | None = None,
    *,
    seeds: Sequence[int] = (1,),
    baseline: bool = True,
    blocking: bool = False,
    jobs: int = 1,
    patch: Patch = nullcontext,
) -> list[Score]:
    """Run cells, and return a score for each of their timeouts.

        before = run_cells(select(["failover"]), baseline=False)
        after = run_cells(select(["failover"]), baseline=False, patch=without_hedges)
        print(*differences(before, after), sep="\\n")

    Args:
        cells: The cells, usually from :func:`.cells.select`.
        settings: The tested client's arguments for ``Config``. Each cell sets the endpoints and
            the timeout.
        seeds: The seeds whose counts are added up.
        baseline: Whether to run the baseline too. Without it, no cell is lost.
        blocking: Whether to use ``Client`` instead of ``AsyncClient``.
        jobs: The number of processes. With 1, everything runs in this one.
        patch: Returns a context manager, which is entered around each simulation in the process
            that runs it. With several jobs, it and the settings must be picklable.
    """
    return list(
        stream_scores(
            cells,
            settings or {},
            seeds=seeds,
            baseline=baseline,
            blocking=blocking,
            jobs=jobs,
            patch=patch,
        )
    )


def stream_scores(
    cells: Sequence[Cell],
    settings: Settings,
    *,
    seeds: Sequence[int],
    baseline: bool,
    blocking: bool,
    jobs: int,
    patch: Patch = nullcontext,
) -> Iterator[Score]:
    """Yield the scores of :func:`run_cells` in order, each as soon as it is known."""
    sides = [settings, BASELINE] if baseline else [settings]
    run = partial(_run, sides, patch)
    work = [(replace(cell, blocking=blocking), seed) for cell in cells for seed in seeds]
    with ExitStack() as stack:
        if jobs > 1:
            pool = ProcessPoolExecutor(jobs, initializer=_prepare_worker)
            stack.callback(pool.terminate_workers)
            runs = pool.map(run, work)
        else:
            runs = map(run, work)
        for cell in cells:
            yield from _scores(cell, list(islice(runs, len(seeds))), len(sides))


def _prepare_worker() -> None:
    """Leave Ctrl-C and the warnings about settings to the parent, which reports them once."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    warnings.simplefilter("ignore", FutureWarning)


@dataclass(frozen=True)
class _Run:
    tallies: list[Tally]
    """For each timeout, the tally of each side."""
    crash: str
    cpu_seconds: float


def _run(sides: Sequence[Settings], patch: Patch, work: tuple[Cell, int]) -> _Run:
    cell, seed = work
    settings = [{**side, "timeout": timeout} for timeout in cell.timeouts for side in sides]
    started = time.process_time()
    with patch():
        try:
            tallies, crash = simulate_cell(cell, settings, seed), ""
        except Exception:  # a custom policy may raise anything, and the other cells still count
            tallies, crash = [], traceback.format_exc()
    return _Run(tallies, crash, time.process_time() - started)


def _scores(cell: Cell, runs: Sequence[_Run], side_count: int) -> Iterator[Score]:
    crash = next((run.crash for run in runs if run.crash), "")
    cpu_seconds = sum(run.cpu_seconds for run in runs) / len(cell.timeouts)
    by_side = [] if crash else zip(*(run.tallies for run in runs), strict=True)
    sides = (_side(sum(tallies, Tally())) for tallies in by_side)
    for timeout in cell.timeouts:
        tested = next(sides, None)
        baseline = next(sides, None) if side_count > 1 else None
        yield Score(
            cell.group,
            cell.name,
            timeout,
            cell.tolerance_points,
            tested,
            baseline,
            crash,
            cpu_seconds,
        )


def _side(tally: Tally) -> Side:
    return Side(tally.measures(), dict(tally.errors), dict(tally.rpcs))
