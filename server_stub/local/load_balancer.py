"""A TCP load balancer in front of local members."""

from collections.abc import Sequence
from contextlib import suppress

from .loop_thread import LoopThread
from .ports import HOST
from .proxy import Connection, Proxy


class LoadBalancer:
    """A proxy that forwards each new connection to the next member that accepts it.

    Like the simulated load balancer, it leaves established connections alone, even if their member
    is unhealthy. It runs in a background thread until ``close``.
    """

    def __init__(self, backends: Sequence[str] = ()) -> None:
        self.backends = backends
        """The endpoints that get new connections. Assign a list to change them."""
        self._turn = 0
        self._proxy = Proxy(None, self._forward)
        self._thread = LoopThread("load-balancer")
        self._thread.run(self._proxy.listen())
        self.endpoint = f"{HOST}:{self._proxy.port}"
        """The address for clients, as ``host:port``."""

    def close(self) -> None:
        """Reset all connections and stop the thread."""
        self._thread.run(self._proxy.close())
        self._thread.close()

    async def _forward(self, connection: Connection) -> None:
        ports = [int(endpoint.rpartition(":")[2]) for endpoint in self.backends]
        self._turn += 1
        for turn in range(self._turn, self._turn + len(ports)):
            with suppress(OSError):
                await connection.reach(ports[turn % len(ports)])
                return
        connection.reset()
