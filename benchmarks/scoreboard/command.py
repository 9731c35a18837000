"""The steps of ``pinwheel bench scoreboard``."""

from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path

from ...client.config import Config
from ...client.endpoints import PathLike
from ...client.errors import ConfigError
from ..failover import clients
from . import report
from .cells import select
from .export import read_scores, write_scores
from .run import stream_scores
from .scores import Score, differences
from .simulation import Settings


def tested_settings(config: PathLike | None, balancer: str | None) -> Settings:
    """Return the settings that ``--config`` and ``--balancer`` select.

    Raises:
        ConfigError: The file or the policy is invalid, or cannot be simulated.
    """
    if config is None:
        return clients.with_defaults(balancer or str(Config.balancer)).settings
    (client,) = clients.from_file(config, [balancer or clients.selected_policy(config)])
    if client.uses_grpcio:
        raise ConfigError("transport", "grpcio cannot be simulated; remove it and grpc_options")
    return client.settings


def run_command(
    settings: Settings,
    *,
    only: Sequence[str] = (),
    seed: int = 1,
    seeds: int = 1,
    jobs: int = 1,
    no_baseline: bool = False,
    json_file: Path | None = None,
    compare: Sequence[PathLike] = (),
    lists_cells: bool = False,
) -> int:
    """Run the scoreboard, print its results and return the exit code."""
    cells = select(only)
    if lists_cells:
        _print(report.cell_lines(cells))
        return 0
    earlier = [read_scores(path)[0] for path in compare]
    if len(earlier) == 2:
        _print(report.difference_lines(differences(*earlier)))
        return 0
    chosen_seeds = range(seed, seed + seeds)
    scores: list[Score] = []

    def measured() -> Iterator[Score]:
        for score in stream_scores(
            cells, settings, seeds=chosen_seeds, baseline=not no_baseline, jobs=jobs
        ):
            scores.append(score)
            yield score

    if earlier:
        for score in measured():
            _print(report.difference_lines(differences(earlier[0], [score])))
    else:
        _print(report.score_lines(measured()))
    if json_file:
        write_scores(json_file, scores, seeds=chosen_seeds, policy=str(settings["balancer"]))
    failed = [score for score in scores if score.losses or score.crash]
    print(f"\nLost or crashed: {len(failed)} of {len(scores)} cells")
    _print(f"  {score.title}: {', '.join(score.losses) or score.crash}" for score in failed)
    return int(bool(failed))


def _print(lines: Iterable[str]) -> None:
    for line in lines:
        print(line, flush=True)
