"""A worker's recording, in the form that it hands to its parent.

Times are in seconds since the load began.
"""

import json
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from zlib import crc32

from ..loadgen.stats import Call
lazy from ...client.results import KeyValue

PUT, GET, SERIALIZABLE_GET = "put", "get", "serializable get"


def sender(kind: str, number: int, clients: int) -> int:
    """Choose the client that sends a request, irregularly, but the same way in every worker."""
    return crc32(f"{kind}{number}".encode()) % clients


@dataclass(frozen=True, slots=True)
class WatchEvent:
    """An event that the watch delivered."""

    at: float
    number: int
    """The number of the put that caused it."""
    revision: int


@dataclass(frozen=True, slots=True)
class Sample:
    """The number of TCP connections to each member, from this time on."""

    at: float
    counts: Mapping[str, int]

    @property
    def total(self) -> int:
        return sum(self.counts.values())


@dataclass(frozen=True, slots=True)
class ClientEvent:
    """A log event of the client."""

    at: float
    name: str
    endpoint: str


@dataclass(frozen=True, slots=True)
class EndpointState:
    """The balancer's view of an endpoint, from this time on."""

    at: float
    endpoint: str
    pinned: bool
    eligible: bool
    reason: str
    """Why it gets no requests, or empty if it gets them."""


@dataclass(frozen=True, slots=True)
class LeaseRecord:
    """The lease that the client kept alive."""

    ttl: int = 0
    """In seconds, or 0 if the client had no lease."""
    lost_at: float | None = None
    reason: str = ""


@dataclass(frozen=True, slots=True)
class FleetRecord:
    """The clients of a worker that has more than one."""

    clients: int
    lost_leases: Sequence[float] = ()
    """When each lease was lost."""
    connections: Sequence[float] | None = None
    """When each TCP connection was established, or None if the transport hides them."""


@dataclass(frozen=True, slots=True)
class Stored:
    """A key as the store had it at the end."""

    version: int
    revision: int


def stored_keys(prefix: str, kvs: Iterable[KeyValue]) -> dict[int, Stored]:
    """Index a worker's keys by the number of the put that wrote them."""
    numbered = ((kv.key[len(prefix) :].rpartition(b"/")[2], kv) for kv in kvs)
    return {int(n): Stored(kv.version, kv.mod_revision) for n, kv in numbered if n.isdigit()}


@dataclass(frozen=True, slots=True)
class Recording:
    """Everything that one worker recorded."""

    calls: Sequence[Call] = ()
    began: float = 0.0
    """On the monotonic clock, which all processes of a machine share."""
    stored: Mapping[int, Stored] = field(default_factory=dict)
    """The keys in the store, by put number."""
    watched: Sequence[WatchEvent] | None = None
    """None if the client had no watch."""
    watch_error: str = ""
    """Why the watch ended early."""
    lease: LeaseRecord = LeaseRecord()
    sockets: Sequence[Sample] = ()
    client_events: Sequence[ClientEvent] = ()
    endpoint_states: Sequence[EndpointState] = ()
    stale_reads: int = 0
    """Gets that missed a put which was acknowledged before they began."""
    backward_reads: Sequence[float] = ()
    """When each serializable get began that returned a revision below one seen before."""
    reference_calls: Sequence[Call] = ()
    """The requests that went to each member in turn."""
    latest_start: float = 0.0
    """The longest delay in starting a request. It is high if the worker was short of CPU."""
    late_starts: int = 0
    """The requests that counted as slow before they had even started."""
    terms: Mapping[int, Sequence[float]] = field(default_factory=dict)
    """For each Raft term, when its first response arrived and when its last request began."""
    fleet: FleetRecord | None = None

    @property
    def clients(self) -> int:
        return self.fleet.clients if self.fleet else 1

    @property
    def lost_leases(self) -> Sequence[float]:
        """When each lease was lost."""
        if self.fleet:
            return self.fleet.lost_leases
        return () if self.lease.lost_at is None else (self.lease.lost_at,)

    def save(self, path: Path) -> None:
        path.write_text(json.dumps(asdict(self)))

    @classmethod
    def load(cls, path: Path) -> Recording:
        """Read a saved recording. Other projects' workers save only some of the fields."""
        fields = asdict(cls()) | json.loads(path.read_text())
        watched = fields["watched"]
        return cls(
            calls=[Call(**call) for call in fields["calls"]],
            began=fields["began"],
            stored={int(number): Stored(**each) for number, each in fields["stored"].items()},
            watched=None if watched is None else [WatchEvent(**event) for event in watched],
            watch_error=fields["watch_error"],
            lease=LeaseRecord(**fields["lease"]),
            sockets=[Sample(**sample) for sample in fields["sockets"]],
            client_events=[ClientEvent(**event) for event in fields["client_events"]],
            endpoint_states=[EndpointState(**state) for state in fields["endpoint_states"]],
            stale_reads=fields["stale_reads"],
            backward_reads=fields["backward_reads"],
            reference_calls=[Call(**call) for call in fields["reference_calls"]],
            latest_start=fields["latest_start"],
            late_starts=fields["late_starts"],
            terms={int(term): times for term, times in fields["terms"].items()},
            fleet=fields["fleet"] and FleetRecord(**fields["fleet"]),
        )

    def renamed(self, name: Callable[[str], str]) -> Recording:
        """Return a copy that refers to members by name instead of by id or address."""
        return replace(
            self,
            calls=[replace(call, member=name(call.member)) for call in self.calls],
            sockets=[
                replace(each, counts={name(port): n for port, n in each.counts.items()})
                for each in self.sockets
            ],
            client_events=[
                replace(each, endpoint=name(each.endpoint)) for each in self.client_events
            ],
            endpoint_states=[
                replace(each, endpoint=name(each.endpoint)) for each in self.endpoint_states
            ],
        )
