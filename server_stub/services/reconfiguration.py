"""Membership changes: adding, removing and updating members.

Any member can propose these changes. Only the leader promotes; see :mod:`.learner_promotion`.
"""

from collections.abc import Callable, Sequence
from functools import partial

from ...base import environment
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
"""A check that raises ``Refused`` if a change would put the quorum at risk."""


class Reconfiguration:
    """Service that checks and proposes membership changes, and waits until they are applied."""

    def __init__(
        self,
        own_id: int,
        membership: Membership,
        proposals: Proposals,
        peers: Peers,
        settings: Settings,
        clock: Callable[[], float],
    ) -> None:
        """Create the service. ``clock`` must be the clock that ``peers`` uses."""
        self._own_id = own_id
        self._membership = membership
        self._proposals = proposals
        self._peers = peers
        self._settings = settings
        self._clock = clock

    async def add(self, peer_urls: Sequence[str], *, is_learner: bool) -> ClusterMember:
        """Add a member at ``peer_urls``, and return it with its new ID.

        ``--learner-by-default`` overrides ``is_learner``. Raises ``Refused`` if a URL is invalid,
        ``check_addition`` fails, or the change is rejected at apply time.
        """
        is_learner = is_learner or self._settings.learner_by_default
        urls = checked_urls(peer_urls)
        added = ClusterMember(self._new_id(urls), urls, is_learner=is_learner)
        await self.propose(adding(added), partial(check_addition, is_learner=is_learner))
        return added

    async def remove(self, removed: int) -> None:
        """Permanently remove a member. Raises ``Refused``."""
        # Reject this before proposing it, because the entry would crash an etcd learner.
        if self._membership.cluster.is_last_voter(removed):
            raise Refused(NOT_ENOUGH_STARTED)
        await self.propose(removing(removed), partial(check_removal, removed=removed))

    async def update(self, updated: int, peer_urls: Sequence[str]) -> None:
        """Update a member's peer URLs. Raises ``Refused``."""
        known = self._membership.cluster.member(updated)
        urls = checked_urls(peer_urls) if known is not None else tuple(peer_urls)
        await self.propose(updating(ClusterMember(updated, urls)))

    async def propose(self, change: raftpb.ConfChange, check: Check = lambda _: None) -> None:
        """Propose a change, and wait until this member has applied it. Raises ``Refused``.

        With ``--strict-reconfig-check``, ``check`` runs immediately and again when the change is
        passed to Raft. Each of several concurrent changes is therefore checked against the result
        of the earlier ones.
        """

        def admit() -> None:
            if self._settings.strict_reconfig_check:
                check(self._view())

        await self._proposals.propose_change(change, admit)

    def _view(self) -> View:
        """Return this member's current view of the cluster."""
        members = self._membership.cluster.members
        return View(self._own_id, members, self._peers.connected_since, self._clock())

    def _new_id(self, urls: tuple[str, ...]) -> int:
        """Compute an ID as etcd does, skipping IDs of members removed within the same second."""
        seconds = int(environment.wall_time())
        while (new := member_id(urls, "", seconds)) in self._membership.removed:
            seconds += 1
        return new


def checked_urls(peer_urls: Sequence[str]) -> tuple[str, ...]:
    """Return the URLs, sorted. Raises ``Refused`` if the list is empty or a URL is invalid."""
    stripped = sorted(text.strip() for text in peer_urls)
    try:
        for text in stripped:
            url(text)
    except ValueError:
        raise Refused(BAD_MEMBER_URLS) from None
    if not stripped:
        raise Refused(BAD_MEMBER_URLS)
    return tuple(stripped)
