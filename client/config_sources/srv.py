"""Endpoint discovery through DNS SRV records.

The record names are the same as etcd's: ``_etcd-client-ssl._tcp.<domain>`` for TLS and
``_etcd-client._tcp.<domain>`` for plaintext. They are resolved with dnspython, unless
``srv_resolver`` is set.
"""

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Any, NamedTuple, TypeAlias

lazy from dns import resolver as dns
lazy from dns.rdtypes.ANY import CNAME, SOA
lazy from dns.rdtypes.IN import SRV

from ...base import environment
from ...base.extras import install
from ..endpoints import Endpoint
from ..errors import ConfigError


class SrvRecord(NamedTuple):
    """A DNS SRV record (RFC 2782).

    Args:
        host: The target host name. A trailing dot is ignored.
        port: The target port.
        priority: The record's priority. Lower values sort first, so the default 0 is the highest.
        weight: The tiebreaker for equal priorities. Higher values sort first.
    """

    host: str
    """The target host name."""
    port: int
    """The target port."""
    priority: int = 0
    """The record's priority. Lower values sort first."""
    weight: int = 0
    """The tiebreaker for equal priorities. Higher values sort first."""


SrvResolver: TypeAlias = Callable[[str], Iterable[SrvRecord]]
"""A function that returns a name's SRV records in any order, or an empty iterable if it has none.

The client calls it on a thread where blocking is safe. If it raises, for example on a DNS timeout,
the client reports the error and keeps its current endpoints.
"""


def srv_names(domain: str, service: str | None) -> tuple[str, str]:
    """Return a domain's SRV names for TLS and for plaintext, in that order."""
    suffix = f"-{service}" if service else ""
    return f"_etcd-client-ssl{suffix}._tcp.{domain}", f"_etcd-client{suffix}._tcp.{domain}"


def records_of(resolved: Iterable[Iterable[Any]]) -> list[SrvRecord]:
    """Validate a resolver's result, or raise a ValueError that shows the invalid record."""
    return [_record(each) for each in resolved]


def _record(given: Iterable[Any]) -> SrvRecord:
    try:
        host, *numbers = given
        record = SrvRecord(host, *map(int, numbers))
    except (TypeError, ValueError, OverflowError) as error:
        raise ValueError(f"{given!r} is not a valid SrvRecord: {error}") from error
    if not isinstance(host, str):
        raise ValueError(f"{given!r} is not a valid SrvRecord: the host must be a str")
    return record


def endpoints_of(records: Iterable[SrvRecord], scheme: str) -> tuple[Endpoint, ...]:
    """Convert records to endpoints, sorted by priority and weight.

    Invalid addresses are skipped, as is the target ``.``, which means that the service is not
    available.
    """
    endpoints = []
    for record in sorted(records, key=_rank):
        host = record.host.rstrip(".")
        if ":" in host:
            host = f"[{host}]"
        with suppress(ConfigError):
            endpoints.append(Endpoint(f"{scheme}://{host}:{record.port}"))
    return tuple(dict.fromkeys(endpoints))


def _rank(record: SrvRecord) -> tuple[int, int, str, int]:
    return record.priority, -record.weight, record.host, record.port


class DnsResolver:
    """The resolver that uses dnspython. Raises ConfigError when that is not installed.

    Args:
        timeout_seconds: The time limit of one lookup.
        nameserver: The ``(address, port)`` to query instead of the system's name servers.
    """

    def __init__(self, timeout_seconds: float, nameserver: tuple[str, int] | None = None) -> None:
        environment.reject_in_simulation("an SRV lookup", "set srv_resolver or endpoints")
        try:
            # Import now what a lookup needs. dnspython imports each record type on first use, and
            # ignores that type for good if the import fails.
            _ = dns, CNAME, SOA, SRV
        except ImportError as error:
            raise ConfigError(
                "discovery_srv",
                f"SRV lookup requires dnspython: {install('srv')}; or set srv_resolver",
            ) from error
        self._timeout_seconds = timeout_seconds
        self._nameserver = nameserver

    def __call__(self, name: str) -> list[SrvRecord]:
        """Return the records of exactly this name."""
        resolver = dns.Resolver(configure=self._nameserver is None)
        if self._nameserver is not None:
            resolver.nameservers, resolver.port = [self._nameserver[0]], self._nameserver[1]
        try:
            records = resolver.resolve(name, "SRV", lifetime=self._timeout_seconds, search=False)
        except dns.NXDOMAIN, dns.NoAnswer:
            return []
        return [
            SrvRecord(record.target.to_text(), record.port, record.priority, record.weight)
            for record in records
        ]

    def search_order(self, domain: str, service: str | None) -> list[str]:
        """Return the full domains that ``domain`` may stand for, in the order of resolv.conf(5).

        Raises what dnspython raises for a missing or malformed ``resolv.conf``.
        """
        if domain.endswith("."):
            return [domain]
        resolver = dns.Resolver(configure=self._nameserver is None)
        suffixes = (each.to_text().strip(".") for each in resolver.search or [resolver.domain])
        completed = [f"{domain}.{suffix}" for suffix in suffixes if suffix]
        # Like the system's resolver and etcdctl, count the dots of the whole SRV name
        name, _ = srv_names(domain, service)
        if name.count(".") < (resolver.ndots or 1):
            return [*completed, domain]
        return [domain, *completed]
