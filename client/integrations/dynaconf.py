"""A loader for dynaconf: the releases of an application's settings in etcd.

::

    settings = Dynaconf(
        environments=True,
        LOADERS_FOR_DYNACONF=["etcd_pinwheel.client.integrations.dynaconf"],
        ETCD_FOR_DYNACONF={"app": "billing", "endpoints": ["10.0.0.1:2379"]},
    )

``ETCD_FOR_DYNACONF`` has the application, the client's settings, and, if they are needed,
``inherits`` and ``resolve``, which are those of ``client.settings``.
dynaconf's environment, in lower case, is the one of the releases. ``settings.reload()`` reads them
again. They override files, and environment variables override them.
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

if OPTIONS not in UPPER_DEFAULT_SETTINGS:  # what from_env() hands on to the settings that it makes
    UPPER_DEFAULT_SETTINGS.append(OPTIONS)


def load(
    obj: Any,
    env: str | None = None,
    silent: bool = True,
    key: str | None = None,
    filename: str | None = None,
    validate: bool = False,
) -> None:
    """Load all settings, or the one called ``key``, into a dynaconf object.

    ``silent``: leave it as it is when etcd cannot be reached.
    """
    if options := obj.get(OPTIONS):
        _load_releases(obj, dict(options), (env or obj.current_env).lower(), silent, key, validate)
    if env_loader not in obj.loaders:  # LOADERS_FOR_DYNACONF has taken its place
        env_loader.load(obj, env, silent, key)


def _load_releases(
    obj: Any, client: dict[str, Any], env: str, silent: bool, key: str | None, validate: bool
) -> None:
    app, inherits, resolve = (client.pop(name, None) for name in ("app", "inherits", "resolve"))
    if app is None:
        raise InvalidArgument(f"{OPTIONS}: 'app' is needed, the application's name")
    try:
        values = read_values(app, env, inherits or (), client, resolve)
    except EtcdError as error:
        if silent and is_temporary(error):
            return
        raise
    if key is not None:
        values = {name: value for name, value in values.items() if name.lower() == key.lower()}
    origin = _source(env)
    # Merging would join lists with those of the files, but not with None
    obj.update(_without_lists(values), loader_identifier=origin, merge=True, validate=False)
    obj.update(values, loader_identifier=origin, merge=True, validate=validate)


def _without_lists(value: Any) -> Any:
    """Return settings with None in the place of each list."""
    if isinstance(value, Mapping):
        return {name: _without_lists(inner) for name, inner in value.items()}
    return None if isinstance(value, list) else value


def _source(env: str) -> Any:
    """Return what dynaconf shows as a value's origin."""
    try:
        from dynaconf.loaders.base import SourceMetadata
    except ImportError:  # before dynaconf 3.2
        return IDENTIFIER
    return SourceMetadata(IDENTIFIER, "unique", env)
