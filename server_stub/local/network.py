"""Fault injection between members, with a proxy in front of each peer port.

A connection's first bytes identify its caller (:mod:`.callers`), and the proxy identifies its
target. Each direction between two members can therefore be blocked or delayed separately.
"""

import asyncio
from collections import Counter
from collections.abc import Callable, Collection, Mapping
from functools import partial

from ..system import owner_of_port
from .callers import UNKNOWN, caller_id
from .loop_thread import LoopThread
from .proxy import Connection, Proxy

Link = tuple[str, str]
"""A direction between two members, as the names of the sender and the receiver."""


class Network:
    """The peer proxies of a cluster.

    Call the methods from outside the loop's thread. Each returns once its change has taken effect.

    ``ids`` and ``pids`` return the known member names by member ID and by process ID. An
    unidentified caller is blocked or delayed only as far as every possible caller is.
    """

    def __init__(
        self,
        loop: LoopThread,
        ids: Callable[[], Mapping[int, str]],
        pids: Callable[[], Mapping[int, str]],
    ) -> None:
        self._loop = loop
        self._ids = ids
        self._pids = pids
        self._proxies: dict[str, Proxy] = {}
        self._caller_ids: dict[Connection, int] = {}
        self._caller_names: dict[Connection, str] = {}
        self._cuts: dict[object, tuple[Collection[Link], bool]] = {}
        """The links of each cut, and whether it resets. The latest cut decides that for all."""
        self._blocked: set[Link] = set()
        self._delays: dict[Link, float] = {}
        self._resets = False
        self._changed = asyncio.Event()
        self._closed_bytes: Counter[Link] = Counter()

    def add(self, name: str, target_port: int) -> int:
        """Start a proxy for a member's peer port, and return the proxy's port."""
        proxy = Proxy(target_port, partial(self._admit, name), partial(self._forget, name))
        self._loop.run(proxy.listen())
        self._proxies[name] = proxy
        return proxy.port

    def remove(self, name: str) -> None:
        """Stop a member's proxy."""
        self._loop.run(self._proxies.pop(name).close())

    def close(self) -> None:
        """Stop all proxies."""
        for name in list(self._proxies):
            self.remove(name)

    def cut(self, links: Collection[Link], *, resets: bool = False) -> Callable[[], None]:
        """Block these links, in addition to those already blocked.

        Traffic is held back by default. With ``resets``, open and new connections are reset
        instead, which blocks both directions. The returned function ends only this cut.
        """

        def heal() -> None:
            self._cuts.pop(heal, None)
            self.apply()

        self._cuts[heal] = links, resets
        self.apply()
        return heal

    def heal(self) -> None:
        """Unblock all links, and deliver the traffic that was held back."""
        self._cuts.clear()
        self.apply()

    def delay(self, links: Collection[Link], seconds: float) -> None:
        """Set the one-way delay of these links."""
        self._delays |= dict.fromkeys(links, seconds)
        self.apply()

    def apply(self) -> None:
        """Reapply all cuts and delays, for example after more callers were identified."""
        cuts = list(self._cuts.values())
        blocked = {link for links, _ in cuts for link in links}
        resets = bool(cuts) and cuts[-1][1]
        self._loop.call(lambda: self._set_cuts(blocked, resets))

    def bytes_sent(self, sender: str, receiver: str) -> int:
        """Count the bytes from one member to another, on connections opened by either."""
        return self._loop.call(lambda: self._total_bytes()[sender, receiver])

    # Event loop side

    async def _admit(self, target: str, connection: Connection) -> None:
        """Identify a new connection's caller, and wait while its link is blocked."""
        while (member_id := caller_id(connection.caller.early)) is None:
            connection.changed.clear()
            await connection.changed.wait()
            if connection.is_over:
                return
        self._caller_ids[connection] = member_id
        self._apply_cuts(target, connection)
        while connection.caller.is_held and not connection.is_over:
            await self._changed.wait()

    def _forget(self, target: str, connection: Connection) -> None:
        self._closed_bytes.update(self._bytes_of(target, connection))
        self._caller_ids.pop(connection, None)
        self._caller_names.pop(connection, None)

    def _set_cuts(self, cut: set[Link], resets: bool) -> None:
        self._blocked, self._resets = cut, resets
        for target, proxy in self._proxies.items():
            for connection in list(proxy.connections):
                self._apply_cuts(target, connection)
        self._changed.set()
        self._changed = asyncio.Event()

    def _apply_cuts(self, target: str, connection: Connection) -> None:
        """Apply the current cuts and delays to both directions of a connection."""
        if connection not in self._caller_ids:
            return
        callers = self._possible_callers(target, connection)
        forward = [(caller, target) for caller in callers]
        backward = [(target, caller) for caller in callers]
        if self._resets and (self._is_cut(forward) or self._is_cut(backward)):
            connection.reset()
            return
        for side, links in (connection.caller, forward), (connection.target, backward):
            side.delay_seconds = min((self._delays.get(link, 0.0) for link in links), default=0.0)
            side.hold(self._is_cut(links))

    def _is_cut(self, links: Collection[Link]) -> bool:
        return bool(self._blocked) and self._blocked.issuperset(links)

    def _possible_callers(self, target: str, connection: Connection) -> list[str]:
        """Return the caller, or all other members. Only a fault is worth the slow lookup."""
        if (self._blocked or self._delays) and (caller := self._caller(connection)):
            return [caller]
        return [name for name in self._proxies if name != target]

    def _caller(self, connection: Connection) -> str | None:
        """Return the caller's name, or None if it is not known yet."""
        if connection in self._caller_names:
            return self._caller_names[connection]
        member_id = self._caller_ids.get(connection, UNKNOWN)
        name = self._ids().get(member_id) if member_id != UNKNOWN else self._owner(connection)
        if name is not None:
            self._caller_names[connection] = name
        return name

    def _owner(self, connection: Connection) -> str | None:
        if (port := connection.caller.port) is None:
            return None
        pids = self._pids()
        pid = owner_of_port(port, pids)
        return pids[pid] if pid is not None else None

    def _total_bytes(self) -> Counter[Link]:
        totals = Counter(self._closed_bytes)
        for target, proxy in self._proxies.items():
            for connection in proxy.connections:
                totals.update(self._bytes_of(target, connection))
        return totals

    def _bytes_of(self, target: str, connection: Connection) -> Mapping[Link, int]:
        caller = self._caller_names.get(connection) or self._ids().get(
            self._caller_ids.get(connection, 0)
        )
        if caller is None:
            return {}
        return {
            (caller, target): connection.caller.bytes_read,
            (target, caller): connection.target.bytes_read,
        }
