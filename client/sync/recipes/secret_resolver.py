# Generated from client/aio/recipes/secret_resolver.py by client/regenerate.py: edit that file.
"""Calls of the application's ``resolve`` function."""

from collections.abc import Callable, Mapping
from typing import Any

from ...errors import SettingsError
from ...recipes.configuration.values import references
from ...runtime.waiting import call


class SecretResolver:
    """The secrets for one load. Each is resolved once, however many releases refer to it."""

    def __init__(self, resolve: Callable[[str], object] | None) -> None:
        self._resolve = resolve
        self._found: dict[str, object] = {}
        self._failures: dict[str, str] = {}

    def secrets_of(self, values: Mapping[str, Any]) -> dict[str, Any]:
        """Return the secret for each reference in the values, by name. Raises SettingsError."""
        return {name: self._get(name) for name in references(values)}

    def _get(self, name: str) -> object:
        if self._resolve is None:
            raise SettingsError(f"the settings refer to secret {name!r}; pass resolve=")
        if name not in self._found and name not in self._failures:
            try:
                self._found[name] = call(self._resolve, name)
            except Exception as error:
                # A resolver that parses the secret may quote it, so its error is not even chained.
                self._failures[name] = type(error).__name__
        if name in self._failures:
            raise SettingsError(f"cannot resolve secret {name!r}: {self._failures[name]}")
        return self._found[name]


__generated__ = True  # for process/reentrancy.py
