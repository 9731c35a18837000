"""The results as a JSON file."""

import json
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from ...base import __version__
from ...client.endpoints import PathLike
from ...client.errors import ConfigError
from .scores import Score, Side


@dataclass(frozen=True)
class Results:
    """A run of the scoreboard. It leaves out the settings, whose metadata may be secret."""

    policy: str
    seeds: list[int]
    blocking: bool
    scores: list[Score]

    def write(self, path: PathLike) -> None:
        document = {
            "version": __version__,
            "policy": self.policy,
            "seeds": self.seeds,
            "blocking": self.blocking,
            "cells": [asdict(score) | {"losses": score.losses} for score in self.scores],
        }
        Path(path).write_text(json.dumps(document, indent=1) + "\n", "utf-8")


def read_results(path: PathLike) -> Results:
    """Read a file that :meth:`Results.write` wrote.

    Raises:
        ConfigError: The file has another format.
        OSError: The file cannot be read.
    """
    try:
        document = json.loads(Path(path).read_bytes())
        scores = [_score(**cell) for cell in document["cells"]]
        return Results(document["policy"], list(document["seeds"]), document["blocking"], scores)
    except (ValueError, LookupError, TypeError) as error:
        raise ConfigError("--compare", f"{path} is not a file that --json wrote") from error


def _score(tested: Any, baseline: Any, losses: object, **others: Any) -> Score:
    return Score(tested=tested and Side(**tested), baseline=baseline and Side(**baseline), **others)
