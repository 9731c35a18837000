"""The seeds that detect each planted bug: how to find and store them."""

import json
from concurrent.futures import ProcessPoolExecutor
from dataclasses import asdict, dataclass
from pathlib import Path

from .mutants import MUTANTS, mutated
from .run import run

SEEDS_PATH = Path(__file__).with_name("mutant_seeds.json")


@dataclass(frozen=True, slots=True)
class Detection:
    """A seed whose run breaks a rule when the bug is planted."""

    seed: int
    rule: str


def detections() -> dict[str, Detection]:
    """Return the stored detections, by the name of the mutant."""
    return {name: Detection(**each) for name, each in json.loads(SEEDS_PATH.read_text()).items()}


def find_seed(name: str, seeds: int) -> Detection | None:
    """Return the first of `seeds` seeds that fails with a mutant, and passes without it."""
    for seed in range(seeds):
        with mutated(name):
            outcome = run(seed)
        if outcome.failed and not run(seed).failed:
            return Detection(seed, outcome.rule)
    return None


def still_detects(name: str, detection: Detection) -> bool:
    """Return whether a stored detection still works."""
    with mutated(name):
        return run(detection.seed).rule == detection.rule


def find(names: list[str], seeds: int, processes: int) -> list[str]:
    """Find seeds for `names`, or for all undetected mutants; return those without a seed."""
    known = detections() if SEEDS_PATH.exists() else {}
    wanted = names or [
        name for name in MUTANTS if name not in known or not still_detects(name, known[name])
    ]
    missed = []
    with ProcessPoolExecutor(processes) as pool:
        for name, detection in zip(
            wanted, pool.map(find_seed, wanted, [seeds] * len(wanted)), strict=True
        ):
            known.pop(name, None)
            if detection is None:
                missed.append(name)
            else:
                known[name] = detection
            print(f"{name}: {detection or f'not in {seeds} seeds'}", flush=True)
    lines = {name: asdict(known[name]) for name in MUTANTS if name in known}
    SEEDS_PATH.write_text(json.dumps(lines, indent=2) + "\n")
    return missed
