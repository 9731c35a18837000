"""Says why something has failed, for people."""

from __future__ import annotations

import os


def cause(error: BaseException) -> str:
    """Return an exception's text; of the system's errors, the system's own words."""
    number = error.errno if isinstance(error, OSError) else None
    if number is not None and number > 0:  # asyncio replaces the text of some
        return os.strerror(number)
    return str(error) or type(error).__name__
