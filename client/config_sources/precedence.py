"""Collect the sources of a client's settings and merge them in order of precedence.

The modules for files, URLs and balancer options are imported only when they are used, to keep
startup fast.
"""

from __future__ import annotations

import os
from collections.abc import Mapping, Sequence
from typing import Any, Final

from ..endpoints import PathLike, is_connection_url
from ..errors import ConfigError
from .schema import DEFAULT_POLICY, NAMES, POLICY_TABLES, check_names, parse_texts
from .source import Source

ENVIRONMENT_PREFIX: Final = "ETCD_PINWHEEL_"
CONFIG_VARIABLE: Final = f"{ENVIRONMENT_PREFIX}CONFIG"
PASSWORD_SETTINGS: Final = ("password", "password_file", "password_provider")
"""The sources of a password, which exclude each other."""


def collect(
    config: Mapping[str, Any] | PathLike | None,
    file: PathLike | None,
    environ: Mapping[str, str],
) -> list[Source]:
    """Return every source except the keyword arguments, in ascending order of precedence."""
    sources = [_read_environment(environ)]
    if isinstance(config, str | os.PathLike):
        file = config
    elif isinstance(config, Mapping):
        check_names("config", config, allowed=(*NAMES, POLICY_TABLES))
        sources.append(Source(config))
    elif config is not None:
        problem = f"must be a Config, a mapping or a path; got {type(config).__name__}"
        raise ConfigError("config", problem)
    if file is None:
        file = environ.get(CONFIG_VARIABLE) or None
    if file is not None:
        from .file import read_file

        sources.insert(0, read_file(file))
    return sources


def merge(sources: Sequence[Source]) -> dict[str, Any]:
    """Merge sources in ascending order of precedence into keyword arguments for ``Config``."""
    sources = _expand_url(sources)
    settings: dict[str, Any] = {}
    for source in sources:
        settings |= _with_exclusions(source.settings)
    for source in sources:
        for name, error in source.ambiguous.items():
            if name not in settings:
                raise error
    if POLICY_TABLES in settings or "balancer_options" in settings:
        from .options import options_for

        settings.pop(POLICY_TABLES, None)
        policy = settings.get("balancer", DEFAULT_POLICY)
        settings["balancer_options"] = options_for(policy, sources)
    return settings


def _read_environment(environ: Mapping[str, str]) -> Source:
    variables = {}
    for variable, text in environ.items():
        if variable.startswith(ENVIRONMENT_PREFIX) and variable != CONFIG_VARIABLE:
            from .suggestions import is_injected

            if not is_injected(name := variable.removeprefix(ENVIRONMENT_PREFIX), text):
                variables[name.lower()] = variable
    texts = {name: environ[variable] for name, variable in variables.items()}
    return Source(parse_texts(texts, label=variables.__getitem__), merges_options=True)


def _expand_url(sources: Sequence[Source]) -> Sequence[Source]:
    """Insert the settings of a connection URL just below the source that contains the URL.

    Only the ``endpoints`` that take effect are expanded. An overridden URL contributes nothing, so
    its password is never sent to another cluster.
    """
    for index, source in reversed(list(enumerate(sources))):
        endpoints = source.settings.get("endpoints")
        if isinstance(endpoints, list | tuple) and len(endpoints) == 1:
            (endpoints,) = endpoints
        if isinstance(endpoints, str) and is_connection_url(endpoints):
            from .url import parse_url

            url = parse_url(endpoints)
            own = {**source.settings, "endpoints": url.settings["endpoints"]}
            return [*sources[:index], url, source._replace(settings=own), *sources[index + 1 :]]
        if "endpoints" in _with_exclusions(source.settings):
            break
    return sources


def _with_exclusions(given: Mapping[str, Any]) -> dict[str, Any]:
    """Add values that clear any mutually exclusive settings from lower sources."""
    settings = dict(given)
    if "endpoints" in given:
        settings.setdefault("discovery_srv", None)
    elif given.get("discovery_srv") is not None:
        settings["endpoints"] = ()
    no_password = dict.fromkeys(PASSWORD_SETTINGS)
    has_password = any(given.get(name) is not None for name in PASSWORD_SETTINGS)
    if given.get("token") is not None:
        settings = {"username": None, **no_password, **settings}
    elif has_password or given.get("username") is not None:
        settings["token"] = None
    if has_password or "password" in given:
        settings = {**no_password, **settings}
    return settings
