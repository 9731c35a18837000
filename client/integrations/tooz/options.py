"""What a URL says. The options have the names that tooz's etcd3gw driver gives them."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import SplitResult, parse_qs, unquote

from ...config import Config, resolve_config
from ...errors import ConfigError
from ..text_options import endpoints_of, whole_seconds

DEFAULT_SECONDS: Final = 30
"""For a call, a lock and a membership, as in tooz's other drivers."""

_TLS: Final = {
    "ca_cert": "ca",
    "cert_cert": "cert",
    "cert_key": "key",
    "server_name": "server_name",
}
"""Options, and the client's settings that they become."""
NAMES: Final = (
    "timeout",
    "lock_timeout",
    "membership_timeout",
    "protocol",
    *_TLS,
    "executor",  # tooz itself reads it
    "api_version",  # the path of etcd's JSON gateway, which gRPC does not need
)


@dataclass(frozen=True, slots=True)
class Options:
    """The settings of a coordinator."""

    client: Config
    lock_ttl_seconds: int
    membership_ttl_seconds: int

    @classmethod
    def of(cls, url: SplitResult, given: Mapping[str, Any]) -> Options:
        """Read a URL. Raises ConfigError.

        ``given``: its options, and the arguments of ``get_coordinator``. Unknown arguments are
        ignored, since programs give the same ones to every driver.
        """
        if "@" in url.path + url.fragment or any("@" in name for name in parse_qs(url.query, True)):
            # The password ended the host early. Errors about the other parts would repeat it.
            raise ConfigError("password", "percent-encode /, ? and # in the URL (%2F, %3F, %23)")
        for name in parse_qs(url.query, keep_blank_values=True):
            if name not in NAMES:
                raise ConfigError(name, f"no such option; there are {', '.join(NAMES)}")
        timeout_seconds = whole_seconds(given, "timeout", DEFAULT_SECONDS)
        settings = {setting: given[name] for name, setting in _TLS.items() if name in given}
        if url.username:
            settings["username"] = unquote(url.username)
        if url.password:
            settings["password"] = unquote(url.password)
        settings |= {
            **endpoints_of(url.netloc.rpartition("@")[2], given.get("protocol")),
            "timeout": timeout_seconds,
            # Else a lost answer would turn a creation into GroupAlreadyExist, or into an error
            "retry": "exactly_once",
            "exactly_once_prefix": "tooz/once/",
        }
        return cls(
            resolve_config(arguments=settings),
            whole_seconds(given, "lock_timeout", timeout_seconds),
            whole_seconds(given, "membership_timeout", timeout_seconds),
        )
