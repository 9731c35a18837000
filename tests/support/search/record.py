"""The observations of one run, which the properties are checked against. Times are in seconds."""

import hashlib
from collections import defaultdict
from dataclasses import dataclass, field
from math import inf
from typing import Any, NamedTuple

from etcd_pinwheel import OutcomeUnknown
from tests.support.consistency.model import Get, Read

from .ledger import Ledger
from .limits import DETECTION_SECONDS, RECOVERY_SECONDS
from .oracle import Oracle
from .rules import RULES


class BreakerOpen(Exception):
    """The exception of an application's interceptor."""


class Span(NamedTuple):
    """An interval, and the fault, member or result that it belongs to."""

    start: float
    end: float
    subject: Any

    def overlaps(self, start, end):
        return self.start <= end and start <= self.end


class Note(NamedTuple):
    """An observation at ``end``, in a round of a workload that began at ``start``."""

    app: Any
    start: float
    end: float
    subject: Any


@dataclass
class Call:
    """A key-value call."""

    app: Any
    number: int
    prefix: bytes
    request: Any
    start: float
    end: float = inf
    header: Any = None
    outcome: Any = None
    error: Exception | None = None

    @property
    def id(self):
        """The call's identity across runs of one schedule. Batched gets share a number."""
        return self.app, self.number, getattr(self.request, "key", None)

    @property
    def is_write(self):
        return not isinstance(self.request, Get | Read)

    @property
    def is_unknown(self):
        return isinstance(self.error, OutcomeUnknown)

    @property
    def is_first(self):
        """Whether the client had made no call before."""
        return self.app.is_new or self.number == 0

    def __str__(self):
        result = type(self.error).__name__ if self.error else "ok"
        attempts = f", attempts={self.error.attempts}" if self.error else ""
        return f"{type(self.request).__name__}: {result} in {self.end - self.start:.1f} s{attempts}"


@dataclass
class Watched:
    """One watch, from the read that it follows until an error ends it."""

    start: float
    revision: int
    opened_at: float
    batches: list = field(default_factory=list)
    """Pairs of the arrival time and a ``WatchedRevision``."""
    end: float = inf
    error: Exception | None = None

    @property
    def position(self):
        """The revision up to which the application knows the keys."""
        return self.batches[-1][1].revision if self.batches else self.revision


@dataclass
class AppRecord:
    """The observations of one application."""

    calls: list = field(default_factory=list)
    watches: list = field(default_factory=list)
    slow_watches: list = field(default_factory=list)
    """The watches of a consumer that lags on purpose, and resumes them itself."""
    cache: dict | None = None
    """The watch cache's keys and values at the end."""
    lost_leases: list = field(default_factory=list)
    """Spans from the grant to the loss, with the reason."""
    locks: list = field(default_factory=list)
    """Spans in which the application believed that it held the lock, with the fencing token."""
    false_conditions: list = field(default_factory=list)
    """Spans in which a lock's condition was false although its key still existed afterward."""
    bulk_keys: list = field(default_factory=list)
    """The keys that ``put_many`` reported as written."""
    unwritten_keys: list = field(default_factory=list)
    """The keys that ``put_many`` reported as not written."""
    is_registered: bool = False
    """Whether the application's service instance existed at the end."""
    jobs_put: dict = field(default_factory=dict)
    """The span of each payload's ``put``, with its error."""
    jobs_taken: list = field(default_factory=list)
    jobs_done: list = field(default_factory=list)
    notes: dict = field(default_factory=lambda: defaultdict(list))
    """The notes of each workload in the features package."""
    runs: list = field(default_factory=list)
    """The runs of the functions of functions.py."""
    alarm_errors: list = field(default_factory=list)
    """The time and name of each recipe that raised NoSpace instead of waiting."""
    sessions: list = field(default_factory=list)
    """The clients that were closed at random moments."""
    unsynced: list = field(default_factory=list)
    """The URLs that were either an endpoint or a member at the end, but not both."""
    ejected: list = field(default_factory=list)
    """The endpoints that were out of the rotation at the end."""
    failover_seconds: float | None = None
    """The time that the watch needed to leave a silent member at the end."""
    second_fault_error: Exception | None = None
    """The error of a read after one more member was killed, if a new client's read succeeded."""
    slow_response: tuple[bool, int] | None = None
    """Whether an event that the members were slow to send arrived, and after how many attempts."""
    choices: list = field(default_factory=list)
    """The time, path and member of each request that a gRPC balancer has forwarded."""
    leaks: list = field(default_factory=list)


class Record:
    """The observations of a run. Its phases end at ``repaired_at`` and ``finished_at``."""

    def __init__(self, plan, original=None):
        self.plan = plan
        self.original = original
        """The run that this one repeats with another policy, if any."""
        self.apps = defaultdict(AppRecord)
        self.ledger = Ledger(plan.namespace.encode())
        self.oracle = Oracle(plan)
        self.faults = []
        self.traffic = defaultdict(list)
        """The times of each kind of work in load.py, by host name and kind."""
        self.stops = []
        self.stop_starts = {}
        """When each ``stop`` fault began to stop each of its members."""
        self.repaired_at = self.finished_at = inf
        self.crash = None
        self.timeline = None

    @property
    def calls(self):
        return [call for seen in self.apps.values() for call in seen.calls]

    @property
    def recovered_at(self):
        return self.repaired_at + RECOVERY_SECONDS

    def faults_during(self, start, end):
        return [each.subject for each in self.faults if each.overlaps(start, end)]

    def notes(self, feature):
        """Yield a workload's notes, except for those that a restore leaves uncertain."""
        for app in self.plan.apps:
            for note in self.apps[app].notes.get(feature, ()):
                epoch = self.ledger.epoch_at(note.start)
                if epoch.commits and note.end < epoch.end:
                    yield note

    def was_paused(self, app, start, end):
        faults = self.faults_during(start, end)
        return any(fault.kind == "pause_clients" and app.zone in fault.targets for fault in faults)

    def was_full(self, start, end):
        """Return whether a member was at its quota or had the NOSPACE alarm in an interval."""
        is_planned = any(fault.kind == "full_store" for fault in self.faults_during(start, end))
        return is_planned or self.oracle.had_alarm(start, end)

    def was_calm(self, app, start, end, *, apart_from_alarms=False):
        """Return whether an interval and the detection time before it were free of faults."""
        start -= DETECTION_SECONDS
        is_healthy = all(period.is_healthy for period in self.oracle.periods(app, start, end))
        has_fault = any(fault.kind != "full_store" for fault in self.faults_during(start, end))
        has_fault |= not apart_from_alarms and self.was_full(start, end)
        return is_healthy and end < self.finished_at and not has_fault

    def is_from_stray(self, call):
        return call.header is not None and call.header.cluster_id in self.oracle.stray_ids

    def digest(self):
        """Hash everything that the applications saw."""
        return hashlib.sha256(repr(list(self.apps.values())).encode()).hexdigest()


@dataclass(frozen=True)
class Violation:
    """A broken rule, such as ``liveness.call``. The prefix names the property."""

    rule: str
    app: Any
    seconds: float
    text: str
    is_permanent: bool = False
    """Whether the client had still not recovered when the run ended."""

    def __post_init__(self):
        assert self.rule in RULES, f"add {self.rule} to rules.py"

    def __str__(self):
        subject = f" {self.app.name}" if self.app else ""
        suffix = " (never recovered)" if self.is_permanent else ""
        return f"{self.rule}{subject} at {self.seconds:.1f} s: {self.text}{suffix}"
