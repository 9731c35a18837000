"""The setting names, and how each setting is written in a variable or a connection URL."""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from typing import Any, Final

from ..errors import ConfigError
lazy from ...base.text.go_syntax import seconds
lazy from ...base.text.nesting import parse_json
lazy from .origins import redact
lazy from .suggestions import unknown_setting, what_is_meant

DEFAULT_POLICY: Final = "health_aware"
TLS_SETTINGS: Final = ("ca", "cert", "key", "server_name")
"""The settings that enable TLS."""
POLICY_TABLES: Final = "balancers"
"""The key of the per-policy option tables, as in ``[balancers.health_aware]``."""
_IPV6_HOST: Final = r"\s*\[[\da-fA-F]*:[\da-fA-F]*:"


def is_off(value: Any) -> bool:
    """Return whether a value disables an optional duration. TOML and variables have no None."""
    return isinstance(value, str) and value.lower() in {"none", "off"}


def parse_option(text: str) -> bool | int | float | str:
    """Parse the value of a balancer option, whose type only the policy knows."""
    for parse in (int, float, _boolean):
        with suppress(ValueError):
            return parse(text)
    return text


def _integer(text: str) -> int:
    try:
        return int(text)
    except ValueError:
        raise ValueError(f"must be an integer; got {text!r}") from None


def parse_duration(text: str) -> float:
    """Parse a number of seconds, or a duration such as ``500ms``. Raises ValueError."""
    with suppress(ValueError):
        return float(text)  # spares most applications the import
    return seconds(text)


def _optional_duration(text: str) -> float | None:
    return None if not text or is_off(text) else parse_duration(text)


def _optional_string(text: str) -> str:
    return text


def _boolean(text: str) -> bool:
    if text.lower() not in {"true", "false"}:
        raise ValueError(f"must be true or false; got {text!r}")
    return text.lower() == "true"


def _optional_boolean(text: str) -> bool:
    return _boolean(text)


def _endpoints(text: str) -> Any:
    """Parse a JSON list. Any other text is a connection URL or has comma-separated addresses."""
    if not text.lstrip().startswith("[") or re.match(_IPV6_HOST, text):
        return text
    try:
        return parse_json(text)
    except ValueError as error:
        forms = 'write a:2379,b:2379 or ["a:2379", "b:2379"]'
        raise ValueError(f"is not a valid JSON list: {error}; {forms}") from None


def _options(text: str) -> dict[str, Any]:
    """Parse ``name=value,name=value``, or a JSON object for options that are lists or tables."""
    if text.lstrip().startswith("{"):
        try:
            return dict(parse_json(text))
        except ValueError as error:
            raise ValueError(f"is not valid JSON: {error}") from None
    options = {}
    for pair in filter(str.strip, text.split(",")):
        name, equals, value = pair.partition("=")
        if not equals:
            raise ValueError(f"must be name=value pairs or a JSON object; got {pair!r}")
        options[name.strip()] = parse_option(value.strip())
    return options


def _unsupported(_text: str) -> None:
    raise ValueError("cannot be set in a variable or a URL; pass it as an argument")


_PARSERS: Final[Mapping[str, Callable[[str], Any]]] = {
    "endpoints": _endpoints,
    "discovery_srv": _optional_string,
    "discovery_srv_name": _optional_string,
    "insecure_discovery": _optional_boolean,
    "srv_resolver": _unsupported,
    "sync_interval": _optional_duration,
    "balancer": str,
    "balancer_options": _options,
    "zone": _optional_string,
    "cluster_id": str,  # not optional: without it, a client would accept another cluster
    "namespace": str,  # not optional: without it, a client would reach every key
    "timeout": parse_duration,
    "retry": str,
    "retry_policy": _unsupported,
    "interceptors": _unsupported,
    "metadata": _unsupported,
    "exactly_once_prefix": str,
    "username": _optional_string,
    "password": _optional_string,
    "password_file": _optional_string,
    "password_provider": _unsupported,
    "token": _optional_string,
    "ca": _optional_string,
    "cert": _optional_string,
    "key": _optional_string,
    "key_password": _optional_string,
    "server_name": _optional_string,
    "keepalive_time": _optional_duration,
    "keepalive_timeout": parse_duration,
    "connect_timeout": parse_duration,
    "reconnect_backoff_max": parse_duration,
    "retry_backoff_first": parse_duration,
    "retry_backoff_max": parse_duration,
    "max_concurrent_retries": _integer,
    "max_receive_bytes": _integer,
    "grpc_options": _unsupported,
    "transport": str,
    "proxy": _optional_string,
    "metrics": _boolean,
    "tracing": _boolean,
    "batch_reads": _boolean,
    "slow_call_threshold": _optional_duration,
}
NAMES: Final = tuple(_PARSERS)
"""The fields of ``Config``."""
OPTIONAL_DURATIONS: Final = tuple(name for name in NAMES if _PARSERS[name] is _optional_duration)
DURATIONS: Final = (
    *OPTIONAL_DURATIONS,
    *(name for name in NAMES if _PARSERS[name] is parse_duration),
)


def parse_texts(texts: Mapping[str, str], label: Callable[[str], str] = str) -> dict[str, Any]:
    """Parse settings that were written as text.

    An empty value leaves an optional string or boolean unset, as it does for etcd's own variables.

    Args:
        texts: The text of each setting, by name.
        label: Returns the name that an error uses for a setting, such as that of its variable.

    Raises:
        ConfigError: A name is unknown, or a value has the wrong form.
    """
    settings = {}
    for name, text in texts.items():
        if name not in _PARSERS:
            raise ConfigError(label(name), f"no such setting; {what_is_meant(name, texts, NAMES)}")
        if text or _PARSERS[name] not in (_optional_string, _optional_boolean):
            try:
                settings[name] = _PARSERS[name](text)
            except ValueError as error:
                raise ConfigError(label(name), redact(str(error), text)) from None
    return settings


def check_names(where: str, settings: Mapping[str, Any], allowed: Sequence[str] = NAMES) -> None:
    """Raise ConfigError for an unknown name."""
    for name in settings:
        if name not in allowed:
            raise unknown_setting(name, settings, allowed, where)


def check_table(name: str, value: Any) -> None:
    """Raise ConfigError unless the value is a mapping."""
    if not isinstance(value, Mapping):
        raise ConfigError(name, f"must be a table; got {type(value).__name__}")
