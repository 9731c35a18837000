"""Suggestions for unknown settings, and detection of variables that container platforms inject."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

_INJECTED: Final = re.compile(
    r"""
    (.+_)? (
        SERVICE_HOST=.* | SERVICE_PORT(_.+)?=.*              # Kubernetes services
      | PORT=\w+://.* | PORT_\d+_(TCP|UDP|SCTP)(_.+)?=.*     # Kubernetes services, Docker links
      | NAME=/.+ | ENV_.+=.*                                 # Docker links
    ) | VERSION=.*                                           # set by container images
    """,
    re.VERBOSE | re.DOTALL,
)


def is_injected(name: str, text: str) -> bool:
    """Return whether Kubernetes or Docker set ``ETCD_PINWHEEL_<name>``, rather than the user.

    A service or container named ``etcd-pinwheel`` or ``etcd-pinwheel-...`` injects such variables
    into other containers. If the name could also be a setting or a typo, the value decides.
    """
    return _INJECTED.fullmatch(f"{name}={text}") is not None


_ALIASES: Final = {
    "policy": "balancer",
    "lb_policy": "balancer",
    "load_balancer": "balancer",
    "load_balancing_policy": "balancer",
    "policy_options": "balancer_options",
    "url": "endpoints",
    "user": "username",
    "auth_jwt_token": "token",
    "ca_cert": "ca",
    "cacert": "ca",
    "trusted_ca_file": "ca",
    "cert_cert": "cert",
    "cert_file": "cert",
    "cert_key": "key",
    "key_file": "key",
    "dial_timeout": "connect_timeout",
    "command_timeout": "timeout",
    "auto_sync_interval": "sync_interval",
}
"""The names that etcdctl and other clients use for this client's settings."""


def what_is_meant(name: str, given: Mapping[str, Any], known: Sequence[str]) -> str:
    """Suggest a replacement for an unknown setting.

    ``given`` holds all settings from the same source, so that ``host`` and ``port`` can be joined.
    """
    if name in ("host", "port", "protocol"):
        scheme = f"{given['protocol']}://" if "protocol" in given else ""
        address = f"{scheme}{given.get('host', '127.0.0.1')}:{given.get('port', 2379)}"
        if "@" in address:  # not echoed: it may have a password
            return "did you mean endpoints?"
        return f"pass the address as one string: endpoints={address!r}"
    from difflib import get_close_matches

    written = str(name).lower().replace("-", "_")
    meant = [_ALIASES[name]] if name in _ALIASES else get_close_matches(written, known, 1, 0.8)
    return f"did you mean {meant[0]}?" if meant else f"valid settings: {', '.join(known)}"
