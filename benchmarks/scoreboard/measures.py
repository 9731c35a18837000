"""The counts of a cell's run, and the measures that are derived from them."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field, fields
from statistics import fmean
from typing import TypeAlias

Measures: TypeAlias = dict[str, float]
"""Results by name. A measure that does not apply to a cell is absent."""


@dataclass
class Tally:
    """The counts of all clients with the same settings. Times are in seconds."""

    clients: int = 0
    client_seconds: float = 0
    puts: list[float] = field(default_factory=list)
    """The latency of each put, including those that failed."""
    gets: list[float] = field(default_factory=list)
    failures: Counter[str] = field(default_factory=Counter)
    """The failed calls by kind: put, get or lock."""
    errors: Counter[str] = field(default_factory=Counter)
    """The failed calls by kind and exception."""
    event_delays: list[float] = field(default_factory=list)
    lost_events: int = 0
    lost_leases: int = 0
    """It includes held locks, and leases that a client could not get."""
    rpcs: Counter[str] = field(default_factory=Counter)
    local_reads: int = 0
    remote_reads: int = 0
    """With named zones, the reads that the members in other zones received."""
    messages: int = 0
    transferred_bytes: int = 0
    new_connections: int = 0
    open_connections: int = 0

    def __add__(self, other: Tally) -> Tally:
        names = (each.name for each in fields(self))
        return Tally(*(getattr(self, name) + getattr(other, name) for name in names))

    def measures(self) -> Measures:
        minutes = self.client_seconds / 60
        latencies = self.puts + self.gets
        found: Measures = {"calls": len(latencies)}
        if latencies:
            failed_calls = self.failures["put"] + self.failures["get"]
            found["failed_percent"] = 100 * failed_calls / len(latencies)
            found["failed_locks"] = self.failures["lock"]
            found["mean_seconds"] = fmean(latencies)
            found["p99_seconds"] = _quantile(latencies, 0.99)
            found["rpcs_per_call"] = self.rpcs.total() / len(latencies)
            found["kib_per_call"] = self.transferred_bytes / 1024 / len(latencies)
        else:
            found["rpcs_per_client_minute"] = self.rpcs.total() / minutes
        for kind, seconds in (("put", self.puts), ("get", self.gets)):
            if seconds:
                found[f"failed_{kind}s_percent"] = 100 * self.failures[kind] / len(seconds)
                found[f"{kind}_p50_seconds"] = _quantile(seconds, 0.5)
        if self.event_delays:
            found["event_mean_seconds"] = fmean(self.event_delays)
            found["event_p99_seconds"] = _quantile(self.event_delays, 0.99)
        if zoned_reads := self.local_reads + self.remote_reads:
            found["remote_reads_percent"] = 100 * self.remote_reads / zoned_reads
        return found | {
            "lost_leases": self.lost_leases,
            "lost_events": self.lost_events,
            "messages_per_client_minute": self.messages / minutes,
            "new_connections_per_client": self.new_connections / self.clients,
            "open_connections_per_client": self.open_connections / self.clients,
            "logins_per_client": self.rpcs["Authenticate"] / self.clients,
        }


def _quantile(values: Sequence[float], share: float) -> float:
    return sorted(values)[int(share * (len(values) - 1))]
