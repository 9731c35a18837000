"""Local and simulated etcd clusters for tests.

::

    from etcd_pinwheel import Client
    from etcd_pinwheel.testing import LocalMember

    with LocalMember() as member, Client(member.endpoint) as etcd:
        etcd.put("k", "v")
"""

from typing import TYPE_CHECKING

from ..base.lazy import lazy_attributes

if TYPE_CHECKING:
    from ..base.environment import SimulationError
    from ..client.redirection import allow_endpoints
    from ..server_stub.local import (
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
    from ..server_stub.simulation.capacity import Capacity
    from ..server_stub.simulation.cluster import SimulatedCluster
    from ..server_stub.simulation.grpc_balancer import SimulatedGrpcBalancer
    from ..server_stub.simulation.host import SimulatedHost
    from ..server_stub.simulation.load_balancer import SimulatedLoadBalancer
    from ..server_stub.simulation.member import SimulatedMember
    from ..server_stub.simulation.meter import Received
    from ..server_stub.simulation.runner import simulate
    from ..server_stub.simulation.timeline import Timeline, TimelineEvent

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

_HOMES = dict.fromkeys(__all__, "..server_stub.local") | {
    "Capacity": "..server_stub.simulation.capacity",
    "Received": "..server_stub.simulation.meter",
    "SimulatedCluster": "..server_stub.simulation.cluster",
    "SimulatedGrpcBalancer": "..server_stub.simulation.grpc_balancer",
    "SimulatedHost": "..server_stub.simulation.host",
    "SimulatedLoadBalancer": "..server_stub.simulation.load_balancer",
    "SimulatedMember": "..server_stub.simulation.member",
    "simulate": "..server_stub.simulation.runner",
    "Timeline": "..server_stub.simulation.timeline",
    "TimelineEvent": "..server_stub.simulation.timeline",
    "allow_endpoints": "..client.redirection",
    "SimulationError": "..base.environment",
}

if not TYPE_CHECKING:
    __getattr__, __dir__ = lazy_attributes(__name__, _HOMES)
