"""The look of all pictures, drawn with matplotlib: small SVG files that change only with figures.

They have a ground of their own, for pages with a dark one.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from io import StringIO
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

import matplotlib
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Patch
from matplotlib.ticker import MaxNLocator

from ...loadgen.stats import SLOW_SECONDS, Call

INK, PALE, LINE, GROUND = "#0f172a", "#64748b", "#e2e8f0", "#f8fafc"
BLUE, RED, ORANGE, TEAL, VIOLET = "#2563eb", "#dc2626", "#f59e0b", "#0d9488", "#7c3aed"
FAULT: Final = "#dbe2ea"
"""The ground behind the time in which a fault lasts."""
WIDTH: Final = 750.0
"""That of a page's text."""
STEP_SECONDS: Final = 0.5
SHORTER: Final = {
    r"(\d\.\d)\d+": r"\1",  # a tenth of a pixel is enough
    r'<g id="[^"]*"': "<g",
    r"<g>\s*<g/>\s*</g>": "",  # marks of no size
    r"\s*\n\s*": " ",
}

matplotlib.rcParams.update(
    {
        "axes.axisbelow": True,
        "axes.edgecolor": LINE,
        "axes.facecolor": GROUND,
        "axes.grid": True,
        "axes.grid.axis": "y",
        "axes.spines.left": False,
        "axes.spines.right": False,
        "axes.spines.top": False,
        "axes.titlelocation": "left",
        "axes.titlesize": 11,
        "axes.titleweight": "bold",
        "figure.constrained_layout.use": True,
        "figure.dpi": 72,  # so that a point is a pixel
        "figure.titlesize": 14,
        "figure.titleweight": "bold",
        "font.family": "sans-serif",
        "font.sans-serif": ["DejaVu Sans"],
        "font.size": 10,
        "grid.color": LINE,
        "legend.borderaxespad": 0.4,
        "legend.frameon": False,
        "legend.handlelength": 1,
        "lines.linewidth": 1.3,
        "savefig.bbox": "tight",
        "svg.fonttype": "none",
        "svg.hashsalt": "etcd-pinwheel",
        "text.color": INK,
        "xtick.color": PALE,
        "xtick.major.size": 0,
        "ytick.color": PALE,
        "ytick.major.size": 0,
        "ytick.minor.size": 0,
    }
)


def grid(
    rows: int, columns: int, height: float, *, width: float = WIDTH, **options: Any
) -> tuple[Figure, list[list[Axes]]]:
    """Return a picture, whose size is in pixels, and its plots by row."""
    figure = Figure(figsize=(width / 72, height / 72))
    return figure, figure.subplots(rows, columns, squeeze=False, **options).tolist()


def head(figure: Figure, title: str, legend: Mapping[str, str]) -> None:
    """Write a title, and on its right what the colours mean."""
    figure.suptitle(title, x=0.01, ha="left")
    patches = [Patch(color=colour, label=words) for words, colour in legend.items()]
    figure.legend(handles=patches, loc="outside upper right", ncols=len(patches))


def name_rows(plots: Sequence[Sequence[Axes]], names: Sequence[str]) -> None:
    """Write a name to the left of each row."""
    for row, name in zip(plots, names, strict=True):
        row[0].set_ylabel(name, rotation=0, ha="right", va="center", weight="bold", color=INK)


def show_seconds(plot: Axes, seconds: float) -> None:
    """Let the time go from 0 to so many seconds."""
    plot.set_xlim(0, seconds)
    plot.xaxis.set_major_locator(MaxNLocator(4, integer=True, prune="lower"))
    plot.xaxis.set_major_formatter("{x:g} s")


def show_bad_calls(plot: Axes, calls: Sequence[Call], seconds: float) -> None:
    """Draw which share of the calls failed, and was slow, in each half second."""
    steps = range(int(seconds / STEP_SECONDS) + 1)
    due = [[call for call in calls if int(call.due / STEP_SECONDS) == step] for step in steps]
    failed = [_share(sum(bool(call.error) for call in each), each) for each in due]
    bad = [
        _share(sum(bool(call.error) or call.seconds > SLOW_SECONDS for call in each), each)
        for each in due
    ]
    for shares, colour in ((bad, ORANGE), (failed, RED)):
        changes = [0, *(at for at, (a, b) in enumerate(pairwise(shares), 1) if a != b), len(shares)]
        edges = [STEP_SECONDS * at for at in changes]
        plot.stairs([shares[at] for at in changes[:-1]], edges, fill=True, color=colour)
    plot.set_ylim(0, 100)
    plot.set_yticks([0, 50, 100], ["0 %", "50 %", "100 %"])


def _share(count: int, calls: Sequence[Call]) -> float:
    return 100 * count / len(calls) if calls else 0.0


def save(figure: Figure, path: Path) -> Path:
    """Write a picture as SVG, without what nobody sees; return its path."""
    drawn = StringIO()
    nothing = dict.fromkeys(("Creator", "Date", "Format", "Type"))
    figure.savefig(drawn, format="svg", metadata=nothing)
    text = drawn.getvalue()
    for seen, kept in SHORTER.items():
        text = re.sub(seen, kept, text)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text.replace('pt"', '"', 2).strip() + "\n")
    return path
