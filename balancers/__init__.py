"""Client-side load balancing: the balancer interface (:mod:`.api`) and the built-in policies.

A balancer is a plain object that does no I/O. Its driver supplies the connections, the clock and
the random number generator.
"""

from typing import TYPE_CHECKING

from ..base.lazy import lazy_attributes
from .api import (
    Action,
    Balancer,
    CallOverdue,
    CallWaiting,
    CandidateConnected,
    CheckQuorum,
    CheckStreams,
    CloseCandidates,
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
    DoneInfo,
    Drain,
    Endpoint,
    EndpointsChanged,
    EndpointStatus,
    Event,
    FailedOver,
    Failure,
    FindLeader,
    GoingAway,
    HandshakeCompleted,
    Health,
    Identity,
    LeaderFound,
    OpenCandidate,
    PickInfo,
    Probe,
    Probed,
    ProposalDropped,
    QuorumChecked,
    RequestAwareAction,
    RequestAwareBalancer,
    RequestAwareEvent,
    RequestKind,
    ResponseHeader,
    Safeguards,
    SetBalancerTimer,
    StreamsChanged,
    TimerFired,
    WakeCalls,
)

if TYPE_CHECKING:
    from .health_aware import HealthAware, HealthAwareOptions
    from .pinned_multi import PinnedMulti
    from .pinned_single import PinnedSingle
    from .round_robin import RoundRobin
else:
    _POLICIES = ("health_aware", "pinned_multi", "pinned_single", "round_robin")
    __getattr__, __dir__ = lazy_attributes(
        __name__,
        {
            "HealthAware": ".health_aware",
            "HealthAwareOptions": ".health_aware",
            "PinnedMulti": ".pinned_multi",
            "PinnedSingle": ".pinned_single",
            "RoundRobin": ".round_robin",
            **{name: f".{name}" for name in _POLICIES},
        },
    )

__all__ = [
    "Action",
    "Balancer",
    "CallOverdue",
    "CallWaiting",
    "CandidateConnected",
    "CheckQuorum",
    "CheckStreams",
    "CloseCandidates",
    "Connect",
    "Connected",
    "Consistency",
    "Disconnect",
    "Disconnected",
    "DoneInfo",
    "Drain",
    "Endpoint",
    "EndpointStatus",
    "EndpointsChanged",
    "Event",
    "FailedOver",
    "Failure",
    "FindLeader",
    "GoingAway",
    "HandshakeCompleted",
    "Health",
    "HealthAware",
    "HealthAwareOptions",
    "Identity",
    "LeaderFound",
    "OpenCandidate",
    "PickInfo",
    "PinnedMulti",
    "PinnedSingle",
    "Probe",
    "Probed",
    "ProposalDropped",
    "QuorumChecked",
    "RequestAwareAction",
    "RequestAwareBalancer",
    "RequestAwareEvent",
    "RequestKind",
    "ResponseHeader",
    "RoundRobin",
    "Safeguards",
    "SetBalancerTimer",
    "StreamsChanged",
    "TimerFired",
    "WakeCalls",
]
