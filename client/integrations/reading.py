"""One-time read of an application's settings."""

from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, NamedTuple

from ..arguments import flag
from ..config import Config
from ..endpoints import PathLike
from ..error_handler.retry_modes import is_outage
from ..errors import EtcdError, SettingsError
from ..recipes.configuration.cache_file import ReleaseCacheFile, Releases
from ..recipes.configuration.files import read_defaults
from ..recipes.configuration.release import Layer, layers
from ..recipes.configuration.resolved_secrets import RESOLVED
from ..recipes.configuration.startup import StartupRule, disappeared
from ..recipes.configuration.values import DEFAULT_ENV, merged
from ..runtime import events
from ..sync.client import Client
from ..sync.recipe_core import core_of
from ..sync.recipes.release_reader import ReleaseReader
from ..sync.recipes.secret_resolver import SecretResolver
from ..sync.recipes.settings import cache_file_of


class Stored(NamedTuple):
    """The merged values of some releases, and the layers of those releases."""

    values: dict[str, Any]
    layers: Collection[Layer]


def read_stored(
    app: str,
    env: str,
    inherits: str | Iterable[str],
    client: Mapping[str, Any] | Config,
    *,
    model: Any = dict,
    defaults: Mapping[str, Any] | PathLike | None = None,
    cache_file: PathLike | None = None,
    require_env: bool = False,
    implicit_env: bool = False,
    earlier: Stored | None = None,
) -> Stored:
    """Return the merged values of the active releases, with their secret references.

    ``client`` is the configuration of the temporary client that reads them. ``implicit_env``
    means that the user did not choose ``env``, so it needs no release. ``earlier`` is the result
    that a reload replaces. It is better than any fallback, so a reload raises instead.
    """
    parts = layers(app, env, inherits)
    names_env = env != DEFAULT_ENV and not implicit_env
    requires_release = flag("require_env", require_env) or names_env
    startup = StartupRule(parts, requires_release, has_defaults=defaults is not None)
    base = read_defaults(defaults, model)
    with Client(config=client) as etcd:
        cache = cache_file_of(core_of(etcd), cache_file)
        try:
            releases = _read_active(ReleaseReader(etcd, parts), startup, cache, earlier)
        except EtcdError as error:
            if earlier or not is_outage(error):
                raise
            releases = _read_offline(error, startup, cache)
    values = merged([base, *(releases[each][1] for each in parts if each in releases)])
    return Stored(values, set(releases))


def _read_active(
    reader: ReleaseReader,
    startup: StartupRule,
    cache: ReleaseCacheFile | None,
    earlier: Stored | None,
) -> Releases:
    releases = reader.read_active()
    last_used = earlier.layers if earlier else cache.layers_in(startup.layers) if cache else ()
    for layer in startup.layers:
        if layer in last_used and layer not in releases:
            if earlier:
                raise SettingsError(disappeared(layer))
            startup.warn_of_fallback("the cache file", disappeared(layer))
            return startup.cached(cache)
    if not startup.accepts(releases):
        raise SettingsError(startup.rejection(releases, reader.missing_env()))
    startup.warn_of_unpublished(releases)
    if cache and releases:
        try:
            cache.write(startup.layers, releases)
        except OSError as error:
            what = f"settings of {startup.layers[-1]}"
            events.settings_doubtful(what, f"the cache file cannot be written: {error}")
    return releases


def _read_offline(
    outage: EtcdError, startup: StartupRule, cache: ReleaseCacheFile | None
) -> Releases:
    """Return the cached releases, or none if the defaults may apply. Otherwise, raise."""
    try:
        releases = startup.cached(cache)
    except SettingsError as error:
        if not startup.allows_defaults:
            outage.add_note(startup.explain_outage(str(error)))
            raise outage from None
        startup.warn_of_fallback("the defaults", f"{outage}; {error}")
        return {}
    startup.warn_of_fallback("the cache file", str(outage))
    return releases


def read_secrets(
    values: Mapping[str, Any], resolve: Callable[[str], object] | None, model: Any, app: str
) -> dict[str, Any]:
    """Return the secret for each reference by name, and record it. Raises SettingsError."""
    if secrets := SecretResolver(resolve).secrets_of(values):
        RESOLVED.record(values, secrets, model, app)
    return secrets
