"""The results of a benchmark: one outcome per fault, client and repeat."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from math import inf
from typing import Final

from ..loadgen.stats import Call
from .recording import Recording

BEFORE, DURING, AFTER = "before", "during", "after"
PHASES: Final = (BEFORE, DURING, AFTER)
MIN_WINDOW_SECONDS: Final = 6.0
"""Without a minimum, one failed request in a brief restart would be a high failure rate."""


@dataclass(slots=True)
class Injection:
    """A fault as it happened. A rolling operation has one for each member."""

    kind: str
    members: Sequence[str]
    began: float
    ended: float = inf
    risks_leader: bool = False
    """Whether it affected the leader, together with the other active faults."""
    risks_quorum: bool = False
    error: str = ""
    """Why an operation was not executed."""


@dataclass(frozen=True, slots=True)
class Served:
    """The RPCs that a member has started since it was last asked. Logins are among them."""

    at: float
    rpcs: int
    logins: int


@dataclass(frozen=True, slots=True)
class Outcome:
    """One policy's recording of one run. Times are in seconds since the load began."""

    fault: str
    client: str
    repeat: int
    injected_at: float
    recovered_at: float
    """When the last fault was removed, or the end of the load if it outlasted the load."""
    seconds: float
    """The duration of the load."""
    faulted: str
    """The name of the first faulted member."""
    members: Sequence[str]
    recording: Recording
    election_seconds: float | None = None
    """How long it took to elect a new leader, if the faulted member was the leader."""
    watched_puts: Sequence[Call] = ()
    """The puts of another client that a watch-only client watched."""
    injections: Sequence[Injection] = ()
    leader_changes: Sequence[float] = ()
    """When the testbed noticed each new leader."""
    served: Sequence[Served] = ()
    """The work of the members, if they served a fleet."""

    def calls(self, kind: str = "") -> list[Call]:
        """Return the requests of one kind, or all of them."""
        return [call for call in self.recording.calls if not kind or call.kind == kind]

    def phase(self, call: Call) -> str:
        """Return a request's phase. A request in flight when the fault began is ``DURING``."""
        if call.ended <= self.injected_at:
            return BEFORE
        return DURING if call.due < self.recovered_at else AFTER

    @property
    def window_end(self) -> float:
        """The end of the measurement window, which is the end of the fault unless that is brief."""
        if self.recording.fleet:  # its recovery is what is measured
            return self.seconds
        return min(max(self.recovered_at, self.injected_at + MIN_WINDOW_SECONDS), self.seconds)

    @property
    def exposed(self) -> list[Call]:
        """The requests that were in flight or due within the window, and any that failed later."""
        end = self.window_end
        calls = (call for call in self.calls() if call.ended > self.injected_at)
        return [call for call in calls if call.due < end or call.error]


@dataclass(frozen=True, slots=True)
class Missing:
    """A client that could not be measured in one run."""

    fault: str
    client: str
    repeat: int
    reason: str
    traceback: str = ""


@dataclass
class Results:
    """Everything that has been measured so far."""

    outcomes: list[Outcome] = field(default_factory=list)
    missing: list[Missing] = field(default_factory=list)
    invalid: list[tuple[Outcome, str]] = field(default_factory=list)
    """The outcomes of overloaded runs, with the reason. Only their audit counts."""

    def of(self, fault: str, client: str) -> list[Outcome]:
        return [each for each in self.outcomes if (each.fault, each.client) == (fault, client)]

    def add_invalid(self, run: Outcome, reason: str) -> None:
        """Report an outcome as not measured, but keep its recording."""
        self.missing.append(Missing(run.fault, run.client, run.repeat, reason))
        self.invalid.append((run, reason))

    def add(self, other: Results) -> None:
        self.outcomes += other.outcomes
        self.missing += other.missing
        self.invalid += other.invalid
