"""The steps that inject and repair faults in a simulated cluster."""

from collections.abc import Collection
from contextlib import ExitStack

from ..faults import Heal, MemberFaults
from .cluster import SimulatedCluster
from .host import SimulatedHost
from .member import SimulatedMember


class SimulatedFaults(MemberFaults[SimulatedMember]):
    """The faults of a simulated cluster's current members.

    Args:
        cluster: The cluster.
        spared: The hosts that still reach a member in a black hole, such as an operator's.
    """

    def __init__(self, cluster: SimulatedCluster, spared: Collection[SimulatedHost] = ()) -> None:
        super().__init__(cluster)
        self._cluster, self._spared = cluster, spared

    async def _stop(self, member: SimulatedMember) -> None:
        await member.stop()

    def _partition(self, member: SimulatedMember) -> Heal:
        return self._cluster.isolate(member)

    def _black_hole(self, member: SimulatedMember) -> Heal:
        cuts = ExitStack()
        for host in self._cluster.hosts:
            if host not in self._spared:
                cuts.callback(self._cluster.cut(host, member, two_way=True))
        return cuts.close

    def _delay(self, one: SimulatedMember, other: SimulatedMember, seconds: float) -> None:
        self._cluster.delay(one, other, seconds)

    def _slow_disk(self, member: SimulatedMember, seconds: float) -> None:
        member.slow_disk(seconds)
