"""Attribution of warnings to the application code that called the client."""

import inspect


def caller_stacklevel() -> int:
    """Return the ``stacklevel`` of the first frame outside this package."""
    package = __name__.partition(".")[0]
    frame, level = inspect.currentframe(), 0
    while frame is not None and frame.f_globals.get("__name__", "").partition(".")[0] == package:
        frame, level = frame.f_back, level + 1
    return level
