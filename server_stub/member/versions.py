"""Cluster version management for upgrades and downgrades.

One executable serves all versions. A member that starts during a downgrade acts as the target
release, as if its binary had been replaced. The procedure is therefore the same as with etcd:
enable the downgrade, restart the members one at a time, and wait.
"""

import asyncio
import logging
from collections.abc import Collection
from typing import Final

from ...protos.errors import Refused
from ...protos.etcdserverpb import InternalRaftRequest
from ...protos.membershippb import ClusterVersionSetRequest, DowngradeInfoSetRequest
from ..apply.applier import Applier
from ..peers import Peers
from ..raft.core import Raft
from ..services.proposals import Proposals
from ..version import UNDECIDED_VERSION, Release, release_of

log = logging.getLogger(__name__)

_UNDECIDED_POLL_SECONDS: Final = 0.05
"""The poll interval while the version is undecided. An initial member may be about to connect."""


def next_version(current: str, target: str, members: Collection[Release | None]) -> str | None:
    """Return the cluster version to propose, or None to keep the current one.

    The cluster version never exceeds a member's release, because that would crash an etcd.

    Args:
        current: The current cluster version, or "" if there is none yet.
        target: The target of a downgrade in progress, or "".
        members: Each member's release, or None for a member that is not connected.
    """
    if target:
        return target if current != target else None
    known = [release for release in members if release is not None]
    if len(known) < len(members) or not known:
        return None if current else UNDECIDED_VERSION
    if current and min(known) <= release_of(current):
        return None
    major, minor = min(known)
    return f"{major}.{minor}.0"


class Versions:
    """The leader's monitor that keeps the cluster version in step with the members' releases."""

    def __init__(
        self,
        own_version: str,
        raft: Raft,
        applier: Applier,
        peers: Peers,
        proposals: Proposals,
    ) -> None:
        self._own_release = release_of(own_version)
        self._raft = raft
        self._applier = applier
        self._membership = applier.membership
        self._peers = peers
        self._proposals = proposals
        self._lock = asyncio.Lock()

    async def run(self, interval_seconds: float) -> None:
        """Review the cluster version periodically, until canceled."""
        while True:
            is_decided = self._membership.version not in ("", UNDECIDED_VERSION)
            await asyncio.sleep(interval_seconds if is_decided else _UNDECIDED_POLL_SECONDS)
            await self.review()

    async def review(self) -> None:
        """Update the version or complete a downgrade, if due. A rejection is logged, not raised."""
        async with self._lock:
            # A leader's member list may be stale until it has applied an entry of its own term.
            if self._raft.is_leader and self._applier.term == self._raft.term:
                try:
                    await self._review()
                except Refused as error:
                    log.warning("failed to update the cluster version, will retry: %s", error)

    async def _review(self) -> None:
        membership = self._membership
        releases = [
            self._own_release if member.id == self._raft.id else self._peers.release(member.id)
            for member in membership.cluster.members
        ]
        target = membership.downgrade_target
        version = next_version(membership.version, target, releases)
        if version is not None:
            request = ClusterVersionSetRequest(ver=version)
            await self._proposals.propose(InternalRaftRequest(cluster_version_set=request))
            log.info("updated cluster version", extra={"cluster-version": version})
        elif target and set(releases) == {release_of(target)}:
            log.info("the cluster has been downgraded", extra={"cluster-version": target})
            done = DowngradeInfoSetRequest(enabled=False)
            await self._proposals.propose(InternalRaftRequest(downgrade_info_set=done))
