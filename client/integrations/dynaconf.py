"""A dynaconf loader that reads an application's settings releases from etcd.

::

    settings = Dynaconf(
        environments=True,
        LOADERS_FOR_DYNACONF=["etcd_pinwheel.client.integrations.dynaconf"],
        ETCD_FOR_DYNACONF={"app": "billing", "endpoints": ["10.0.0.1:2379"]},
    )

``ETCD_FOR_DYNACONF`` holds ``app``, the client configuration and, optionally, the ``inherits`` and
``resolve`` arguments of ``client.settings``. The lowercased dynaconf environment selects the
environment of the releases. ``settings.reload()`` reads them again.

Releases override files, and environment variables override releases.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from dynaconf.base import UPPER_DEFAULT_SETTINGS
from dynaconf.loaders import env_loader

from ..error_handler.retry_modes import is_temporary
from ..errors import EtcdError, InvalidArgument
from .reading import read_values

IDENTIFIER: Final = "etcd_pinwheel"
OPTIONS: Final = "ETCD_FOR_DYNACONF"

if OPTIONS not in UPPER_DEFAULT_SETTINGS:  # from_env() copies only the settings in this list.
    UPPER_DEFAULT_SETTINGS.append(OPTIONS)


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
        silent: If true, skip the releases instead of raising when etcd is unreachable.
        key: Load only this top-level setting (case-insensitive). None loads all settings.
        filename: Ignored. Part of dynaconf's loader interface.
        validate: Whether to run dynaconf's validators on the loaded values.

    Raises:
        InvalidArgument: ``ETCD_FOR_DYNACONF`` has no ``app``, or a name is invalid.
        ConfigError: The client configuration is invalid.
        SettingsError: A release is malformed, or refers to a secret and ``resolve`` is not set.
        EtcdError: The read failed. Temporary errors are raised only if ``silent`` is false.
    """
    if options := obj.get(OPTIONS):
        _load_releases(obj, dict(options), (env or obj.current_env).lower(), silent, key, validate)
    if env_loader not in obj.loaders:  # LOADERS_FOR_DYNACONF replaces the default loader.
        env_loader.load(obj, env, silent, key)


def _load_releases(
    obj: Any, client: dict[str, Any], env: str, silent: bool, key: str | None, validate: bool
) -> None:
    app, inherits, resolve = (client.pop(name, None) for name in ("app", "inherits", "resolve"))
    if app is None:
        raise InvalidArgument(f"{OPTIONS} must include 'app', the name of the application")
    try:
        values = read_values(app, env, inherits or (), client, resolve)
    except EtcdError as error:
        if silent and is_temporary(error):
            return
        raise
    if key is not None:
        values = {name: value for name, value in values.items() if name.lower() == key.lower()}
    origin = _source(env)
    # dynaconf's merge concatenates lists, so first clear the lists that releases override.
    obj.update(_without_lists(values), loader_identifier=origin, merge=True, validate=False)
    obj.update(values, loader_identifier=origin, merge=True, validate=validate)


def _without_lists(value: Any) -> Any:
    """Return the settings with every list replaced by None."""
    if isinstance(value, Mapping):
        return {name: _without_lists(inner) for name, inner in value.items()}
    return None if isinstance(value, list) else value


def _source(env: str) -> Any:
    """Return the source metadata that dynaconf reports for the loaded values."""
    try:
        from dynaconf.loaders.base import SourceMetadata
    except ImportError:  # before dynaconf 3.2
        return IDENTIFIER
    return SourceMetadata(IDENTIFIER, "unique", env)
