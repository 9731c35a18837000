"""Human-readable descriptions of exceptions."""

from __future__ import annotations

import os


def cause(error: BaseException) -> str:
    """Describe an exception, using the operating system's message if it has an errno."""
    number = error.errno if isinstance(error, OSError) else None
    if number is not None and number > 0:  # asyncio replaces the message of some errors
        return os.strerror(number)
    return str(error) or type(error).__name__
