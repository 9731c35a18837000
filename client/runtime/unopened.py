"""The warning for an object that has no effect until it is opened."""

from __future__ import annotations

import sys
import warnings


class WarnsIfUnopened:
    """A base class that warns like a coroutine that is never awaited.

    An unopened instance must not be part of a reference cycle. It is then finalized at once, and
    the warning points to the line that dropped it.
    """

    _is_unused = False
    """Set once the arguments have been accepted, and cleared on first use."""
    _warns_at_exit = True

    def __bool__(self) -> bool:
        """Return True even before it is opened, so that ``with lock or nullcontext():`` works."""
        return True

    def __del__(self) -> None:
        if self._is_unused and (self._warns_at_exit or not sys.is_finalizing()):
            text = f"{self!r} was never opened, so it had no effect; use it in a `with` block"
            warnings.warn(text, RuntimeWarning, stacklevel=2)
