"""One-time read of an application's settings."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ..arguments import flag
from ..config import Config
from ..errors import SettingsError
from ..recipes.configuration.environments import lacks_env
from ..recipes.configuration.release import layers, unpublished
from ..recipes.configuration.values import DEFAULT_ENV, merged, references, resolved
from ..runtime import events
from ..runtime.waiting import call
from ..sync.client import Client
from ..sync.kv import KV
from ..sync.recipes.release_reader import ReleaseReader


def read_stored(
    app: str,
    env: str,
    inherits: str | Iterable[str],
    client: Mapping[str, Any] | Config,
    *,
    require_env: bool = False,
    implicit_env: bool = False,
) -> dict[str, Any]:
    """Return the merged values of the active releases, with their secret references.

    ``client`` is the configuration of the temporary client that reads them. ``implicit_env``
    means that the user did not choose ``env``, so it cannot be misspelled.
    """
    require_env = flag("require_env", require_env)
    with Client(config=client) as etcd:
        parts = layers(app, env, inherits)
        reader = ReleaseReader(KV(etcd._core), parts)
        releases = reader.read_active()
        if lacks_env(parts, releases):
            if require_env:
                raise SettingsError(str(reader.missing_env()))
            if env != DEFAULT_ENV and not implicit_env:
                reader.missing_env().warn()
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
