"""Parsing of ``--rdzv-endpoint`` and ``--rdzv-conf``. Option names follow torch's ``etcd-v2``."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from ...config import Config
from ..text_options import client_config, lease_ttl, whole_seconds

DEFAULT_PREFIX: Final = "torchrun"
DEFAULT_TTL_SECONDS: Final = 300
DEFAULT_READ_TIMEOUT_SECONDS: Final = 60
"""Generous, because an agent stops its workers when a request fails."""

SETTINGS: Final = {
    "ca_cert": "ca",
    "ssl_cert": "cert",
    "ssl_cert_key": "key",
    "server_name": "server_name",
    "username": "username",
    "password": "password",
}
"""The client setting for each option."""


@dataclass(frozen=True, slots=True)
class Options:
    """The settings of an agent."""

    client: Config
    prefix: str
    """Ends with a slash."""
    ttl_seconds: int
    """How long a job's keys outlive its last agent."""

    @classmethod
    def of(cls, endpoints: str | None, given: Mapping[str, Any]) -> Options:
        """Parse both flags. Raises ConfigError, which is a ValueError.

        Unknown options are ignored, because torch reads its own options from the same flag and adds
        more with each release.
        """
        prefix = str(given.get("prefix", DEFAULT_PREFIX)).rstrip("/") + "/"
        settings = {setting: given[name] for name, setting in SETTINGS.items() if name in given}
        settings |= {
            "timeout": whole_seconds(given, "read_timeout", DEFAULT_READ_TIMEOUT_SECONDS),
            # A barrier that counted an agent twice would open too early.
            "retry": "exactly_once",
            "exactly_once_prefix": f"{prefix}once/",
        }
        return cls(
            client_config(endpoints, given.get("protocol"), settings),
            prefix,
            lease_ttl(given, "ttl", DEFAULT_TTL_SECONDS),
        )
