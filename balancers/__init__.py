"""Client-side load balancing: the balancer interface (:mod:`.api`) and the built-in policies.

A balancer is a plain object that does no I/O. Its driver supplies the connections, the clock and
the random number generator.
"""

from .api import (
    Action,
    Balancer,
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
    Drain,
    Endpoint,
    EndpointsChanged,
    EndpointStatus,
    Event,
    FailedOver,
    Failure,
    Health,
    Need,
    Probe,
    Probed,
    SetBalancerTimer,
    Standing,
    TimerFired,
    WakeAt,
    Woken,
)
from .health_aware import HealthAware
from .health_record import HealthAwareOptions
from .pinned_multi import PinnedMulti
from .pinned_single import PinnedSingle
from .round_robin import RoundRobin

__all__ = [
    "Action",
    "Balancer",
    "Connect",
    "Connected",
    "Consistency",
    "Disconnect",
    "Disconnected",
    "Drain",
    "Endpoint",
    "EndpointStatus",
    "EndpointsChanged",
    "Event",
    "FailedOver",
    "Failure",
    "Health",
    "HealthAware",
    "HealthAwareOptions",
    "Need",
    "PinnedMulti",
    "PinnedSingle",
    "Probe",
    "Probed",
    "RoundRobin",
    "SetBalancerTimer",
    "Standing",
    "TimerFired",
    "WakeAt",
    "Woken",
]
