"""The table of costs in the manual."""

import re

from tests.support.paths import ROOT

from .measure import GATE_SIZES, METRICS, Workload
from .workloads import WORKLOADS

PAGE = ROOT / "docs" / "recipes" / "index.md"
HEAD = ("Recipe", "Operation", "Raft writes", "Watch events", "Messages to etcd")
PER_PARTICIPANT = " *n*"


def label(workload: Workload) -> list[str]:
    """Return the cells that name a workload's row."""
    return [f"`{workload.recipe}`", re.sub(r"\bn\b", "*n*", workload.operation)]


def costs(workload: Workload) -> list[tuple[float, bool]]:
    """Return the number in each of the other cells, and whether it is per participant."""
    n = GATE_SIZES[-1]
    return [(workload.comparable(metric, n), metric in workload.linear) for metric in METRICS]


def parse(cell: str) -> tuple[float, bool]:
    """Read a cell, as ``costs`` would return it."""
    return float(cell.removesuffix(PER_PARTICIPANT)), cell.endswith(PER_PARTICIPANT)


def write() -> None:
    """Measure all workloads, and replace the table."""
    rows = [HEAD, ["---"] * len(HEAD)]
    for workload in WORKLOADS.values():
        cells = [f"{round(cost, 1):g}{PER_PARTICIPANT * each}" for cost, each in costs(workload)]
        rows.append(label(workload) + cells)
    table = "".join(f"| {' | '.join(row)} |\n" for row in rows)
    between_markers = r"(?s)(?<=<!-- costs: begin -->\n).*(?=<!-- costs: end -->)"
    text = re.sub(between_markers, lambda _: f"\n{table}\n", PAGE.read_text("utf-8"))
    PAGE.write_text(text, "utf-8")
