"""One-time read of an application's settings."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ..config import Config
from ..errors import SettingsError
from ..recipes.configuration.release import layers, unpublished
from ..recipes.configuration.values import merged, references, resolved
from ..runtime import events
from ..runtime.waiting import call
from ..sync.client import Client
from ..sync.kv import KV
from ..sync.recipes.settings import ReleaseReader


def read_stored(
    app: str, env: str, inherits: str | Iterable[str], client: Mapping[str, Any] | Config
) -> dict[str, Any]:
    """Return the merged values of the active releases, with their secret references.

    ``client`` is the configuration of the temporary client that reads them.
    """
    with Client(config=client) as etcd:
        parts = layers(app, env, inherits)
        releases = ReleaseReader(KV(etcd._core), parts).read_active()
    if warning := unpublished(parts, releases):
        events.settings_doubtful(f"settings of {parts[-1]}", warning)
    return merged(releases[each][1] for each in parts if each in releases)


def with_secrets(
    values: Mapping[str, Any], resolve: Callable[[str], object] | None
) -> dict[str, Any]:
    """Return the values with their secret references resolved. Raises SettingsError."""
    names = list(references(values))
    if names and resolve is None:
        raise SettingsError(f"resolve is required: the settings refer to the secret {names[0]!r}")
    secrets = {name: call(resolve, name) for name in names if resolve is not None}
    found: dict[str, Any] = resolved(values, secrets.__getitem__)
    return found
