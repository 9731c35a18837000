"""Changes of the membership: adding, removing and updating members.

Any member can be asked. Promoting a learner is for the leader: see :mod:`.learner_promotion`.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from functools import partial

from ...protos import raftpb
from ...protos.errors import BAD_MEMBER_URLS, NOT_ENOUGH_STARTED, Refused
from ..apply.membership import Membership
from ..cluster.membership import ClusterMember, adding, member_id, removing, updating
from ..config import Settings
from ..config.values import url
from ..peers import Peers
from .admission import View, check_addition, check_removal
from .proposals import Proposals

Check = Callable[[View], None]
"""Raises ``Refused`` for a change that the cluster cannot afford now."""


class Reconfiguration:
    """Checks changes of the membership, proposes them, and waits until they are applied."""

    def __init__(
        self,
        own_id: int,
        membership: Membership,
        proposals: Proposals,
        peers: Peers,
        settings: Settings,
        clock: Callable[[], float],
    ) -> None:
        """``clock`` is the one that ``peers`` goes by."""
        self._own_id = own_id
        self._membership = membership
        self._proposals = proposals
        self._peers = peers
        self._settings = settings
        self._clock = clock

    async def add(self, peer_urls: Sequence[str], *, is_learner: bool) -> ClusterMember:
        """Add a member that will be found at ``peer_urls``; return it with its new id.

        With ``--learner-by-default`` it is a learner even if a voter was asked for. Raises
        ``Refused``: BAD_MEMBER_URLS, what ``check_addition`` and what applying raises.
        """
        is_learner = is_learner or self._settings.learner_by_default
        urls = checked_urls(peer_urls)
        added = ClusterMember(self._new_id(urls), urls, is_learner=is_learner)
        await self.propose(adding(added), partial(check_addition, is_learner=is_learner))
        return added

    async def remove(self, removed: int) -> None:
        """Remove a member for good. Raises ``Refused``."""
        # Before it is in the log: an etcd that is a learner would die of it
        if self._membership.cluster.is_last_voter(removed):
            raise Refused(NOT_ENOUGH_STARTED)
        await self.propose(removing(removed), partial(check_removal, removed=removed))

    async def update(self, updated: int, peer_urls: Sequence[str]) -> None:
        """Change a member's peer URLs. Raises ``Refused``."""
        known = self._membership.cluster.member(updated)
        urls = checked_urls(peer_urls) if known is not None else tuple(peer_urls)
        await self.propose(updating(ClusterMember(updated, urls)))

    async def propose(self, change: raftpb.ConfChange, check: Check = lambda _: None) -> None:
        """Propose a change that ``--strict-reconfig-check`` admits; wait until it is applied here.

        ``check`` runs now and again when Raft is given the change: of changes that are asked for
        together, the cluster must be able to afford each one after those before it. Raises
        ``Refused``.
        """

        def admit() -> None:
            if self._settings.strict_reconfig_check:
                check(self._view())

        await self._proposals.propose_change(change, admit)

    def _view(self) -> View:
        """Return the cluster as this member sees it now."""
        members = self._membership.cluster.members
        return View(self._own_id, members, self._peers.connected_since, self._clock())

    def _new_id(self, urls: tuple[str, ...]) -> int:
        """Compute an id as etcd does, but never that of a member removed within this second."""
        seconds = int(time.time())
        while (new := member_id(urls, "", seconds)) in self._membership.removed:
            seconds += 1
        return new


def checked_urls(peer_urls: Sequence[str]) -> tuple[str, ...]:
    """Return the URLs, sorted. Raises ``Refused(BAD_MEMBER_URLS)`` for a bad one, and for none."""
    stripped = sorted(text.strip() for text in peer_urls)
    try:
        for text in stripped:
            url(text)
    except ValueError:
        raise Refused(BAD_MEMBER_URLS) from None
    if not stripped:
        raise Refused(BAD_MEMBER_URLS)
    return tuple(stripped)
