"""The addresses of one DNS name, and the schedule of its lookups. No I/O.

Rule 1: members. A name with at most one address per IP family is one member. Once it has had more,
each address is a member with its own URL.

Rule 2: one family. A dual-stack name lists each member twice, so only one family is used. While no
address is connected, the other family is tried too, and the first connection decides (RFC 8305).

Rule 3: delisting. Kubernetes omits the pods that are not ready, which can leave only a stray member
in the records. A connected address therefore outlasts its record for a while, and in any case until
a listed address serves. An address that is neither listed nor connected is dropped.
"""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from ipaddress import ip_address
from math import inf
from random import Random
from typing import Final, NamedTuple, TypeAlias

from ..endpoints import Endpoint, address_url
from ..runtime.addresses import ATTEMPT_DELAY_SECONDS, Address, format_address
from .endpoint_view import ConnectivityState
from .reconnect_backoff import JITTER
from .subchannel import State, Subchannel

HEALTHY_REFRESH_SECONDS: Final = 15.0
"""The lookup interval while every address works. The system's resolver reports no TTL."""
DEGRADED_REFRESH_SECONDS: Final = 5.0
"""The lookup interval while some addresses fail. A rolling restart replaces them one by one."""
OUTAGE_REFRESH_SECONDS: Final = 0.5
"""The minimum interval while no address works. A lookup then follows each connection attempt."""
DELISTED_SECONDS: Final = 60.0
"""The time by which a connected address outlasts its record. It covers a failed readiness probe."""
MAX_ADDRESSES: Final = 9
"""The limit per name and family. It allows seven voting members and two replacements."""

_READY, _FAILING = ConnectivityState.READY, ConnectivityState.FAILING

Subchannels: TypeAlias = Mapping[str, Subchannel]


class _Record(NamedTuple):
    address: Address
    expires_at: float = inf
    """Finite once the address is delisted."""


def has_dns_name(endpoint: Endpoint) -> bool:
    """Return whether an endpoint's host could stand for several machines."""
    if endpoint.url.startswith("unix"):
        return False
    host, _ = _host_and_port(endpoint)
    try:
        ip_address(host)
    except ValueError:
        return host != "localhost"
    return False


def refresh_seconds(members: Iterable[Subchannel], *, is_suspect: bool = False) -> float:
    """Return the interval between lookups, for the state of the members that a name leads to."""
    wanted = [each for each in members if each.state is not State.IDLE]
    working = 0 if is_suspect else sum(each.is_connected for each in wanted)
    if working == len(wanted):
        return HEALTHY_REFRESH_SECONDS
    return DEGRADED_REFRESH_SECONDS if working else OUTAGE_REFRESH_SECONDS


