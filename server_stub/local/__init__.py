"""Local etcd members and clusters for tests, demos and benchmarks.

    with LocalMember() as member:
        Client([member.endpoint]).put("k", "v")
        member.kill()
        member.restart()

    with LocalCluster(size=3, partitions=True) as cluster:
        leader = cluster.wait_for_leader()
        cluster.isolate(leader)
        cluster.wait_for_leader(other_than=leader)
        cluster.heal()

Members use free ports and temporary directories, which are released when the block ends. They run
the bundled server by default. Pass ``binary=`` to run a real etcd with the same flags.

Names are imported lazily, because every pytest run imports the plugin in this package.
"""

from typing import TYPE_CHECKING

from ...base.lazy import lazy_attributes

if TYPE_CHECKING:
    from .base_member import AnyMember as AnyMember
    from .calls import CallFailed as CallFailed
    from .calls import MemberStatus as MemberStatus
    from .cluster import LocalCluster as LocalCluster
    from .errors import LocalMemberError as LocalMemberError
    from .fault_proxy import FaultProxy as FaultProxy
    from .in_process_member import InProcessMember as InProcessMember
    from .ports import ReservedPorts as ReservedPorts
    from .process_member import LocalMember as LocalMember

_HOMES = {
    "AnyMember": ".base_member",
    "CallFailed": ".calls",
    "FaultProxy": ".fault_proxy",
    "InProcessMember": ".in_process_member",
    "LocalCluster": ".cluster",
    "LocalMember": ".process_member",
    "LocalMemberError": ".errors",
    "MemberStatus": ".calls",
    "ReservedPorts": ".ports",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = lazy_attributes(__name__, _HOMES)
