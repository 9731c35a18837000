"""How a program learns that it has lost a lease, a lock or leadership."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from ..arguments import patience
from ..runtime.async_waiting import Event, shielded
from ..runtime.callbacks import call_all
from ..streams.keep_alive import LossReason

_REPORTED: Final = frozenset(
    {LossReason.EXPIRED, LossReason.UNANSWERED, LossReason.DENIED, LossReason.DELETED}
)
"""Reasons that callbacks are called for; the others are the program's own doing."""


class AsyncLossSignal:
    """Whether something is lost: like an asyncio.Event, with a reason."""

    def __init__(self) -> None:
        self._event = Event()
        self._callbacks: deque[Callable[[LossReason], object]] = deque()
        self._is_notified = False

    @property
    def reason(self) -> LossReason | None:
        """Why it is lost; None: it is not."""
        raise NotImplementedError

    def is_set(self) -> bool:
        """Return whether it is lost, or has to be treated as lost."""
        return self.reason is not None

    def __bool__(self) -> bool:
        return self.is_set()

    @shielded
    async def wait(self, timeout: float | None = None) -> bool:
        """Wait until it is lost; return False after ``timeout`` seconds."""
        seconds = patience("timeout", timeout)
        return self.is_set() or await self._event.wait(seconds)

    def add_callback(self, callback: Callable[[LossReason], object]) -> None:
        """Call ``callback(reason)`` when it is lost, or now if it already is.

        It is not called when the program itself ends the lease or the lock: by leaving the block,
        releasing, resigning, revoking, or closing the client. The blocking client calls it on a
        background thread, the asyncio client on the event loop; it must not block. Exceptions go to
        ``threading.excepthook``, or to the loop's exception handler.
        """
        self._callbacks.append(callback)
        if self._is_notified:
            self.notify()

    def remove_callback(self, callback: Callable[[LossReason], object]) -> None:
        """Do not call it any more."""
        with suppress(ValueError, IndexError):  # it was called, or is being called
            self._callbacks.remove(callback)

    def notify(self) -> None:
        """Wake who waits for it; call the callbacks, unless the program itself ended it."""
        self._event.set()
        self._is_notified = True
        if self.reason in _REPORTED:
            call_all(self._callbacks, self.reason)
