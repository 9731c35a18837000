"""A progress line on standard error, shown only on a terminal."""

import sys
import time
from collections.abc import Callable
from typing import Final, Self

from ...base.text.escaping import escape_line

_BAR_COLUMNS: Final = 30
_UPDATE_INTERVAL_SECONDS: Final = 0.1
_CLEAR_LINE: Final = "\r\x1b[K"


class Progress:
    """A progress bar with a text. The line is cleared when the ``with`` block ends."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._is_terminal = sys.stderr.isatty()
        self._is_shown = False
        self._clock = clock
        self._next_update = clock()

    def update(self, fraction: float | None, text: str) -> None:
        """Show the completed fraction, from 0 to 1. None shows the text without a bar."""
        now = self._clock()
        if not self._is_terminal or now < self._next_update:
            return
        self._next_update = now + _UPDATE_INTERVAL_SECONDS
        line = text if fraction is None else f"{bar(fraction)} {text}"
        self._is_shown = True
        self._write(_CLEAR_LINE + escape_line(line))

    def clear(self) -> None:
        """Clear the line for other output. The next update is shown immediately."""
        if self._is_shown:
            self._write(_CLEAR_LINE)
            self._next_update = self._clock()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.clear()

    def _write(self, text: str) -> None:
        sys.stderr.write(text)
        sys.stderr.flush()


def bar(fraction: float) -> str:
    """Return a bar such as ``[=====     ]  50%``."""
    fraction = min(max(fraction, 0.0), 1.0)
    return f"[{'=' * int(fraction * _BAR_COLUMNS):{_BAR_COLUMNS}}] {fraction:4.0%}"
