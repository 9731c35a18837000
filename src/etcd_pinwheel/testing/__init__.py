"""Local and simulated etcd clusters for tests.

::

    from etcd_pinwheel import Client
    from etcd_pinwheel.testing import LocalMember

    with LocalMember() as member, Client(member.endpoint) as etcd:
        etcd.put("k", "v")
"""

lazy from ..base.environment import SimulationError
lazy from ..client.redirection import allow_endpoints
lazy from ..server_stub.local import (
    AnyMember,
    CallFailed,
    FaultProxy,
    InProcessMember,
    LocalCluster,
    LocalMember,
    LocalMemberError,
    MemberStatus,
    ReservedPorts,
)
lazy from ..server_stub.simulation.capacity import Capacity
lazy from ..server_stub.simulation.cluster import SimulatedCluster
lazy from ..server_stub.simulation.grpc_balancer import SimulatedGrpcBalancer
lazy from ..server_stub.simulation.host import SimulatedHost
lazy from ..server_stub.simulation.load_balancer import SimulatedLoadBalancer
lazy from ..server_stub.simulation.member import SimulatedMember
lazy from ..server_stub.simulation.meter import Received
lazy from ..server_stub.simulation.runner import simulate
lazy from ..server_stub.simulation.timeline import Timeline, TimelineEvent

__all__ = [
    "AnyMember",
    "CallFailed",
    "Capacity",
    "FaultProxy",
    "InProcessMember",
    "LocalCluster",
    "LocalMember",
    "LocalMemberError",
    "MemberStatus",
    "Received",
    "ReservedPorts",
    "SimulatedCluster",
    "SimulatedGrpcBalancer",
    "SimulatedHost",
    "SimulatedLoadBalancer",
    "SimulatedMember",
    "SimulationError",
    "Timeline",
    "TimelineEvent",
    "allow_endpoints",
    "simulate",
]
