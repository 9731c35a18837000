"""The signal that notifies an application of a lost lease, lock or leadership."""

from collections import deque
from collections.abc import Callable
from contextlib import suppress

from ...base.ordered_set import OrderedSet
from ..arguments import Duration, plain_function, wait_seconds
from ..lease.renewal import LossReason
from ..runtime.async_background import Background
from ..runtime.async_waiting import Event, shielded
from ..runtime.callbacks import call_all
from ..telemetry.losses import LOSS_CAUSES


class AsyncLossSignal:
    """A loss signal. It works like an asyncio.Event with a reason, and is truthy once set."""

    def __init__(self) -> None:
        self._event = Event()
        self._callbacks: deque[Callable[[LossReason], object]] = deque()
        self._followers: deque[Callable[[LossReason], object]] = deque()
        """The client's own callbacks, which do not tell the application."""
        self._is_notified = self._is_alerted = self._was_seen = False

    @property
    def reason(self) -> LossReason | None:
        """The reason for the loss, or None if nothing was lost."""
        reason = self.peek()
        if reason is not None:
            self._was_seen = True
        return reason

    def peek(self) -> LossReason | None:
        """Return :attr:`reason` for the client's own use.

        :meta private:
        """
        raise NotImplementedError

    def was_seen(self) -> bool:
        """Return whether the application has learned of the loss, and may have stopped early.

        :meta private:
        """
        return self._was_seen

    def is_set(self) -> bool:
        """Check for a loss without waiting.

        Returns:
            True if the lease, lock or leadership is lost or must be presumed lost.
        """
        return self.reason is not None

    def __bool__(self) -> bool:
        return self.is_set()

    @shielded
    async def wait(self, timeout: Duration | None = None) -> bool:
        """Wait for a loss.

        Args:
            timeout: The maximum time to wait, in seconds. None waits indefinitely.

        Returns:
            True after a loss, or False if the timeout expired first.

        Raises:
            InvalidArgument: ``timeout`` is not a number or None.
        """
        seconds = wait_seconds("timeout", timeout)
        is_lost = self.is_set() or await self._event.wait(seconds)
        if is_lost:
            self._was_seen = True
        return is_lost

    def add_callback(self, callback: Callable[[LossReason], object]) -> None:
        """Register a function to call on loss, or call it now if the loss has already occurred.

        The callback is not called when the application itself ends the lease or lock by leaving the
        block, releasing, resigning, revoking or closing the client. The exception is a lock,
        leadership or job that is still in use, whose callbacks run when the client closes.

        The blocking client runs callbacks on a background thread and passes their exceptions to
        ``threading.excepthook``. The asyncio client runs them on the event loop and passes their
        exceptions to the loop's exception handler.

        Args:
            callback: The function to call as ``callback(reason)``. It must not block.

        Raises:
            InvalidArgument: ``callback`` is an async function. Start a task from a plain one.
        """
        self._callbacks.append(plain_function("callback", callback))
        if self._is_alerted:
            self._call_back()
        elif self._is_notified:
            self.notify()

    def remove_callback(self, callback: Callable[[LossReason], object]) -> None:
        """Unregister a callback. Do nothing if it is not registered.

        Args:
            callback: The function that was passed to :meth:`add_callback`.
        """
        with suppress(ValueError, IndexError):  # it has already run, or is running
            self._callbacks.remove(callback)

    def follow(self, callback: Callable[[LossReason], object]) -> None:
        """Register a callback of the client itself, like :meth:`add_callback`.

        :meta private:
        """
        self._followers.append(callback)
        if self._is_notified:
            self.notify()

    def unfollow(self, callback: Callable[[LossReason], object]) -> None:
        """Undo :meth:`follow`.

        :meta private:
        """
        with suppress(ValueError, IndexError):  # it has already run, or is running
            self._followers.remove(callback)

    def notify(self) -> None:
        """Wake all waiters, and run the callbacks unless the application caused the loss.

        :meta private:
        """
        self._event.set()
        self._is_notified = True
        if self.peek() in LOSS_CAUSES:
            call_all(self._followers, self.peek())
            self._call_back()

    def alert(self) -> None:
        """Run the callbacks although the application is closing, because they stop a holder.

        :meta private:
        """

        async def call_back() -> None:
            self._call_back()

        self._is_alerted = self.peek() is LossReason.CLOSED
        if self._is_alerted and self._callbacks:
            # Not on the closing thread, which may hold a mutex that a callback needs
            with suppress(RuntimeError):  # no thread can start
                Background(call_back, OrderedSet())

    def _call_back(self) -> None:
        if self._callbacks:
            call_all(self._callbacks, self.reason)
