"""An ``on_change`` callback, and the part of the settings that it follows. No I/O."""

from collections.abc import Callable
from typing import Any

from ...errors import InvalidArgument
from .model_paths import routes
from .paths import ABSENT, check_spelling, parse_path, value_at
from .values import is_same


class WatchedPath:
    """A path in the instances of a model. Raises InvalidArgument if its syntax is invalid."""

    def __init__(self, model: Any, text: str) -> None:
        self.text = text
        self._model = model
        self._steps = parse_path(text)
        self._places = list(dict.fromkeys(route.steps for route in routes(model, self._steps)))

    def check(self, settings: Any) -> None:
        """Raise InvalidArgument if the path can never match. ``settings`` is any valid instance."""
        # An instance may have attributes that its class does not declare.
        if self._find(settings) is ABSENT and not self._places:
            raise InvalidArgument(
                f"{self._model.__name__} has no setting {self.text}; use a path that a diff shows"
            )

    def value(self, settings: Any) -> Any:
        """Return the value at the path, or None if it is missing. Raises InvalidArgument."""
        found = self._find(settings)
        return None if found is ABSENT else found

    def _find(self, settings: Any) -> Any:
        places = self._places or [self._steps]
        for steps in places:
            if (found := value_at(settings, steps)) is not ABSENT:
                return found
        for steps in places:
            check_spelling(settings, steps)
        return ABSENT


class Subscription:
    """A callback with the settings that it last saw."""

    def __init__(self, path: WatchedPath, function: Callable[[Any], object], known: Any) -> None:
        self.path = path
        self.function = function
        self.known: Any = known
        self.failure = ""
        """Why the callback's latest call failed, or an empty string."""

    def change_in(self, settings: Any) -> Any:
        """Return the new value at the path, or ``ABSENT`` if it has not changed."""
        # If the lookup raises, the next one that succeeds counts as a change.
        known, self.known = self.known, ABSENT
        value = self.path.value(settings)
        is_changed = known is ABSENT or not is_same(value, self.path.value(known))
        self.known = settings
        return value if is_changed else ABSENT

    def record_failure(self, error: BaseException) -> None:
        """Record an error without its message, which may quote a secret."""
        self.failure = f"the on_change({self.path.text!r}) callback failed: {type(error).__name__}"
