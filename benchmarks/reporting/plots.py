"""The shared chart style. Charts are small SVG files that change only when their data does.

They have their own background, so they stay readable on a dark page.
"""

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

from ..loadgen.stats import SLOW_SECONDS, Call

INK, PALE, LINE, GROUND = "#0f172a", "#64748b", "#e2e8f0", "#f8fafc"
BLUE, RED, ORANGE, TEAL, VIOLET = "#2563eb", "#dc2626", "#f59e0b", "#0d9488", "#7c3aed"
FAULT: Final = "#dbe2ea"
"""The background of the period during which a fault is active."""
WIDTH: Final = 750.0
"""The width of a page's text column."""
STEP_SECONDS: Final = 0.5
MINIFY_RULES: Final = {
    r"(\d\.\d)\d+(?=[^<>]*>)": r"\1",  # coordinates, but not numbers in text, to 0.1 pixels
    r'<g id="[^"]*"': "<g",
    r"<g>\s*<g/>\s*</g>": "",  # empty tick marks
    r"\s*\n\s*": " ",
}
POLYLINE: Final = re.compile(r'(?<= d=")M(?: -?[\d.]+){2}(?: L(?: -?[\d.]+){2})+')
"""The straight segments at the start of a path."""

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
    """Return a figure of this size in pixels, and its axes by row."""
    figure = Figure(figsize=(width / 72, height / 72))
    return figure, figure.subplots(rows, columns, squeeze=False, **options).tolist()


def head(figure: Figure, title: str, legend: Mapping[str, str]) -> None:
    """Add a title, and a legend to its right."""
    figure.suptitle(title, x=0.01, ha="left")
    patches = [Patch(color=color, label=label) for label, color in legend.items()]
    figure.legend(handles=patches, loc="outside upper right", ncols=len(patches))


def name_rows(plots: Sequence[Sequence[Axes]], names: Sequence[str]) -> None:
    """Write a name to the left of each row."""
    for row, name in zip(plots, names, strict=True):
        row[0].set_ylabel(name, rotation=0, ha="right", va="center", weight="bold", color=INK)


def show_seconds(plot: Axes, seconds: float) -> None:
    """Make the x-axis a time axis from 0 to ``seconds``."""
    plot.set_xlim(0, seconds)
    plot.xaxis.set_major_locator(MaxNLocator(4, integer=True, prune="lower"))
    plot.xaxis.set_major_formatter("{x:g} s")


def show_bad_calls(plot: Axes, calls: Sequence[Call], seconds: float) -> None:
    """Draw the share of failed and slow requests in each half second."""
    steps = range(int(seconds / STEP_SECONDS) + 1)
    due = [[call for call in calls if int(call.due / STEP_SECONDS) == step] for step in steps]
    failed = [_share(sum(bool(call.error) for call in each), each) for each in due]
    bad = [
        _share(sum(bool(call.error) or call.seconds > SLOW_SECONDS for call in each), each)
        for each in due
    ]
    for shares, color in ((bad, ORANGE), (failed, RED)):
        changes = [0, *(at for at, (a, b) in enumerate(pairwise(shares), 1) if a != b), len(shares)]
        edges = [STEP_SECONDS * at for at in changes]
        plot.stairs([shares[at] for at in changes[:-1]], edges, fill=True, color=color)
    plot.set_ylim(0, 100)
    plot.set_yticks([0, 50, 100], ["0%", "50%", "100%"])


def _share(count: int, calls: Sequence[Call]) -> float:
    return 100 * count / len(calls) if calls else 0.0


def save(figure: Figure, path: Path) -> Path:
    """Write a figure as minified SVG, and return its path."""
    drawn = StringIO()
    no_metadata = dict.fromkeys(("Creator", "Date", "Format", "Type"))
    figure.savefig(drawn, format="svg", metadata=no_metadata)
    text = drawn.getvalue()
    for pattern, replacement in MINIFY_RULES.items():
        text = re.sub(pattern, replacement, text)
    text = POLYLINE.sub(_relative, text)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text.replace('pt"', '"', 2).strip() + "\n", "utf-8")
    return path


def _relative(polyline: re.Match[str]) -> str:
    """Rewrite a polyline in relative coordinates, which have fewer digits."""
    numbers = [float(word) for word in polyline[0].split() if word not in ("M", "L")]
    steps = (round(new - old, 1) for old, new in zip(numbers, numbers[2:], strict=False))
    return f"M {numbers[0]:g} {numbers[1]:g} l " + " ".join(f"{step:g}" for step in steps)
