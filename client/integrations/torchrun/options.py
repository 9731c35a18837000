"""What ``--rdzv-endpoint`` and ``--rdzv-conf`` say, with the names of torch's ``etcd-v2``."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from ...config import Config, resolve_config
from ..text_options import endpoints_of, whole_seconds

DEFAULT_PREFIX: Final = "torchrun"
DEFAULT_TTL_SECONDS: Final = 300
DEFAULT_READ_TIMEOUT_SECONDS: Final = 60
"""Long, since an agent whose call fails stops its workers."""

SETTINGS: Final = {
    "ca_cert": "ca",
    "ssl_cert": "cert",
    "ssl_cert_key": "key",
    "server_name": "server_name",
    "username": "username",
    "password": "password",
}
"""Options, and the client's settings that they become."""


@dataclass(frozen=True, slots=True)
class Options:
    """The settings of an agent."""

    client: Config
    prefix: str
    """Ends with a slash."""
    ttl_seconds: int
    """How long the keys of a job outlive its last agent."""

    @classmethod
    def of(cls, endpoints: str | None, given: Mapping[str, Any]) -> Options:
        """Read both flags. Raises ConfigError, a ValueError.

        Unknown options are ignored: torch has its own among them, and more with each release.
        """
        prefix = str(given.get("prefix", DEFAULT_PREFIX)).rstrip("/") + "/"
        settings = {setting: given[name] for name, setting in SETTINGS.items() if name in given}
        settings |= {
            **endpoints_of(endpoints, given.get("protocol")),
            "timeout": whole_seconds(given, "read_timeout", DEFAULT_READ_TIMEOUT_SECONDS),
            # A barrier that counted an agent twice would open too early
            "retry": "exactly_once",
            "exactly_once_prefix": f"{prefix}once/",
        }
        return cls(
            resolve_config(arguments=settings),
            prefix,
            whole_seconds(given, "ttl", DEFAULT_TTL_SECONDS),
        )
