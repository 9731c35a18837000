"""Sequence diagrams of typical requests on a shared time axis, with one lane per member."""

from collections.abc import Sequence
from itertools import pairwise
from pathlib import Path as File
from typing import Final

from matplotlib.axes import Axes

from benchmarks.operations.request_paths.capture import CLIENT
from benchmarks.operations.request_paths.run import Typical
from benchmarks.operations.request_paths.steps import CONTACTED, LEADER, VOTER, Path
from etcd_pinwheel.benchmarks.reporting import plots
from etcd_pinwheel.benchmarks.reporting.plots import BLUE, TEAL

NAMES: Final = {CLIENT: "client", CONTACTED: "follower", LEADER: "leader", VOTER: "follower"}


def draw(path: File, title: str, typical: Sequence[Typical]) -> File:
    """Draw one diagram per request path, stacked vertically."""
    heights = [len(lanes(each.path)) + 1 for each in typical]
    height = 26 * sum(heights) + 60
    figure, rows = plots.grid(len(typical), 1, height, sharex=True, height_ratios=heights)
    for each, (plot,) in zip(typical, rows, strict=True):
        _draw(plot, each)
    rows[-1][0].set_xlim(0, 1.08 * max(each.total for each in typical))
    rows[-1][0].xaxis.set_major_formatter("{x:g} ms")
    plots.head(figure, title, {"message": BLUE, "processing or disk wait": TEAL})
    return plots.save(figure, path)


def name_of(path: Path) -> str:
    """Return the label of a request path."""
    return f"{path.name}, sent to {'the leader' if path.at_leader else 'a follower'}"


def lanes(path: Path) -> list[str]:
    """Return the roles that take part in a request, starting with the client."""
    used = {role for step in path.steps for role in (step.sender, step.receiver)}
    if path.at_leader:
        used.discard(CONTACTED)  # the contacted member is the leader
    return [role for role in (CLIENT, CONTACTED, LEADER, VOTER) if role in used]


def _draw(plot: Axes, typical: Typical) -> None:
    path, at = typical.path, typical.at
    roles = lanes(path)

    def lane(role: str) -> int:
        return roles.index(LEADER if path.at_leader and role == CONTACTED else role)

    plot.set_title(name_of(path))
    plot.set_yticks(range(len(roles)), [NAMES[role] for role in roles])
    plot.set_ylim(len(roles) - 0.3, -0.6)
    plot.hlines([0, 0], [0, at[-1]], [at[0], typical.total], color=TEAL, linewidth=4)
    for step, x in zip(path.steps, at, strict=True):
        plot.vlines(x, lane(step.sender), lane(step.receiver), color=BLUE)
    for (step, after), (x, end) in zip(pairwise(path.steps), pairwise(at), strict=True):
        y = lane(step.receiver)
        plot.hlines(y, x, end, color=TEAL, linewidth=4)
        # Put the label on the side that the next message does not cross.
        up, aligned = (4, "bottom") if lane(after.receiver) > y else (-4, "top")
        plot.annotate(step.then, (x, y), (4, up), textcoords="offset points", va=aligned)
    label = f"{typical.total:.1f} ms"
    plot.annotate(label, (typical.total, 0), (5, 0), textcoords="offset points", va="center")