class DnsName:
    """The members behind one endpoint. Guarded by the channel's lock."""

    def __init__(self, endpoint: Endpoint, random: Random) -> None:
        self.url = endpoint.url
        self.host, self.port = _host_and_port(endpoint)
        self._random = random
        self._interval_share = 1 - JITTER * random.random()
        self.members: dict[str, tuple[Address, ...]] = {self.url: ()}
        """The addresses to dial for each member's URL. There are none until a lookup succeeds."""
        self.error = ""
        """Why the latest lookup failed, or empty."""
        self.removed: Counter[str] = Counter()
        """The counters of former addresses, so that the name's totals never decrease."""
        self.target = self.url
        """The address that serves targeted calls, so that they describe one member."""
        self._has_dialed = False
        """Whether a connection attempt has begun since the latest lookup started."""
        self._is_suspect = False
        """Whether a member has been silent or failed since then."""
        self._is_resolving = False
        """Whether a lookup is in flight. There is at most one, because it holds a thread."""
        self._looked_up_at = -inf
        self._records: dict[int, dict[str, _Record]] = {}
        """The known addresses by family and URL. Empty while the name is one member."""
        self._family = 0
        self._has_connected = False
        self._races_at = inf
        """When to try the other family too, or ``-inf`` while both are being tried."""

    def is_settled(self, subchannels: Subchannels) -> bool:
        """Return whether the first lookup and the search for an IP family have taken effect."""
        is_applied = self._looked_up_at > -inf and self.members.keys() <= subchannels.keys()
        return is_applied and not self.may_find_family(subchannels)

    def dial(self, subchannel: Subchannel) -> tuple[Address, ...]:
        """Record a connection attempt to a member, and return the member's known addresses."""
        self._has_dialed = True
        return self.members.get(subchannel.url, ())

    def suspect(self, *, is_urgent: bool = False) -> None:
        """Look the name up sooner, because a silent or failing member may have been replaced.

        An urgent report counts as a connection attempt, which allows the shortest interval.
        """
        self._is_suspect = True
        self._has_dialed |= is_urgent

    # Lookups

    def lookup_at(self, subchannels: Subchannels) -> float:
        """Return when the next lookup is due."""
        if self._is_resolving:
            return inf
        seconds = refresh_seconds(self._own(subchannels), is_suspect=self._is_suspect)
        if not self._has_dialed:
            seconds = max(seconds, DEGRADED_REFRESH_SECONDS)
        return self._looked_up_at + seconds * self._interval_share

    def lookup_started(self) -> None:
        """Record that a lookup is in flight."""
        self._is_resolving, self._has_dialed, self._is_suspect = True, False, False

    def lookup_failed(self, reason: str, now: float) -> None:
        """Record a lookup that found nothing. The known addresses stay."""
        self.error, self._is_resolving, self._looked_up_at = reason, False, now

    def resolved(self, found: Sequence[Address], subchannels: Subchannels, now: float) -> None:
        """Record the addresses of a lookup, in the resolver's order of preference."""
        self.error, self._is_resolving, self._looked_up_at = "", False, now
        counts = Counter(family for family, _ in found)
        # most_common imports a module, which fails while the interpreter exits
        preferred, size = max(counts.items(), key=lambda each: each[1])
        if size == 1 and not self._records:
            self.members = {self.url: tuple(found)}
            return
        states = {each.url: each.record.connectivity for each in self._own(subchannels)}
        listed = {address_url(self.url, format_address(each)): each for each in found}
        merged = {
            family: self._merge(family, listed, states, now) for family in (*counts, *self._records)
        }
        self._records = {family: records for family, records in merged.items() if records}
        if self._family not in self._records:
            self._family = preferred
        self._list_members()

    def _merge(
        self,
        family: int,
        found: Mapping[str, Address],
        states: Mapping[str, ConnectivityState],
        now: float,
    ) -> dict[str, _Record]:
        """Return the records of one family after a lookup (rule 3)."""
        listed = [url for url, address in found.items() if address[0] == family]
        self._random.shuffle(listed)  # beyond the limit, clients should use different addresses
        listed.sort(key=lambda url: (states.get(url) is _FAILING, url not in states))
        records = {url: _Record(found[url]) for url in listed}
        is_served = any(states.get(url) is _READY for url in listed)
        for url, known in self._records.get(family, {}).items():
            expires_at = min(known.expires_at, now + DELISTED_SECONDS)
            if states.get(url) is _READY and (now < expires_at or not is_served):
                records.setdefault(url, _Record(known.address, expires_at))
        return dict(sorted(list(records.items())[:MAX_ADDRESSES]))

    # IP families

    def choose_family(self, subchannels: Subchannels, now: float) -> float:
        """Apply rule 2, and return when to apply it again even if no connection changes."""
        if len(self._records) < 2:
            return inf
        own = self._own(subchannels)
        if connected := [self.members[each.url][0][0] for each in own if _is_connected(each)]:
            self._family = self._family if self._family in connected else connected[0]
            self._has_connected, self._races_at = True, inf
        elif now >= self._races_at or self._have_all_failed(subchannels):
            self._races_at = -inf
        else:
            self._races_at = min(self._races_at, now + ATTEMPT_DELAY_SECONDS)
        self._list_members()
        return inf if self._races_at == -inf else self._races_at

    def may_find_family(self, subchannels: Subchannels) -> bool:
        """Return whether a failure may only mean that the members use the other family."""
        if len(self._records) < 2 or self._has_connected:
            return False
        return self._races_at > -inf or not self._have_all_failed(subchannels)

    def _list_members(self) -> None:
        self.members = {
            url: (record.address,)
            for family, records in self._records.items()
            if family == self._family or self._races_at == -inf
            for url, record in records.items()
        }

    def _have_all_failed(self, subchannels: Subchannels) -> bool:
        states = [each.record.connectivity for each in self._own(subchannels)]
        return states.count(_FAILING) == len(self.members)

    def _own(self, subchannels: Subchannels) -> list[Subchannel]:
        return [subchannels[url] for url in self.members if url in subchannels]


def _is_connected(subchannel: Subchannel) -> bool:
    return subchannel.is_connected or subchannel.state in (State.IDENTIFYING, State.EXCLUDED)


def _host_and_port(endpoint: Endpoint) -> tuple[str, int]:
    host, _, port = endpoint.target.rpartition(":")
    return host.strip("[]"), int(port)
