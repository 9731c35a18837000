# Generated from client/aio/recipes/settings_callbacks.py by client/regenerate.py: edit that file.
"""The worker that runs the ``on_change`` callbacks of live settings."""

from collections.abc import Callable
from functools import partial
from typing import Any

from ...recipes.configuration.callback_errors import discreet_error
from ...recipes.configuration.paths import ABSENT
from ...recipes.configuration.subscription import Subscription, WatchedPath
from ...runtime.background import Background
from ...runtime.waiting import call, call_back
from .watch_loop import WatchLoop


class SettingsCallbacks:
    """The callbacks of one application's settings.

    Args:
        loop: The loop that follows the releases. Its condition guards the current settings.
        current: Returns the current settings.
        failures_changed: Called when a callback fails, or succeeds after a failure.
    """

    def __init__(
        self, loop: WatchLoop, current: Callable[[], Any], failures_changed: Callable[[], None]
    ) -> None:
        self._loop = loop
        self._current = current
        self._failures_changed = failures_changed
        self._subscriptions: list[Subscription] = []
        self._is_open = False
        self._worker: Background | None = None

    @property
    def failures(self) -> list[str]:
        """A description of each callback whose latest call failed."""
        return [each.failure for each in tuple(self._subscriptions) if each.failure]

    def add(self, path: WatchedPath, function: Callable[[Any], object]) -> None:
        """Call a function for the changes from now on, or from :meth:`open` on."""
        with self._loop.condition:
            self._subscriptions.append(Subscription(path, function, self._current()))
        self._start_worker()

    def open(self) -> None:
        """Start from the initial settings. Raises InvalidArgument if a path can never match."""
        for subscription in tuple(self._subscriptions):
            subscription.known = self._current()
            subscription.path.check(subscription.known)
        self._is_open = True
        self._start_worker()

    def _start_worker(self) -> None:
        with self._loop.condition:
            if self._subscriptions and self._is_open and self._worker is None:
                self._worker = self._loop.start(partial(self._run, self._subscriptions[0].known))

    def _run(self, known: Any) -> None:
        def has_changed() -> bool:
            return self._current() is not known

        while self._loop.until(has_changed) and not self._loop.is_over:
            with self._loop.condition:  # A callback that is added later knows newer settings.
                known, subscriptions = self._current(), tuple(self._subscriptions)
            for subscription in subscriptions:
                call_back(partial(self._notify, subscription), known)

    def _notify(self, subscription: Subscription, settings: Any) -> None:
        earlier_failure, earlier_settings = subscription.failure, subscription.known
        try:
            if (value := subscription.change_in(settings)) is not ABSENT:
                call(subscription.function, value)
                subscription.failure = ""
        except BaseException as error:
            if not self._loop.is_over:  # Closing cancels a callback.
                subscription.record_failure(error)
            replacement = discreet_error(error, subscription.failure, earlier_settings, settings)
            if replacement is None:
                raise
        else:
            return
        finally:
            if subscription.failure != earlier_failure:
                self._failures_changed()
        raise replacement  # Outside the handler, so that the original is not even the context.


__generated__ = True  # for process/reentrancy.py
