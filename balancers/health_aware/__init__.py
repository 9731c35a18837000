"""The ``health_aware`` policy: writes go to the leader, and reads to the nearest healthy members.

This package only routes. It asks the channel to watch the members' health (``CheckMembers`` and
client/liveness), and the channel lists the endpoints to avoid in each pick's ``tried``.

- balancer.py is the public class, and options.py has its options.
- router.py keeps the members, and sends each kind of request to the right ones.
- selection.py chooses among members by zone, latency and load.
- leader.py finds the leader, and startup.py paces a new client's connections.
"""

from .balancer import HealthAware
from .options import HealthAwareOptions

__all__ = ["HealthAware", "HealthAwareOptions"]
