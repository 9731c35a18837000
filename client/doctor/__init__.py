"""``doctor``: what is wrong with a cluster, or with the settings of its clients.

observe.py asks the cluster. What it has seen (observations.py) is judged by plain functions: about
endpoints (reaching.py), members (health.py) and settings (client_settings.py).
"""

from __future__ import annotations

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
    """What is wrong, and what it was concluded from."""

    findings: Sequence[Finding]
    """The worst ones first."""
    seen: Observations


def examine(etcd: Client, *, with_hashes: bool | None = None) -> Report:
    """Ask all endpoints of a client how they are, and judge the answers; it changes nothing.

    It waits for members that hang, up to their timeouts. ``with_hashes``: whether to compare the
    members' data, which reads all of it; None: unless there is much. Raises DiscoveryFailed.
    """
    seen = Examination(etcd, with_hashes=with_hashes).run()
    return Report(judge(etcd.config, seen), seen)


def judge(config: Config, seen: Observations) -> Sequence[Finding]:
    """Return what is wrong with a cluster, and with a client's settings for it; the worst first."""
    return by_severity(
        [*reaching.judge(seen), *health.judge(seen), *client_settings.judge(config, seen)]
    )
