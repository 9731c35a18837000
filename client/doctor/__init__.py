"""Diagnostics for a cluster and its client settings, used by ``pinwheel doctor`` and the console.

observe.py queries the cluster and returns plain data (observations.py). Pure functions turn that
data into findings about endpoints (reaching.py), members (health.py) and settings
(client_settings.py).
"""

from collections.abc import Sequence
from dataclasses import dataclass

from ..config import Config
from ..sync.client import Client
from . import client_settings, health, reaching
from .findings import Finding, by_severity
from .observations import Observations
from .observe import Examination


@dataclass(frozen=True, slots=True)
class Report:
    """The doctor's findings and the observations that they are based on."""

    findings: Sequence[Finding]
    """Sorted by severity, most severe first."""
    seen: Observations


def examine(etcd: Client, *, with_hashes: bool | None = None) -> Report:
    """Query all of a client's endpoints and diagnose the cluster, without modifying it.

    Unresponsive members delay the result until their requests time out.

    Args:
        etcd: The client whose endpoints and settings are checked.
        with_hashes: Whether to compare hashes of the members' data, which reads all of it. None
            compares them unless a member stores more than 256 MiB.

    Returns:
        The findings and the underlying observations.

    Raises:
        DiscoveryFailed: The client has no endpoints and could not discover any.
    """
    seen = Examination(etcd, with_hashes=with_hashes).run()
    return Report(judge(etcd.config, seen), seen)


def judge(config: Config, seen: Observations) -> Sequence[Finding]:
    """Return the findings for a cluster and a client's settings, most severe first."""
    return by_severity(
        [*reaching.judge(seen), *health.judge(seen), *client_settings.judge(config, seen)]
    )
