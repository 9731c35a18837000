"""The steps of ``pinwheel bench scoreboard``."""

import sys
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Final

from ...client.config import Config
from ...client.endpoints import PathLike
from ...client.errors import ConfigError
from ..failover import clients
from ..failover.clients import ClientSpec
from . import report
from .cell import Cell
from .cells import select
from .export import Results, read_results
from .run import stream_scores
from .scores import Score, differences

MAX_SEEDS: Final = 1000
MAX_JOBS: Final = 61
"""The limit of a process pool on Windows."""


def tested_client(config: PathLike | None, balancer: str | None) -> ClientSpec:
    """Return the client that ``--config`` and ``--balancer`` select.

    Raises:
        ConfigError: The file or the policy is invalid, or cannot be simulated.
    """
    if config is None:
        return clients.with_defaults(balancer or str(Config.balancer))
    (client,) = clients.from_file(config, [balancer or clients.selected_policy(config)])
    if client.uses_grpcio:
        raise ConfigError("transport", "grpcio cannot be simulated; remove it and grpc_options")
    return client


def run_command(
    client: ClientSpec,
    *,
    only: Sequence[str] = (),
    seed: int = 1,
    seeds: int = 1,
    jobs: int = 1,
    no_baseline: bool = False,
    blocking: bool = False,
    json_file: Path | None = None,
    compare: Sequence[PathLike] = (),
    lists_cells: bool = False,
) -> int:
    """Run the scoreboard, print its results and return the exit code.

    Raises:
        ConfigError: An option is invalid.
        OSError: A file cannot be read or written.
    """
    cells = select(only)
    _check_count("--seeds", seeds, MAX_SEEDS)
    _check_count("--jobs", jobs, MAX_JOBS)
    if len(compare) > 2:
        raise ConfigError("--compare", f"takes at most two files; got {len(compare)}")
    if lists_cells:
        _print(report.cell_lines(cells))
        return 0
    if len(compare) == 2:
        if json_file:
            raise ConfigError("--json", "needs a run; pass only one file to --compare")
        return _compare_files(cells, *map(read_results, compare))
    earlier = read_results(compare[0]) if compare else None
    if json_file:
        _check_writable(json_file)

    results = Results(client.name, list(range(seed, seed + seeds)), blocking, [])
    _print([_describe("Tested", results)])
    if not no_baseline:
        _print(["Baseline: round_robin without pings"])
    running = stream_scores(
        cells,
        client.settings,
        seeds=results.seeds,
        baseline=not no_baseline,
        blocking=blocking,
        jobs=jobs,
    )
    scores = _collected(running, results.scores)
    if earlier is None:
        _print(["", *report.LEGEND])
        _print(report.score_lines(scores))
    else:
        _print([_describe("Earlier", earlier)])
        _print(_comparison_lines(earlier.scores, scores))
    if json_file:
        results.write(json_file)
    return _conclude(results)


def _check_count(option: str, count: int, limit: int) -> None:
    if not 1 <= count <= limit:
        raise ConfigError(option, f"must be between 1 and {limit}; got {count}")


def _check_writable(path: Path) -> None:
    """Fail now instead of after the run, and leave the file as it is."""
    existed = path.exists(follow_symlinks=False)
    path.open("a").close()
    if not existed:
        path.unlink()


def _collected(scores: Iterable[Score], collection: list[Score]) -> Iterator[Score]:
    for score in scores:
        collection.append(score)
        yield score


def _describe(label: str, results: Results) -> str:
    first, last = results.seeds[0], results.seeds[-1]
    seeds = f"seed {first}" if first == last else f"seeds {first} to {last}"
    return (
        f"{label}: {results.policy} with {'Client' if results.blocking else 'AsyncClient'}, {seeds}"
    )


def _compare_files(cells: Sequence[Cell], old: Results, new: Results) -> int:
    names = {cell.name for cell in cells}
    new = replace(new, scores=[score for score in new.scores if score.name in names])
    if {score.title for score in new.scores}.isdisjoint(score.title for score in old.scores):
        raise ConfigError("--compare", "the two files have none of these cells in common")
    _print([_describe("Tested", new), _describe("Earlier", old)])
    _print(_comparison_lines(old.scores, new.scores))
    return _conclude(new)


def _comparison_lines(old: Sequence[Score], new: Iterable[Score]) -> Iterator[str]:
    """Yield the differences of each cell as soon as its score arrives, and then their number."""
    measured = {score.title for score in old if score.tested}
    common = different = 0
    yield ""
    for score in new:
        changes = list(differences(old, [score]))
        common += score.tested is not None and score.title in measured
        different += bool(changes)
        yield from report.difference_lines(changes)
    yield f"Cells that differ: {different} of the {common} that both runs measured"


def _conclude(results: Results) -> int:
    """Print the verdict, and return the exit code."""
    _print(["", *report.verdict_lines(results.scores)])
    has_lost = any(score.losses for score in results.scores)
    if has_lost and len(results.seeds) == 1:
        _print(["A narrow loss may be luck. Repeat those cells with --seeds 5."])
    crash = next((score.crash for score in results.scores if score.crash), "")
    if crash:
        print(f"\nThe first crash:\n{crash}", end="", file=sys.stderr)
    return int(has_lost or bool(crash))


def _print(lines: Iterable[str]) -> None:
    for line in lines:
        print(line, flush=True)
