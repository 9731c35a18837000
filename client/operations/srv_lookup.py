"""The SRV records of a client's domain, which follow the rules of its other DNS names.

``channel/dns_name.py`` has the intervals between lookups, and explains why a connected endpoint
outlasts its record.
"""

from collections.abc import Callable, Collection, Sequence
from functools import partial
from math import inf
from random import Random
from typing import Any, Final

from ..channel.channel import Channel
from ..channel.dns_name import (
    DELISTED_SECONDS,
    HEALTHY_REFRESH_SECONDS,
    OUTAGE_REFRESH_SECONDS,
    refresh_seconds,
)
from ..channel.reconnect_backoff import JITTER
from ..config import Config
from ..config_sources.srv import DnsResolver, endpoints_of, records_of, srv_names
from ..endpoints import Endpoint
from ..error_handler.backoff import Backoff
from ..errors import DiscoveryFailed, EtcdError
from ..runtime.flow import Flow, LookUp

_SEARCH_ADVICE: Final = (
    "the next search domain may have another cluster, so it was not tried."
    " To skip the search, set discovery_srv to the full domain with a final dot"
)


class SrvDomain:
    """The lookups of one client's ``discovery_srv``. Raises ConfigError if it has no resolver."""

    def __init__(
        self,
        config: Config,
        domain: str,
        channel: Channel,
        backoff: Backoff,
        random: Random,
    ) -> None:
        self._config = config
        self._domain = domain
        self._channel = channel
        self._backoff = backoff
        self._clock = channel.dispatcher.clock
        self._resolver = config.srv_resolver or DnsResolver(config.connect_timeout)
        self._is_found = False
        """Whether the domain has had records. The search list then cannot lead to another one."""
        self._interval_share = 1 - JITTER * random.random()
        self._looked_up_at = self._clock()
        self._outage_lookups = 0
        self._outage_seconds = OUTAGE_REFRESH_SECONDS
        self._delisted: dict[Endpoint, float] = {}
        """The connected endpoints that have lost their record, and when each is to be dropped."""

    def refresh_at(self) -> float:
        """Return when the next lookup is due. The channel's lock is held."""
        seconds = self._interval()
        if seconds == HEALTHY_REFRESH_SECONDS and self._config.sync_interval is not None:
            return inf  # the syncs replace the routine lookups
        if seconds == OUTAGE_REFRESH_SECONDS:  # like the connection attempts, which back off
            seconds = max(seconds, self._outage_seconds)
        return self._looked_up_at + seconds * self._interval_share

    def refresh_started(self, now: float) -> None:
        """Count a lookup toward the backoff of an outage. The channel's lock is held."""
        self._looked_up_at = now
        is_outage = self._interval() == OUTAGE_REFRESH_SECONDS
        self._outage_lookups = self._outage_lookups + 1 if is_outage else 0
        self._outage_seconds = self._backoff.seconds(self._outage_lookups + 1)

    def _interval(self) -> float:
        return refresh_seconds(self._channel.pool.current.values())

    def with_delisted(
        self, found: Sequence[Endpoint], current: Sequence[Endpoint], connected: Collection[str]
    ) -> tuple[Endpoint, ...]:
        """Add the connected endpoints that outlast their record."""
        now, is_served = self._clock(), any(each.url in connected for each in found)
        self._delisted = {
            each: self._delisted.get(each, now + DELISTED_SECONDS)
            for each in current
            if each.url in connected and each not in found
        }
        kept = [each for each, until in self._delisted.items() if now < until or not is_served]
        return (*found, *kept)

    def look_up(self, *, requires_tls: bool) -> Flow[tuple[Endpoint, ...]]:
        """Return the endpoints in DNS. Raises DiscoveryFailed if there are none.

        With ``requires_tls``, plaintext records are an error, so a forged response cannot turn TLS
        off.
        """
        try:
            return (yield from self._search(requires_tls))
        finally:
            self._looked_up_at = self._clock()

    def _search(self, requires_tls: bool) -> Flow[tuple[Endpoint, ...]]:
        """Return the endpoints of the first domain of the search list that has records.

        Only "no records" continues the search. After a failure, it is unknown whether that domain
        has a cluster, and the next domain may have another one.
        """
        domains = yield from self._candidates()
        for domain in domains:
            try:
                found = yield from self._endpoints_in(domain, requires_tls)
            except DiscoveryFailed as error:
                if domain == domains[-1]:
                    raise
                raise DiscoveryFailed(f"{error}; {_SEARCH_ADVICE}") from error.__cause__
            if found:
                self._domain, self._is_found = domain, True
                return found
        names = ", ".join(srv_names(self._domain, self._config.discovery_srv_name))
        others = ", ".join(each for each in domains if each != self._domain)
        also = f" (also tried {others})" if others else ""
        raise DiscoveryFailed(f"no SRV records found for {self._domain}: {names}{also}")

    def _candidates(self) -> Flow[list[str]]:
        """Return the domains to try, in order."""
        if self._is_found or not isinstance(self._resolver, DnsResolver):
            return [self._domain]
        order = partial(self._resolver.search_order, service=self._config.discovery_srv_name)
        return (yield from self._ask(LookUp(order, self._domain), list[str]))

    def _endpoints_in(self, domain: str, requires_tls: bool) -> Flow[tuple[Endpoint, ...]]:
        """Return the endpoints of a domain's TLS records, or else of its plaintext records.

        They are never mixed, because calls would then use TLS only by chance.
        """
        tls_name, plaintext_name = srv_names(domain, self._config.discovery_srv_name)
        records = yield from self._ask(LookUp(self._resolver, tls_name), records_of)
        endpoints = endpoints_of(records, "https")
        if not endpoints:
            plain = yield from self._ask(LookUp(self._resolver, plaintext_name), records_of)
            if plain and requires_tls:
                problem = f"{domain} has only plaintext SRV records, but TLS is required"
                raise DiscoveryFailed(f"{problem}; publish {tls_name}")
            records, endpoints = records + plain, endpoints_of(plain, "http")
        self._channel.check_open()
        if records and not endpoints:
            raise DiscoveryFailed(f"the SRV records of {domain} list no usable address")
        return endpoints

    def _ask[T](self, step: LookUp, convert: Callable[[Any], T]) -> Flow[T]:
        """Execute a lookup and convert its result. Raises DiscoveryFailed if either fails."""
        self._channel.check_open()  # it may have been closed during a slow lookup
        try:
            return convert((yield step))
        except EtcdError:
            raise
        except Exception as error:
            raise DiscoveryFailed(f"{step.name} could not be looked up: {error}") from error
