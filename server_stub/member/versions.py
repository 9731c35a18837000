"""The version of the cluster while members change theirs: upgrades and downgrades.

There is one program for all versions. A member that starts while a downgrade is in progress acts as
the release that the cluster goes back to, as if its program had been replaced. So a downgrade can
be rehearsed as it is done with etcd: enable it, restart one member after the other, and wait.
"""

from __future__ import annotations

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

_UNDECIDED_SECONDS: Final = 0.05
"""Between two looks while the cluster has no real version: a founder may be about to connect."""


def next_version(current: str, target: str, members: Collection[Release | None]) -> str | None:
    """Return the cluster version to set now; None: it stays.

    ``target`` is that of a downgrade in progress, else empty. ``members`` are the releases that the
    members run; None for one that is not connected. An etcd dies of a version above its own.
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
    """Lets the cluster's version follow those of its members, while this one leads."""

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
        self._turn = asyncio.Lock()

    async def run(self, interval_seconds: float) -> None:
        """Review the version again and again."""
        while True:
            is_decided = self._membership.version not in ("", UNDECIDED_VERSION)
            await asyncio.sleep(interval_seconds if is_decided else _UNDECIDED_SECONDS)
            await self.review()

    async def review(self) -> None:
        """Set the version, or end a downgrade, if it is time. A refusal is only logged."""
        async with self._turn:
            # Until it has applied an entry of its own term, a leader may not know all members
            if self._raft.is_leader and self._applier.term == self._raft.term:
                try:
                    await self._review()
                except Refused as refused:
                    log.warning("cannot change the cluster's version yet: %s", refused)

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
