"""Names that are not settings: which setting was meant, or whose variable it is."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

_MADE_BY_OTHERS: Final = re.compile(
    r"""
    (.+_)? (
        SERVICE_HOST=.* | SERVICE_PORT(_.+)?=.*              # Kubernetes, for each service
      | PORT=\w+://.* | PORT_\d+_(TCP|UDP|SCTP)(_.+)?=.*     # Kubernetes, and links of Docker
      | NAME=/.+ | ENV_.+=.*                                 # links of Docker
    ) | VERSION=.*                                           # set by container images
    """,
    re.VERBOSE | re.DOTALL,
)


def is_made_by_others(name: str, text: str) -> bool:
    """Whether ``ETCD_PINWHEEL_<name>`` was set by Kubernetes or Docker, not by the user.

    A service or container called ``etcd-pinwheel``, or ``etcd-pinwheel-...``, gives its neighbours
    such variables. Where the name could be a setting, or a misspelt one, the text decides.
    """
    return _MADE_BY_OTHERS.fullmatch(f"{name}={text}") is not None


_ELSEWHERE: Final = {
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
"""Other names for a setting, from other clients and etcdctl."""


def what_is_meant(name: str, given: Mapping[str, Any], known: Sequence[str]) -> str:
    """Return a hint what to write instead of an unknown setting.

    ``given``: all settings that were given with it.
    """
    if name in ("host", "port", "protocol"):
        scheme = f"{given['protocol']}://" if "protocol" in given else ""
        address = f"{scheme}{given.get('host', '127.0.0.1')}:{given.get('port', 2379)}"
        if "@" in address:  # not echoed: it may have a password
            return "did you mean endpoints?"
        return f"an address is one string, endpoints={address!r}"
    from difflib import get_close_matches

    written = str(name).lower().replace("-", "_")
    meant = [_ELSEWHERE[name]] if name in _ELSEWHERE else get_close_matches(written, known, 1, 0.8)
    return f"did you mean {meant[0]}?" if meant else f"there are: {', '.join(known)}"
