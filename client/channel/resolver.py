"""The translation of endpoints into the members to connect to. dns_name.py makes the decisions.

The balancer and the cluster ID check see each address of a DNS name as an endpoint. The application
still sees the configured URLs.
"""

from collections.abc import Callable, Sequence
from functools import partial
from math import inf

from ...base import environment
from ..endpoints import Endpoint
from ..runtime.addresses import Address
from ..runtime.dispatcher import Dispatcher
from ..runtime.flow import Flow, Resolve
from .dns_name import DnsName, Subchannels, has_dns_name
from .failure_reason import cause, lookup_failed
from .subchannel import State, Subchannel


class Resolver:
    """The endpoints of a pool, and the lookups of their names. Guarded by the channel's lock.

    Args:
        dispatcher: Runs the lookups.
        subchannels: Returns the pool's current subchannels.
        redial: Restarts a connection attempt.
        resolves_names: Whether to look names up here, instead of leaving that to the transport.
    """

    def __init__(
        self,
        dispatcher: Dispatcher,
        subchannels: Callable[[], Subchannels],
        redial: Callable[[Subchannel], None],
        resolves_names: bool,
    ) -> None:
        self._dispatcher = dispatcher
        self._subchannels = subchannels
        self._redial = redial
        self._resolves_names = resolves_names
        self.endpoints: Sequence[Endpoint] = ()
        self.names: dict[str, DnsName] = {}
        self._poll_srv: Callable[[float], float] = lambda _: inf

    def follow_srv(self, poll: Callable[[float], float]) -> None:
        """Add a function that does for SRV records what :meth:`poll` does for the names."""
        self._poll_srv = poll

    def set_endpoints(self, endpoints: Sequence[Endpoint]) -> dict[str, Endpoint]:
        """Replace the endpoints, and return their :meth:`members`."""
        self.endpoints = endpoints
        self.names = {
            each.url: self.names.get(each.url) or DnsName(each, environment.new_random())
            for each in endpoints
            if self._resolves_names and has_dns_name(each)
        }
        return self.members()

    def members(self) -> dict[str, Endpoint]:
        """Return the URLs to balance across, each with its endpoint."""
        return {
            url: each
            for each in self.endpoints
            for url in (self.names[each.url].members if each.url in self.names else (each.url,))
        }

    def member_removed(self, subchannel: Subchannel) -> None:
        if name := self.names.get(subchannel.endpoint.url):
            name.removed.update(calls=subchannel.record.calls, failures=subchannel.record.failures)

    def poll(self, now: float) -> float:
        """Start the lookups that are due, and return when a name next needs attention."""
        due_at, subchannels = self._poll_srv(now), self._subchannels()
        for name in self.names.values():
            races_at = name.choose_family(subchannels, now)
            if name.lookup_at(subchannels) <= now:
                name.lookup_started()
                self._dispatcher.defer(self._start_lookup, name)
            due_at = min(due_at, races_at, name.lookup_at(subchannels))
        return due_at

    def _start_lookup(self, name: DnsName) -> None:
        self._dispatcher.spawn(self._look_up(name), partial(self._looked_up, name), cause)

    def _look_up(self, name: DnsName) -> Flow[Sequence[Address] | str]:
        """Return a name's addresses, or why there are none."""
        try:
            self._dispatcher.check_open()  # closing would wait for a lookup that starts afterward
            found: Sequence[Address] = yield Resolve(name.host, name.port)
        except Exception as error:  # includes UnicodeError for a malformed name
            return lookup_failed(name.host, error)
        return found or lookup_failed(name.host, "it has no addresses")

    def _looked_up(self, name: DnsName, result: Sequence[Address] | str) -> None:
        with self._dispatcher.lock:
            now, before = self._dispatcher.clock(), name.members.get(name.url, ())
            if isinstance(result, str):
                name.lookup_failed(result, now)
            else:
                name.resolved(result, self._subchannels(), now)
            # A single member's attempt starts over if it waits for this result, or is outdated
            lone, after = self._subchannels().get(name.url), name.members.get(name.url)
            if lone and after is not None and not (lone.is_connected or lone.state is State.IDLE):
                is_waiting = not before and lone.state is State.DIALING
                if is_waiting or set(after) != set(before):
                    self._redial(lone)
        self._dispatcher.run()
