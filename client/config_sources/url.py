"""Parse connection URLs such as ``etcd://user:password@a:2379,b:2379?balancer=round_robin``.

No error repeats the URL, because it may contain a password.
"""

import re
from typing import Any, Final
from urllib.parse import unquote

from ..errors import ConfigError
from .schema import NAMES, TLS_SETTINGS, check_names, parse_option, parse_texts
from .source import Source

_PARTS: Final = re.compile(r"(\w+)://([^/?#]*)([^?]*)\??(.*)", re.DOTALL)
_OPTION_PREFIX: Final = "balancer_options."
_NOT_PARAMETERS: Final = {
    "endpoints": "list the hosts after etcd://",
    "discovery_srv": "use it instead of a URL",
    "key_password": "pass it as an argument, or set ETCD_PINWHEEL_KEY_PASSWORD",
    "password": "write etcd://user:password@host",
}


def parse_url(url: str) -> Source:
    """Return the settings in an ``etcd://`` or ``etcds://`` URL.

    Raises:
        ConfigError: The URL is malformed, or a parameter is unknown or invalid.
    """
    parts = _PARTS.fullmatch(url.strip())
    assert parts is not None, "the caller has checked the scheme"
    scheme, authority, path, query = parts.groups()
    if "@" in path or "@" in query or "#" in path or "#" in query:
        # Most likely a password with one of these characters, which ended the host list early.
        problem = "percent-encode @, /, ? and # in the URL's password and parameters"
        raise ConfigError("endpoints", f"{problem} (%40, %2F, %3F, %23)")
    if path.strip("/"):
        example = "etcd://a:2379,b:2379?timeout=3"
        raise ConfigError("endpoints", f"a connection URL has one scheme and no path: {example}")
    credentials, _, hosts = authority.rpartition("@")
    for name in ("key_password", "password"):
        if f"{name}=" in f"{hosts}?{query}".lower():  # anywhere, in case a separator is mistyped
            raise ConfigError(name, f"is not a URL parameter; {_NOT_PARAMETERS[name]}")
    settings = _parameters(query)
    is_secure = scheme.lower() == "etcds"
    for name in TLS_SETTINGS:
        if name in settings and not is_secure:
            raise ConfigError(name, "is a TLS setting, but etcd:// is plaintext; use etcds://")
    username, _, password = credentials.partition(":")
    for name, value in (("username", username), ("password", password)):
        if value:
            settings[name] = _decode(name, value)
    protocol = "https" if is_secure else "http"
    addresses = filter(None, map(str.strip, hosts.split(",")))
    settings["endpoints"] = [f"{protocol}://{address}" for address in addresses]
    return Source(settings, merges_options=True)


def _parameters(query: str) -> dict[str, Any]:
    texts: dict[str, str] = {}
    for pair in filter(None, query.split("&")):
        written, _, value = pair.partition("=")
        name = unquote(written)
        if name in _NOT_PARAMETERS:
            raise ConfigError(name, f"is not a URL parameter; {_NOT_PARAMETERS[name]}")
        label = name if name in NAMES or name.startswith(_OPTION_PREFIX) else "endpoints"
        if name in texts and label == name:
            raise ConfigError(name, "appears twice in the connection URL")
        texts[name] = _decode(label, value)
    options = {
        name.removeprefix(_OPTION_PREFIX): parse_option(texts.pop(name))
        for name in list(texts)
        if name.startswith(_OPTION_PREFIX)
    }
    check_names("connection URL", texts)
    settings = parse_texts(texts)
    if options:
        settings["balancer_options"] = settings.get("balancer_options", {}) | options
    return settings


def _decode(name: str, text: str) -> str:
    try:
        return unquote(text, errors="strict")
    except UnicodeDecodeError:
        raise ConfigError(name, "is not percent-encoded UTF-8; write a literal % as %25") from None
