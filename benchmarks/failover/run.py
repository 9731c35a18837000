"""One run of a scenario, in real or in virtual time."""

from collections.abc import Sequence
from pathlib import Path

from .clients import ClientSpec
from .live import run_live
from .results import Missing, Results
from .scenario import Scenario
from .simulated import run_simulated
from .worker import first_error


def run_fault(
    fault: Scenario,
    clients: Sequence[ClientSpec],
    *,
    binary: Path | None = None,
    repeat: int = 0,
    every_ms: float | None = None,
    seed: int | None = None,
) -> Results:
    """Run a scenario on a new cluster.

    Args:
        fault: The scenario.
        clients: The clients to compare.
        binary: An etcd binary for a live run, or None for the bundled server.
        repeat: The number of this run. It is added to ``seed``.
        every_ms: Replaces the scenario's rate with two requests per this interval.
        seed: The seed of a simulation, or None for a live run.

    Returns:
        The results. A failure of the cluster or of a worker is not raised but listed as missing.
    """
    if every_ms is not None:
        fault = fault.with_interval(every_ms)
    try:
        if seed is None:
            return run_live(fault, clients, binary=binary, repeat=repeat)
        return run_simulated(fault, clients, seed=seed + repeat, repeat=repeat)
    except Exception as error:
        return not_measured(fault, clients, repeat, _reason(first_error(error)))


def not_measured(
    fault: Scenario, clients: Sequence[ClientSpec], repeat: int, reason: str
) -> Results:
    """Return the results of a run that measured none of its clients."""
    return Results(missing=[Missing(fault.name, each.name, repeat, reason) for each in clients])


def _reason(error: BaseException) -> str:
    """Describe an error in one line. A member's error ends with its log; keep the last line."""
    first, *log = str(error).strip().splitlines() or [type(error).__name__]
    return f"{first} {log[-1]}" if log else first
