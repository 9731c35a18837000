"""State shared by all connections of a listener."""

import asyncio
from collections.abc import Callable, Mapping
from typing import Protocol

from ...base import environment
from ...base.ordered_set import OrderedSet
from ...http2.deadlines import Deadlines
from ..api.call import ClientBytes, HttpHandler, Method
from ..client_certificates import CallerRules
from ..client_certificates import common_name as name_in
from ..metering import METER
from .limits import Limits
from .origins import Origins
from .request_log import RequestLog


class Closable(Protocol):
    """A connection that can be closed."""

    async def close(self, grace_seconds: float) -> None:
        """Close the connection, giving in-flight requests ``grace_seconds`` to finish."""

    def abort(self) -> None:
        """Close immediately."""


def _call_later(seconds: float, function: Callable[[], None]) -> asyncio.TimerHandle:
    return asyncio.get_running_loop().call_later(seconds, function)


class ListenerContext:
    """A listener's methods, routes, limits, deadlines and open connections."""

    def __init__(
        self,
        methods: Mapping[str, Method],
        routes: Mapping[str, HttpHandler],
        limits: Limits,
        origins: Origins,
        callers: CallerRules,
        traffic: ClientBytes,
        request_log: RequestLog,
    ) -> None:
        self.methods = methods
        self.services = frozenset(path.rpartition("/")[0][1:] for path in methods)
        self.routes = routes
        self.limits = limits
        self.origins = origins
        self.callers = callers
        self.traffic = traffic
        self.request_log = request_log
        self.deadlines = Deadlines(environment.monotonic, _call_later)
        self.connections: OrderedSet[Closable] = OrderedSet()
        self.accepts_http2 = True
        self.meter = METER.get()


def peer_name(transport: asyncio.BaseTransport) -> str:
    """Return a client's host and port, for logs."""
    address = transport.get_extra_info("peername")
    if not isinstance(address, tuple):
        return "an unknown address"
    host = f"[{address[0]}]" if ":" in address[0] else address[0]
    return f"{host}:{address[1]}"


def common_name(transport: asyncio.BaseTransport) -> str:
    """Return the common name of the client's verified certificate, or an empty string."""
    return name_in(transport.get_extra_info("peercert") or {})
