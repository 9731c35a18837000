"""The ``health_aware`` policy: writes go to the leader, and reads to the nearest healthy members.

This policy does not model any release of etcd's client. Each field is written only by the module
that defines it.

- balancer.py is the public class, and basic_bridge.py its bridge to the basic interface.
- policy.py dispatches events, picks and outcomes to the following parts.
- picker.py takes a busy client's routine picks and successes off the policy.
- startup.py paces a new client's connections.
- members.py has each member's requests in flight, and the pools of eligible members.
- health.py has a member's states, and detector.py decides on the transitions.
- probes.py schedules probes.
- quorum.py searches for a member that reaches a quorum, and redial.py for a connection to one.
- latency.py has the latency estimates.
- selection.py chooses among eligible members by zone, latency and load.
- leader.py sends writes to the leader, and holds them while the leader is in doubt.
- stream_checks.py checks the members that have streams or overdue calls.
- options.py has the options and the tuning constants.
"""

from .balancer import HealthAware
from .options import HealthAwareOptions

__all__ = ["HealthAware", "HealthAwareOptions"]
