"""A dynaconf loader that reads an application's settings releases from etcd.

::

    settings = Dynaconf(
        environments=True,
        LOADERS_FOR_DYNACONF=["etcd_pinwheel.client.integrations.dynaconf"],
        ETCD_FOR_DYNACONF={"app": "billing", "endpoints": ["10.0.0.1:2379"]},
    )

``ETCD_FOR_DYNACONF`` holds ``app``, the client configuration and, optionally, the ``inherits``,
``defaults``, ``cache_file``, ``resolve`` and ``require_env`` arguments of ``client.settings``. The
lowercased dynaconf environment is its ``env``. ``settings.reload()`` reads the releases again.

Releases override files, and environment variables override releases.

Published values are literal. With ``"interpret_releases": True``, dynaconf evaluates their tokens,
such as ``@format``, and applies their merge markers and dynaconf options. Anyone who can publish
can then read the application's files and environment variables. Secrets are always literal.
"""

import re
from collections.abc import Iterable, Mapping
from copy import deepcopy
from typing import Any, Final
from weakref import WeakKeyDictionary

from dynaconf import base
from dynaconf.loaders import env_loader

from ..error_handler.retry_modes import is_outage
from ..errors import EtcdError, InvalidArgument
from ..recipes.configuration.paths import below
from ..recipes.configuration.values import all_values, resolved
from ..runtime import events
from .dynaconf_literals import IDENTIFIER as IDENTIFIER
from .dynaconf_literals import (
    MERGE_MARKERS,
    is_token,
    literal,
    note_published,
    release_unused_literals,
    source_metadata,
)
from .dynaconf_literals import OPTIONS as OPTIONS
from .reading import Stored, read_secrets, read_stored

_INTERPRET: Final = "interpret_releases"
_STARTUP_OPTIONS: Final = ("defaults", "cache_file", "require_env")
_UNNAMED_ENV: Final = "development"
"""The environment that dynaconf selects if the user names none."""
_RESERVED: Final = re.compile(
    r".*_for_dynaconf|dynaconf_(include|namespace|settings.*|skip_.*)|_registered_hooks"
    r"|default_settings_paths|dynaboxify|load_dotenv|settings_module|yaml"
)
"""The top-level names that configure dynaconf or make it load files."""
_MAX_NAMES_IN_WARNING: Final = 10

_loaded: Final[WeakKeyDictionary[Any, dict[str, Stored]]] = WeakKeyDictionary()
"""The values that each dynaconf object last loaded, by environment."""
_warned: Final[set[tuple[str, str]]] = set()
"""The application and path of each setting that a warning has covered."""

if OPTIONS not in base.UPPER_DEFAULT_SETTINGS:  # from_env() copies only the settings in this list.
    base.UPPER_DEFAULT_SETTINGS.append(OPTIONS)


def load(
    obj: Any,
    env: str | None = None,
    silent: bool = True,
    key: str | None = None,
    filename: str | None = None,
    validate: bool = False,
) -> None:
    """Load settings from etcd into a dynaconf object. dynaconf calls this function.

    Nothing is read from etcd unless ``ETCD_FOR_DYNACONF`` is set.

    Args:
        obj: The dynaconf settings object to update.
        env: The environment to load. Defaults to the object's current environment.
        silent: Passed on to dynaconf's loader of environment variables.
        key: Load only this top-level setting (case-insensitive). None loads all settings.
        filename: Ignored. Part of dynaconf's loader interface.
        validate: Whether to run dynaconf's validators on the loaded values.

    Raises:
        InvalidArgument: ``ETCD_FOR_DYNACONF`` has no ``app``, or a name or option is invalid.
        ConfigError: The client configuration is invalid.
        SettingsError: A release is malformed, a secret cannot be resolved, or the environment has
            no release.
        EtcdError: The read failed. An outage is only logged if there is a fallback, or if the
            object has loaded its releases before.
    """
    try:
        if options := obj.get(OPTIONS):
            _load_releases(obj, dict(options), _environment(obj, env), key, validate)
    finally:
        if env_loader not in obj.loaders:  # LOADERS_FOR_DYNACONF replaces the default loader.
            env_loader.load(obj, env, silent, key)


def _environment(obj: Any, given: str | None) -> str:
    """Return the environment of the releases."""
    env = (given or obj.current_env).lower()
    if env != _main_env(obj):
        return env
    # Without environments=True, dynaconf passes "main" even if the user has named another.
    named = str(obj.get("FORCE_ENV_FOR_DYNACONF") or obj.get("ENV_FOR_DYNACONF")).lower()
    return env if named == _UNNAMED_ENV else named


def _main_env(obj: Any) -> str:
    return str(obj.get("MAIN_ENV_FOR_DYNACONF")).lower()


