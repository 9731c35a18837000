"""The demo's output: at most 80 columns, in color only on a terminal."""

import os
import sys
from collections.abc import Sequence

_HAS_STYLE = (
    sys.stdout.isatty() and not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"
)
BOLD, DIM, GREEN, PLAIN = (
    ("\033[1m", "\033[2m", "\033[32m", "\033[0m") if _HAS_STYLE else ("", "", "", "")
)
CODE_COLUMNS = 42


def title(text: str) -> None:
    print(f"\n{BOLD}{text}{PLAIN}", flush=True)


def show(code: str, result: object) -> None:
    """Print an action and, in the right column, its result."""
    print(f"  {code:<{CODE_COLUMNS}} {GREEN}{result}{PLAIN}", flush=True)


def note(text: str) -> None:
    print(f"  {DIM}{text}{PLAIN}", flush=True)


def summary(lines: Sequence[str]) -> None:
    title("Summary")
    for line in lines:
        print(f"- {line}")
