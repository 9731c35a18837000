"""Fast leader election at startup."""

from __future__ import annotations

from collections.abc import Callable

from ..apply.membership import Membership
from ..peers import Peers
from ..raft.core import Raft
from ..raft.messages import NO_MEMBER


async def elect_early(
    raft: Raft,
    membership: Membership,
    peers: Peers,
    *,
    wake: Callable[[], None],
    is_founding: bool,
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
    elif is_founding and raft.id < min(others):
        await peers.until_connected(others, (len(others) + 1) // 2)
        if raft.leader == NO_MEMBER:
            raft.campaign()
    elif not is_founding and others and may_advance:
        await peers.until_connected(others, 1)
        if raft.leader == NO_MEMBER:
            for _ in range(raft.config.election_ticks - 2):
                raft.tick()
    wake()
