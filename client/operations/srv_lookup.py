"""The SRV records of a client's domain, which follow the rules of its other DNS names.

``channel/dns_name.py`` has the intervals between lookups, and explains why a connected endpoint
outlasts its record.
"""

from collections.abc import Collection, Sequence
from math import inf
from random import Random

from ..channel.channel import Channel
from ..channel.dns_name import (
    DELISTED_SECONDS,
    HEALTHY_REFRESH_SECONDS,
    JITTER,
    OUTAGE_REFRESH_SECONDS,
    refresh_seconds,
)
from ..config import Config
from ..config_sources.srv import DnsResolver, SrvRecord, endpoints_of, records_of, srv_names
from ..endpoints import Endpoint
from ..error_handler.backoff import Backoff
from ..errors import DiscoveryFailed, EtcdError
from ..runtime import events
from ..runtime.flow import CallBlocking, Flow, LookUp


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

        With ``requires_tls``, only the TLS name is looked up, so a forged response cannot turn TLS
        off.
        """
        try:
            return (yield from self._search(requires_tls))
        finally:
            self._looked_up_at = self._clock()

    def _search(self, requires_tls: bool) -> Flow[tuple[Endpoint, ...]]:
        """Try the domain as it is written, and then with each suffix of the search list."""
        domains, failure = [self._domain], None
        for domain in domains:
            try:
                if found := (yield from self._endpoints_in(domain, requires_tls)):
                    self._domain, self._is_found = domain, True
                    return found
            except DiscoveryFailed as error:  # the upstream server may fail for a partial name
                failure = failure or error
                self._channel.set_missing(events.describe(failure))  # calls may time out meanwhile
            if len(domains) == 1 and not self._is_found and isinstance(self._resolver, DnsResolver):
                suffixes: list[str] = yield CallBlocking(self._resolver.search_list)
                domains += [f"{domain}.{each}" for each in suffixes if not domain.endswith(".")]
        names = ", ".join(srv_names(self._domain, self._config.discovery_srv_name))
        others = f" (also tried {', '.join(domains[1:])})" if domains[1:] else ""
        raise failure or DiscoveryFailed(f"no SRV records found for {domains[0]}: {names}{others}")

    def _endpoints_in(self, domain: str, requires_tls: bool) -> Flow[tuple[Endpoint, ...]]:
        """Look up both names. Either failure counts, because that name may hold the records."""
        names = srv_names(domain, self._config.discovery_srv_name)
        lists: list[list[SrvRecord]] = [[], []]
        for index, name in enumerate(names[:1] if requires_tls else names):
            self._channel.check_open()  # it may have been closed during a slow lookup
            try:
                lists[index] = records_of((yield LookUp(self._resolver, name)))
            except EtcdError:
                raise
            except Exception as error:
                raise DiscoveryFailed(f"{name} could not be looked up: {error}") from error
        self._channel.check_open()
        return endpoints_of(*lists)
