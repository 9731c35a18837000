"""The two servers, which take turns."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from benchmarks.cluster.sides import ETCD, OURS
from benchmarks.real_etcd import etcd_binary
from benchmarks.report import COMPILED
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember

__all__ = ["ETCD", "LABELS", "OURS", "cluster", "member"]

LABELS: Final = {ETCD: "etcd", OURS: "Bundled server"}
PROGRAMS: Final[Mapping[str, Path | None]] = {ETCD: etcd_binary(), OURS: None}


def member(server: str, *flags: str) -> LocalMember:
    """Return a member of its own, to be started."""
    return LocalMember(*flags, binary=PROGRAMS[server], environment=COMPILED)


def cluster(server: str, *flags: str) -> LocalCluster:
    """Return a cluster of three, each a process, to be started."""
    return LocalCluster(*flags, binary=PROGRAMS[server], processes=True, environment=COMPILED)
