"""Fast leader election at startup."""

import asyncio
from collections.abc import Callable

from ..apply.membership import Membership
from ..peers import Peers
from ..raft.core import Raft, Role
from ..raft.messages import NO_MEMBER


async def elect_early(
    raft: Raft,
    membership: Membership,
    peers: Peers,
    *,
    wake: Callable[[], None],
    tick_seconds: float,
    is_bootstrapping: bool,
    may_advance: bool,
) -> None:
    """Shorten the first election timeout when that cannot disrupt an existing leader.

    - A sole voter campaigns immediately.
    - A new cluster has no leader yet, so the initial member with the lowest ID campaigns as soon as
      it is connected to a quorum.
    - A restarted member skips all but two ticks once it is connected to another voter, as in etcd.
      An existing leader's heartbeat arrives within those ticks.

    ``wake`` is :meth:`.replication.consensus.Consensus.wake`, and ``may_advance`` is the value of
    ``--initial-election-tick-advance``.
    """
    others = [each.id for each in membership.cluster.voters_besides(raft.id)]
    if raft.is_sole_voter:
        raft.campaign()
    elif is_bootstrapping and raft.id < min(others):
        await peers.until_connected(others, (len(others) + 1) // 2)
        if raft.leader == NO_MEMBER:
            raft.campaign()
            wake()
            await _repeat_pre_vote(raft, wake, tick_seconds)
    elif not is_bootstrapping and others and may_advance:
        await peers.until_connected(others, 1)
        if raft.leader == NO_MEMBER:
            for _ in range(raft.config.election_ticks - 2):
                raft.tick()
    wake()


async def _repeat_pre_vote(raft: Raft, wake: Callable[[], None], tick_seconds: float) -> None:
    """Ask again at each tick, because a peer drops messages until it has started Raft."""
    for _ in range(raft.config.election_ticks):
        await asyncio.sleep(tick_seconds)
        if raft.role is not Role.PRE_CANDIDATE:
            return
        raft.campaign()
        wake()
