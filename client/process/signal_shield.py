"""Temporary replacement of Python's signal handlers. interrupts.py decides when they run."""

import signal
import sys
from collections.abc import Callable
from functools import partial
from itertools import compress
from types import FrameType
from typing import Any, Final, TypeAlias

from ..platforms import signal_action_saver

Handler: TypeAlias = Callable[[int, FrameType | None], object]

# The ``signal`` wrappers convert results to enums, and are ten times slower than the C functions
_in_c: Final = sys.modules.get("_signal", signal)
_set_handler: Callable[[int, Any], Any] = _in_c.signal
_handler_of: Callable[[int], Any] = _in_c.getsignal
_save_action: Final = signal_action_saver()

_FAULTS: Final = {"SIGSEGV", "SIGBUS", "SIGFPE", "SIGILL"}
"""Signals that a Python function cannot handle."""
_SIGNALS: Final = tuple(
    int(each) for each in signal.Signals if each.name.startswith("SIG") and each.name not in _FAULTS
)
"""On Windows, the enum also has console events, such as CTRL_C_EVENT. It lacks most real-time
signals, and checking those would slow every call."""


class SignalShield:
    """The replaced handlers and the deferred signals of one call on the main thread.

    A handler can raise anywhere in :meth:`install` and :meth:`restore`. Another call to
    :meth:`restore` then completes the cleanup.
    """

    __slots__ = ("_replaced", "can_hand_over", "deferred", "error", "has_application_handlers")

    def __init__(self) -> None:
        self._replaced: list[tuple[int, Handler, Handler, Callable[[], object] | None]] = []
        self.deferred: dict[int, partial[object]] = {}
        """The calls to handlers that are due, by signal number."""
        self.error: BaseException | None = None
        """The exception that a handler has raised, which the shielded call must end with."""
        self.has_application_handlers = False
        """Whether there is any handler besides Python's own for Ctrl-C, which takes no time."""
        self.can_hand_over = False
        """Whether the current wait can continue on another thread."""

    @property
    def is_application_due(self) -> bool:
        """Whether one of the application's handlers has been deferred."""
        due = list(self.deferred.values())
        return any(each.func is not signal.default_int_handler for each in due)

    def install(self, on_signal: Callable[[Handler, int, FrameType | None], None]) -> None:
        """Route each signal that has a handler to ``on_signal``, which also gets that handler."""
        for number in compress(_SIGNALS, map(callable, map(_handler_of, _SIGNALS))):
            handler = _handler_of(number)
            if not callable(handler):  # a handler has just run and removed it
                continue
            is_default = handler is signal.default_int_handler
            self.has_application_handlers |= not is_default
            restore_action = None if is_default else _save_action(number)
            substitute = partial(on_signal, handler)
            self._replaced.append((number, handler, substitute, restore_action))
            _swap(number, handler, substitute, restore_action)

    def restore(self) -> None:
        """Put back the original handlers, except where the application has installed new ones."""
        for number, handler, substitute, restore_action in self._replaced:
            current = _handler_of(number)
            if current is substitute or current is handler:
                _swap(number, current, handler, restore_action)
        self._replaced.clear()

    def run_deferred(self) -> None:
        """Call the handlers of the deferred signals in order, even if one raises."""
        try:
            for number in list(self.deferred):
                if call_handler := self.deferred.pop(number, None):
                    call_handler()
        finally:
            if self.deferred:
                self.run_deferred()


def _swap(number: int, old: Handler, new: Handler, then: Callable[[], object] | None) -> None:
    """Replace a handler, unless a handler has just run and installed another."""
    if (latest := _set_handler(number, new)) is not old:
        _set_handler(number, latest)
    elif then is not None:
        then()
