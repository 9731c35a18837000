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

lazy from .base_member import AnyMember as AnyMember
lazy from .calls import CallFailed as CallFailed
lazy from .calls import MemberStatus as MemberStatus
lazy from .cluster import LocalCluster as LocalCluster
lazy from .errors import LocalMemberError as LocalMemberError
lazy from .fault_proxy import FaultProxy as FaultProxy
lazy from .in_process_member import InProcessMember as InProcessMember
lazy from .ports import ReservedPorts as ReservedPorts
lazy from .process_member import LocalMember as LocalMember
