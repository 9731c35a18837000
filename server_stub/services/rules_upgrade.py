"""The switch between the apply rules in :mod:`..apply.rules`, during a rolling upgrade."""

import asyncio
import logging
from collections.abc import Collection
from typing import Final

from ...protos.errors import Refused
from ..apply.requests import publish_request
from ..apply.rules import Rules, RulesMarker
from ..config import Settings
from ..peers.headers import Program
from .member_kinds import MemberKinds
from .proposals import Proposals
from .reads import Reads

log = logging.getLogger(__name__)

CHECK_SECONDS: Final = 0.5


def choose_marker(selects_legacy: bool, others: Collection[Program | None]) -> RulesMarker:
    """Return the marker that selects the right rules for a cluster.

    ``others`` has the program of each other member, or None if that member is not connected. Such
    a member may return as anything, so only an etcd can change the rules in its absence.
    """
    known = [program for program in others if program is not None]
    if not all(program.is_bundled for program in known):
        needs_legacy = False
    elif len(known) == len(others):
        needs_legacy = any(program.is_legacy for program in known)
    else:
        return RulesMarker.KEEP
    if needs_legacy == selects_legacy:
        return RulesMarker.KEEP
    return RulesMarker.USE_LEGACY if needs_legacy else RulesMarker.USE_ETCD


class RulesUpgrade:
    """Background task that proposes the switch. Every member runs it, since an etcd may lead."""

    def __init__(
        self,
        own_id: int,
        settings: Settings,
        rules: Rules,
        kinds: MemberKinds,
        proposals: Proposals,
        reads: Reads,
    ) -> None:
        self._own_id = own_id
        self._settings = settings
        self._rules = rules
        self._kinds = kinds
        self._proposals = proposals
        self._reads = reads

    async def run(self) -> None:
        """Call :meth:`review` periodically, until canceled."""
        while True:
            await asyncio.sleep(CHECK_SECONDS)
            await self.review()

    async def review(self) -> None:
        """Republish this member's attributes with a marker, if the rules must change."""
        if self._marker() is RulesMarker.KEEP:
            return
        name, urls = self._settings.name, self._settings.advertise_client_urls
        try:
            # A member that is behind may not know yet that a legacy member has joined.
            await self._reads.barrier()
            if (marker := self._marker()) is not RulesMarker.KEEP:
                await self._proposals.propose(publish_request(self._own_id, name, urls, marker))
        except Refused as refused:
            log.warning("cannot switch the apply rules yet: %s", refused)

    def _marker(self) -> RulesMarker:
        return choose_marker(self._rules.selects_legacy, self._kinds.other_programs())
