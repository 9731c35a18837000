"""The steps that inject and repair faults in a local cluster."""

import asyncio
from collections.abc import Callable, Mapping
from contextlib import ExitStack

from ..faults import Heal, MemberFaults
from .base_member import AnyMember
from .cluster import LocalCluster
from .errors import LocalMemberError
from .fault_proxy import FaultProxy


class LocalFaults(MemberFaults[AnyMember]):
    """The faults of a local cluster's current members.

    Args:
        cluster: It needs ``partitions=True`` for a partition or a delay.
        proxies: The proxy that clients use for each member, by name. A black hole needs one.
        slow_disk: Sets the time that is added to each fsync of a member.
    """

    def __init__(
        self,
        cluster: LocalCluster,
        proxies: Mapping[str, FaultProxy] | None = None,
        slow_disk: Callable[[AnyMember, float], object] | None = None,
    ) -> None:
        super().__init__(cluster)
        self._cluster, self._proxies, self._set_disk_latency = cluster, proxies or {}, slow_disk

    async def _stop(self, member: AnyMember) -> None:
        await asyncio.to_thread(member.stop)

    def _partition(self, member: AnyMember) -> Heal:
        isolation = ExitStack()
        isolation.enter_context(self._cluster.isolated(member))
        return isolation.close

    def _black_hole(self, member: AnyMember) -> Heal:
        self._proxies[member.name].stall()
        return self._proxies[member.name].heal

    def _delay(self, one: AnyMember, other: AnyMember, seconds: float) -> None:
        self._cluster.delay(one, other, seconds)

    def _slow_disk(self, member: AnyMember, seconds: float) -> None:
        if self._set_disk_latency is None:
            raise LocalMemberError(f"the disk of {member.name} has no adjustable latency")
        self._set_disk_latency(member, seconds)
