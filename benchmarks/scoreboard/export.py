"""The results as a JSON file."""

import json
from collections.abc import Sequence
from dataclasses import asdict
from pathlib import Path

from ...base import __version__
from ...client.endpoints import PathLike
from ...client.errors import ConfigError
from .scores import Score, Side


def write_scores(
    path: PathLike, scores: Sequence[Score], *, seeds: Sequence[int], policy: str
) -> None:
    """Write a run's results. The settings are left out, because their metadata may be secret."""
    cells = [asdict(score) | {"losses": score.losses} for score in scores]
    document = {"version": __version__, "policy": policy, "seeds": list(seeds), "cells": cells}
    Path(path).write_text(json.dumps(document, indent=1) + "\n", "utf-8")


def read_scores(path: PathLike) -> tuple[list[Score], list[int]]:
    """Return the scores and the seeds in a file from :func:`write_scores`.

    Raises:
        ConfigError: The file has another format.
        OSError: The file cannot be read.
    """
    try:
        document = json.loads(Path(path).read_bytes())
        scores = []
        for cell in document["cells"]:
            del cell["losses"]
            sides = {name: cell[name] and Side(**cell[name]) for name in ("tested", "baseline")}
            scores.append(Score(**cell | sides))
        return scores, list(document["seeds"])
    except (ValueError, LookupError, TypeError) as error:
        raise ConfigError("--compare", f"{path} is not a file that --json wrote") from error
