"""Collect the sources of a client's settings and merge them in order of precedence.

The modules for files, URLs and balancer options are imported only when they are used, to keep
startup fast.
"""

import os
import re
from collections.abc import Container, Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, Final

from ..endpoints import PathLike, is_connection_url
from ..errors import ConfigError
from .schema import DEFAULT_POLICY, NAMES, POLICY_TABLES, TLS_SETTINGS, check_names, parse_texts
from .source import Source
lazy from .file import read_file
lazy from .injected import is_injected
lazy from .options import options_for
lazy from .origins import cite
lazy from .url import parse_url

ENVIRONMENT_PREFIX: Final = "ETCD_PINWHEEL_"
CONFIG_VARIABLE: Final = f"{ENVIRONMENT_PREFIX}CONFIG"
PASSWORD_SETTINGS: Final = ("password", "password_file", "password_provider")
"""The sources of a password, which exclude each other."""


def collect(
    config: Mapping[str, Any] | PathLike | None,
    file: PathLike | None,
    environ: Mapping[str, str],
    file_origin: str = "",
) -> list[Source]:
    """Return every source except the keyword arguments, in ascending order of precedence.

    ``file_origin`` names the variable that ``file`` comes from, if there is one.
    """
    sources = [_read_environment(environ)]
    if isinstance(config, str | os.PathLike):
        file = config
    elif isinstance(config, Mapping):
        check_names("config", config, (*NAMES, POLICY_TABLES))
        sources.append(Source(config))
    elif config is not None:
        problem = f"must be a Config, a mapping or a path; got {type(config).__name__}"
        raise ConfigError("config", problem)
    if file is None:
        file, file_origin = environ.get(CONFIG_VARIABLE), f"from {CONFIG_VARIABLE}"
    if file is not None:
        try:
            sources.insert(0, read_file(file))
        except ConfigError as error:
            if file_origin and not os.path.isfile(os.path.expanduser(file)):
                cite(error, [Source({}, origin=lambda _: file_origin)])
            raise
    return sources


def merge(sources: Sequence[Source]) -> dict[str, Any]:
    """Merge sources, after :func:`expand_url`, into keyword arguments for ``Config``."""
    settings: dict[str, Any] = {}
    for source in sources:
        settings |= _with_exclusions(source.settings)
    for source in sources:
        for name, error in source.ambiguous.items():
            if name not in settings:
                raise error
        _reject_blank_discovery(source.blank, settings)
    if POLICY_TABLES in settings or "balancer_options" in settings:
        settings.pop(POLICY_TABLES, None)
        policy = settings.get("balancer", DEFAULT_POLICY)
        settings["balancer_options"] = options_for(policy, sources)
    return settings


@contextmanager
def citing(sources: Sequence[Source], *, ignored: Container[str] = ()) -> Iterator[None]:
    """Make a ConfigError name the variable or the line of its setting, unless that is ignored."""
    try:
        yield
    except ConfigError as error:
        if error.field not in ignored:
            cite(error, sources)
        raise


def reject_blank_tls(sources: Sequence[Source], settings: Mapping[str, Any]) -> None:
    """Raise ConfigError if a TLS setting is empty. Call this if only that selects plaintext."""
    for source in sources:
        for name in TLS_SETTINGS:
            if name in source.blank and name not in settings:
                problem = "is empty, which would select plaintext; set it for TLS, or remove it"
                raise ConfigError(source.blank[name], problem)


def _reject_blank_discovery(blank: Mapping[str, str], settings: Mapping[str, Any]) -> None:
    """Raise ConfigError if leaving an empty setting unset would select another cluster."""
    unset = blank.keys() - settings.keys()  # endpoints also decide discovery_srv
    if "discovery_srv" in unset:
        problem = "is empty, which would select the default endpoint; set it, or set endpoints"
        raise ConfigError(blank["discovery_srv"], problem)
    if "discovery_srv_name" in unset and settings.get("discovery_srv"):
        problem = "is empty, which would select the records without a suffix; set it, or remove it"
        raise ConfigError(blank["discovery_srv_name"], problem)


def _read_environment(environ: Mapping[str, str]) -> Source:
    variables = {}
    for variable, text in environ.items():
        if not variable.startswith(ENVIRONMENT_PREFIX) or variable == CONFIG_VARIABLE:
            continue
        name = variable.removeprefix(ENVIRONMENT_PREFIX)
        if not is_injected(name, text):
            variables[name.lower()] = variable
    texts = {name: environ[variable] for name, variable in variables.items()}
    # After a mistyped separator, a variable's name has the start of its value
    settings = parse_texts(texts, label=lambda name: re.sub(r"[^\w.-].*", "...", variables[name]))
    blank = {name: variable for name, variable in variables.items() if name not in settings}
    origins = {name: f"from {variables[name]}" for name in settings}
    return Source(
        settings, merges_options=True, origin=lambda name: origins.get(name, ""), blank=blank
    )


def expand_url(sources: Sequence[Source]) -> Sequence[Source]:
    """Insert the settings of a connection URL just below the source that contains the URL.

    Only the ``endpoints`` that take effect are expanded. An overridden URL contributes nothing, so
    its password is never sent to another cluster.
    """
    for index, source in reversed(list(enumerate(sources))):
        endpoints = source.settings.get("endpoints")
        if isinstance(endpoints, list | tuple) and len(endpoints) == 1:
            (endpoints,) = endpoints
        if isinstance(endpoints, str) and is_connection_url(endpoints):
            return [*sources[:index], *_with_url(source, endpoints), *sources[index + 1 :]]
        if "endpoints" in _with_exclusions(source.settings):
            break
    return sources


def _with_url(source: Source, text: str) -> tuple[Source, Source]:
    """Return the settings of a connection URL, and its source with the URL's endpoints."""
    with citing([Source({}, origin=lambda _: source.origin("endpoints"))]):
        url = parse_url(text)
    own = {**source.settings, "endpoints": url.settings["endpoints"]}

    def origin(name: str) -> str:
        return source.origin("endpoints") if name in url.settings else ""

    return url._replace(origin=origin), source._replace(settings=own)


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