def _load_releases(
    obj: Any, options: dict[str, Any], env: str, key: str | None, validate: bool
) -> None:
    loaded = _loaded.setdefault(obj, {})
    try:
        loaded[env] = _read(obj, dict(options), env, loaded.get(env))
    except EtcdError as error:
        if env not in loaded or not is_outage(error):
            raise
        events.settings_fallback(options["app"], env, f"keeping the loaded releases: {error}")
    finally:
        # To reload, dynaconf has already gone back to its files. That must not outlast an error.
        if env in loaded:
            _apply(obj, loaded[env].values, env, key, validate)


def _read(obj: Any, client: dict[str, Any], env: str, earlier: Stored | None) -> Stored:
    """Return the values of the releases. ``client`` is a copy of the loader's options."""
    app, inherits, resolve = (client.pop(name, None) for name in ("app", "inherits", "resolve"))
    if app is None:
        raise InvalidArgument(f"{OPTIONS} must include 'app', the name of the application")
    interpret = client.pop(_INTERPRET, None)
    if not isinstance(interpret, bool | None):
        raise InvalidArgument(f"{_INTERPRET} in {OPTIONS} must be True or False; got {interpret!r}")
    startup = {name: client.pop(name) for name in _STARTUP_OPTIONS if name in client}
    is_implicit = env in (_UNNAMED_ENV, _main_env(obj))
    if startup.get("defaults"):
        raise InvalidArgument(
            f"'defaults' in {OPTIONS} must be {{}}, which allows a start without etcd; "
            "put default values into dynaconf's files"
        )
    if startup.get("cache_file"):  # One object may load several environments.
        startup["cache_file"] = f"{startup['cache_file']}.{env}"
    values, layers = read_stored(
        app, env, inherits or (), client, implicit_env=is_implicit, earlier=earlier, **startup
    )
    if not interpret:
        values = _as_data(obj, app, values, warn_of_syntax=interpret is None)
    secrets = read_secrets(values, resolve, dict, app)
    return Stored(resolved(values, literal(secrets).__getitem__), layers)


def _apply(obj: Any, values: dict[str, Any], env: str, key: str | None, validate: bool) -> None:
    values = deepcopy(values)  # dynaconf merges in place
    if key is not None:
        wanted = _top_level_name(obj, key)
        values = {name: values[name] for name in values if _top_level_name(obj, name) == wanted}
    origin = source_metadata(env)
    # dynaconf's merge concatenates lists, so first clear the lists that releases override.
    obj.update(_without_lists(values), loader_identifier=origin, merge=True, validate=False)
    obj.update(values, loader_identifier=origin, merge=True, validate=validate)
    release_unused_literals()


def _as_data(obj: Any, app: str, values: dict[str, Any], *, warn_of_syntax: bool) -> Any:
    """Return the values as literals, without the names that would configure dynaconf."""
    reserved = [
        name
        for name in values
        if _RESERVED.fullmatch(_top_level_name(obj, name)) or name.strip().startswith("__")
    ]
    data = {name: value for name, value in values.items() if name not in reserved}
    _warn_once(
        app,
        (below("", name) for name in reserved),
        "skipped names that configure dynaconf: {names}. To apply them, set {option}",
    )
    if warn_of_syntax:
        _warn_once(
            app,
            _paths_with_syntax(data),
            "dynaconf syntax is read literally in {names}. To evaluate it, set {option}. "
            "To silence this warning, set it to False",
        )
    note_published(_top_level_name(obj, name) for name in data)
    return literal(data)


def _top_level_name(obj: Any, name: str) -> str:
    """Return the first part of a name such as ``DB__SIZE``, normalized as in dynaconf's lookups."""
    for option in ("NESTED_SEPARATOR_FOR_DYNACONF", "INDEX_SEPARATOR_FOR_DYNACONF"):
        if separator := obj.get(option):
            name = name.replace(separator, ".")
    return re.split(r"[.\[]", name)[0].strip().upper().lower().replace(" ", "_")


def _paths_with_syntax(values: Mapping[str, Any]) -> Iterable[str]:
    """Yield the path of each token and merge marker."""
    for path, value in all_values(values):
        if isinstance(value, Mapping):
            yield from (below(path, name) for name in MERGE_MARKERS if name in value)
        elif is_token(value) or (value in MERGE_MARKERS and path.endswith("]")):
            yield path


def _warn_once(app: str, paths: Iterable[str], template: str) -> None:
    """Warn about the settings that no earlier warning in this process has covered."""
    if new := [path for path in dict.fromkeys(paths) if (app, path) not in _warned]:
        _warned.update((app, path) for path in new)
        names = ", ".join(new[:_MAX_NAMES_IN_WARNING])
        if len(new) > _MAX_NAMES_IN_WARNING:
            names += f" and {len(new) - _MAX_NAMES_IN_WARNING} more"
        reason = template.format(names=names, option=f"{_INTERPRET!r} to True in {OPTIONS}")
        events.settings_doubtful(f"settings of {app}", reason)


def _without_lists(value: Any) -> Any:
    """Return the settings with every list replaced by None."""
    if isinstance(value, Mapping):
        return {name: _without_lists(inner) for name, inner in value.items()}
    return None if isinstance(value, list) else value
