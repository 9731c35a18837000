"""Parsing of the driver's URL. Option names follow tooz's etcd3gw driver."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import SplitResult, parse_qs, unquote

from ...config import Config
from ...errors import ConfigError
from ..text_options import client_config, lease_ttl, whole_seconds

DEFAULT_SECONDS: Final = 30
"""Default request timeout, lock TTL and membership TTL, as in tooz's other drivers."""

_TLS: Final = {
    "ca_cert": "ca",
    "cert_cert": "cert",
    "cert_key": "key",
    "server_name": "server_name",
}
"""The client setting for each TLS option."""
NAMES: Final = (
    "timeout",
    "lock_timeout",
    "membership_timeout",
    "protocol",
    *_TLS,
    "executor",  # Read by tooz itself.
    "api_version",  # Ignored: the path of etcd's JSON gateway does not apply to gRPC.
)


@dataclass(frozen=True, slots=True)
class Options:
    """The settings of a coordinator."""

    client: Config
    lock_ttl_seconds: int
    membership_ttl_seconds: int

    @classmethod
    def of(cls, url: SplitResult, given: Mapping[str, Any]) -> Options:
        """Parse a URL. Raises ConfigError.

        ``given`` holds the URL's options and the arguments of ``get_coordinator``. Unknown
        arguments are ignored, because applications pass the same ones to every driver.
        """
        if "@" in url.path + url.fragment or any("@" in name for name in parse_qs(url.query, True)):
            # An unescaped character in the password ended the netloc early. Check this first,
            # because errors about the other URL parts would leak the password.
            raise ConfigError("password", "percent-encode /, ? and # in the URL (%2F, %3F, %23)")
        for name in parse_qs(url.query, keep_blank_values=True):
            if name not in NAMES:
                raise ConfigError(name, f"no such option; valid options are {', '.join(NAMES)}")
        timeout_seconds = whole_seconds(given, "timeout", DEFAULT_SECONDS)
        settings = {setting: given[name] for name, setting in _TLS.items() if name in given}
        if url.username:
            settings["username"] = unquote(url.username)
        if url.password:
            settings["password"] = unquote(url.password)
        settings |= {
            "timeout": timeout_seconds,
            # Otherwise a create whose response is lost fails, possibly with GroupAlreadyExist.
            "retry": "exactly_once",
            "exactly_once_prefix": "tooz/once/",
        }
        return cls(
            client_config(url.netloc.rpartition("@")[2], given.get("protocol"), settings),
            lease_ttl(given, "lock_timeout", timeout_seconds),
            lease_ttl(given, "membership_timeout", timeout_seconds),
        )
