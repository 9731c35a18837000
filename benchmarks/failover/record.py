"""What a load saw: its calls and streams, and the store afterwards. One process writes it, another
reads it."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path

from etcd_pinwheel.loadgen.stats import Call

PUT, GET = "put", "get"
"""The kinds of calls."""


@dataclass(frozen=True, slots=True)
class WatchEvent:
    """One event of the watch."""

    at: float
    number: int
    """Of the put that made it."""
    revision: int


@dataclass(frozen=True, slots=True)
class Sample:
    """What was counted at a moment, by member; only changes are kept."""

    at: float
    counts: Mapping[str, int]

    @property
    def total(self) -> int:
        return sum(self.counts.values())


@dataclass(frozen=True, slots=True)
class ClientEvent:
    """A structlog event of the client."""

    at: float
    name: str
    endpoint: str


@dataclass(frozen=True, slots=True)
class EndpointState:
    """The state of an endpoint from then on, as the client's balancer has it."""

    at: float
    endpoint: str
    pinned: bool
    eligible: bool
    reason: str
    """Why it gets no calls; empty: it does."""


@dataclass(frozen=True, slots=True)
class LeaseRecord:
    """The lease that was kept alive, and whether it was lost."""

    ttl: int = 0
    """In seconds; 0: it was not granted."""
    lost_at: float | None = None
    reason: str = ""
    """Why it was lost, or not granted."""


@dataclass(frozen=True, slots=True)
class Stored:
    """One of the load's keys, in the store at the end."""

    version: int
    revision: int


@dataclass(frozen=True, slots=True)
class Recording:
    """Everything that one load recorded."""

    calls: Sequence[Call] = ()
    began: float = 0.0
    """On the clock of ``time.monotonic()``, which all processes of a machine share."""
    stored: Mapping[int, Stored] = field(default_factory=dict)
    """By the number of the put."""
    watched: Sequence[WatchEvent] = ()
    watch_error: str = ""
    """Why there was no watch, or why it ended."""
    lease: LeaseRecord = LeaseRecord()
    sockets: Sequence[Sample] = ()
    """TCP connections of the load's process, by the port or name that they lead to."""
    client_events: Sequence[ClientEvent] = ()
    endpoint_states: Sequence[EndpointState] = ()
    stale_reads: int = 0
    """Reads that missed a write acknowledged before they began."""
    latest_start: float = 0.0
    """How late a call started, at most: then the machine was too busy, not the cluster."""

    def save(self, path: Path) -> None:
        path.write_text(json.dumps(asdict(self)))

    @classmethod
    def load(cls, path: Path) -> Recording:
        fields = json.loads(path.read_text())
        return cls(
            calls=[Call(**call) for call in fields["calls"]],
            began=fields["began"],
            stored={int(number): Stored(**each) for number, each in fields["stored"].items()},
            watched=[WatchEvent(**event) for event in fields["watched"]],
            watch_error=fields["watch_error"],
            lease=LeaseRecord(**fields["lease"]),
            sockets=[Sample(**sample) for sample in fields["sockets"]],
            client_events=[ClientEvent(**event) for event in fields["client_events"]],
            endpoint_states=[EndpointState(**state) for state in fields["endpoint_states"]],
            stale_reads=fields["stale_reads"],
            latest_start=fields["latest_start"],
        )

    def renamed(self, name: Callable[[str], str]) -> Recording:
        """Return a copy with members by their names, not by ids and addresses."""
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
