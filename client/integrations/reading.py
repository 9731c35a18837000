"""One-time read of an application's settings."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ..arguments import flag
from ..config import Config
from ..endpoints import PathLike
from ..error_handler.retry_modes import is_outage
from ..errors import EtcdError
from ..recipes.configuration.files import read_defaults
from ..recipes.configuration.release import layers
from ..recipes.configuration.resolved_secrets import RESOLVED
from ..recipes.configuration.startup import StartupRule
from ..recipes.configuration.values import DEFAULT_ENV, merged
from ..sync.client import Client
from ..sync.kv import KV
from ..sync.recipes.release_reader import ReleaseReader
from ..sync.recipes.secret_resolver import SecretResolver


def read_stored(
    app: str,
    env: str,
    inherits: str | Iterable[str],
    client: Mapping[str, Any] | Config,
    *,
    defaults: Mapping[str, Any] | PathLike | None = None,
    require_env: bool = False,
    implicit_env: bool = False,
) -> dict[str, Any]:
    """Return the merged values of the active releases, with their secret references.

    ``client`` is the configuration of the temporary client that reads them. ``implicit_env``
    means that the user did not choose ``env``, so it needs no release.
    """
    parts = layers(app, env, inherits)
    names_env = env != DEFAULT_ENV and not implicit_env
    requires_release = flag("require_env", require_env) or names_env
    startup = StartupRule(parts, requires_release, has_defaults=defaults is not None)
    base = read_defaults(defaults)
    try:
        with Client(config=client) as etcd:
            reader = ReleaseReader(KV(etcd._core), parts)
            releases = reader.read_active()
            if not startup.accepts(releases):
                raise startup.rejection(releases, reader.missing_env())
    except EtcdError as error:
        if not (startup.allows_defaults and is_outage(error)):
            raise
        startup.warn_of_defaults(str(error))
        return dict(base)
    startup.warn_of_unpublished(releases)
    return merged([base, *(releases[each][1] for each in parts if each in releases)])


def read_secrets(
    values: Mapping[str, Any], resolve: Callable[[str], object] | None
) -> dict[str, Any]:
    """Return the secret for each reference by name, and record it. Raises SettingsError."""
    if secrets := SecretResolver(resolve).secrets_of(values):
        RESOLVED.record(values, secrets)
    return secrets
