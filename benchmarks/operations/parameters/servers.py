"""The two servers that the benchmarks alternate between."""

from collections.abc import Mapping
from pathlib import Path
from typing import Final

from benchmarks.server.cluster.sides import BUNDLED, ETCD
from benchmarks.support.real_etcd import etcd_binary
from benchmarks.support.report import COMPILED
from etcd_pinwheel.server_stub.local import LocalCluster, LocalMember

__all__ = ["BUNDLED", "ETCD", "LABELS", "cluster", "member"]

LABELS: Final = {ETCD: "etcd", BUNDLED: "Bundled server"}
PROGRAMS: Final[Mapping[str, Path | None]] = {ETCD: etcd_binary(), BUNDLED: None}


def member(server: str, *flags: str) -> LocalMember:
    """Return a standalone member that is not started yet."""
    return LocalMember(*flags, binary=PROGRAMS[server], environment=COMPILED)


def cluster(server: str, *flags: str) -> LocalCluster:
    """Return a three-member cluster of separate processes that is not started yet."""
    return LocalCluster(*flags, binary=PROGRAMS[server], processes=True, environment=COMPILED)
