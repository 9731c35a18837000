"""The limit on a file's size. ``nesting.MAX_DEPTH`` limits its depth."""

from typing import Final

MAX_FILE_BYTES: Final = 4_000_000
"""Larger than any release, even in UTF-16. It also limits a file's size after expansion."""


class Expansion:
    """The running size of a file's settings, as aliases, variables or dotted names are expanded."""

    def __init__(self, cause: str) -> None:
        self._cause = cause
        self.size = 0
        """The approximate length of the settings as JSON."""

    def add(self, size: int) -> None:
        """Count more characters. Raises ValueError beyond the limit."""
        self.size += size
        if self.size > MAX_FILE_BYTES:
            limit = f"the limit of {MAX_FILE_BYTES:,} bytes"
            raise ValueError(f"the file exceeds {limit} when its {self._cause} are expanded")
