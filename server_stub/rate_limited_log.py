"""Rate-limited logging for errors that clients and peers can trigger repeatedly."""

import logging
from collections.abc import Callable, Mapping
from typing import Final

_MAX_KEYS: Final = 256


class RateLimitedLog:
    """A logger that emits at most ``max_lines`` per key and interval, and counts the rest."""

    def __init__(
        self,
        log: logging.Logger,
        every_seconds: float,
        now: Callable[[], float],
        max_lines: int = 1,
    ) -> None:
        self._log = log
        self._every_seconds = every_seconds
        self._now = now
        self._max_lines = max_lines
        self._logged: dict[object, tuple[float, int, int]] = {}
        """Each key's interval start, lines logged in the interval, and lines suppressed."""

    def log(
        self,
        key: object,
        text: str,
        *args: object,
        level: int = logging.WARNING,
        extra: Callable[[], Mapping[str, object]] = dict,
    ) -> None:
        """Log a line unless ``key`` has reached its limit for the current interval.

        ``extra`` returns additional fields. It is not called for a suppressed line.
        """
        now = self._now()
        started, lines, suppressed = self._logged.get(key, (now, 0, 0))
        if now - started >= self._every_seconds:
            started, lines = now, 0
        if lines == self._max_lines:
            self._logged[key] = started, lines, suppressed + 1
            return
        if suppressed:
            text += f" (similar messages suppressed: {suppressed})"
        self._logged.pop(key, None)
        while len(self._logged) >= _MAX_KEYS:  # remote clients control some keys
            del self._logged[next(iter(self._logged))]
        self._logged[key] = started, lines + 1, 0
        self._log.log(level, text, *args, extra=extra())
