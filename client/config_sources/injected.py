"""Detection of the variables that container platforms inject."""

import re
from typing import Final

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
