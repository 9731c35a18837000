"""Calls of the application's ``resolve`` function, for readers that load their settings once."""

from collections.abc import Callable, Mapping
from typing import Any

from ...errors import SettingsError
from .resolved_secrets import RESOLVED
from .values import references


def resolve_all(
    values: Mapping[str, Any], resolve: Callable[[str], object] | None
) -> dict[str, Any]:
    """Return the secret for each reference by name, and record it. Raises SettingsError."""
    secrets: dict[str, Any] = {}
    for name in dict.fromkeys(references(values)):
        if resolve is None:
            raise SettingsError(f"resolve is required: the settings refer to the secret {name!r}")
        try:
            secrets[name] = resolve(name)
            continue
        except Exception as error:
            failure = type(error).__name__  # A resolver that parses the secret may quote it.
        # Outside the handler, so that the resolver's error is not even the context.
        raise SettingsError(f"cannot resolve secret {name!r}: {failure}")
    if secrets:
        RESOLVED.record(values, secrets)
    return secrets
