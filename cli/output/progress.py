"""How far long work has come: a line on standard error that is rewritten, on terminals only."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from typing import Final, Self

from ...escaping import escape_line

_BAR_COLUMNS: Final = 30
_PAUSE_SECONDS: Final = 0.1
_CLEAR_LINE: Final = "\r\x1b[K"


class Progress:
    """Shows a bar and a text until the ``with`` block ends; it leaves an empty line behind."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._is_shown = sys.stderr.isatty()
        self._clock = clock
        self._next = clock()

    def update(self, share: float | None, text: str) -> None:
        """Show that this share of the work is done, from 0 to 1; None: it is unknown."""
        now = self._clock()
        if not self._is_shown or now < self._next:
            return
        self._next = now + _PAUSE_SECONDS
        line = text if share is None else f"{bar(share)} {text}"
        self._write(_CLEAR_LINE + escape_line(line))

    def clear(self) -> None:
        """Make room for another line; the next update is shown at once."""
        if self._is_shown:
            self._write(_CLEAR_LINE)
            self._next = self._clock()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.clear()

    def _write(self, text: str) -> None:
        sys.stderr.write(text)
        sys.stderr.flush()


def bar(share: float) -> str:
    """Return e.g. ``[=====     ]  50 %``."""
    share = min(max(share, 0.0), 1.0)
    return f"[{'=' * int(share * _BAR_COLUMNS):{_BAR_COLUMNS}}] {share:4.0%}".replace("%", " %")
