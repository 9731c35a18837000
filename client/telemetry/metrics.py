"""Metric definitions, and the observer that updates them."""

import weakref
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final, Literal, NamedTuple, Protocol

from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..channel.endpoint_view import ConnectivityState, EndpointView
from ..endpoints import configured_url
from ..runtime.flow import AttemptCancelled
from .losses import LOSS_CAUSES
from .observer import Observer, code_of
from .record import AttemptRecord, CallRecord


class Metric(NamedTuple):
    """Definition of a client metric."""

    name: str
    kind: Literal["counter", "gauge", "histogram"]
    labels: tuple[str, ...]
    description: str


CALLS: Final = Metric(
    "etcd_client_call_duration_seconds",
    "histogram",
    ("rpc", "code"),
    "Duration of calls, including retries and backoff, by final status code.",
)
ATTEMPTS: Final = Metric(
    "etcd_client_attempt_duration_seconds",
    "histogram",
    ("endpoint", "code"),
    "Duration of individual attempts. A retried call has several.",
)
RETRIES: Final = Metric(
    "etcd_client_retries_total",
    "counter",
    ("rpc", "code"),
    "Number of retries, by the status code of the previous attempt.",
)
FAILOVERS: Final = Metric(
    "etcd_client_failovers_total",
    "counter",
    ("endpoint",),
    "Number of attempts that failed on this endpoint and were retried on another.",
)
HEDGES: Final = Metric(
    "etcd_client_hedges_total",
    "counter",
    ("endpoint",),
    "Number of reads that were slow on this endpoint and were also sent to another.",
)
EJECTIONS: Final = Metric(
    "etcd_client_endpoint_ejections_total",
    "counter",
    ("endpoint",),
    "Number of times the balancer ejected the endpoint.",
)
ENDPOINTS: Final = Metric(
    "etcd_client_endpoints",
    "gauge",
    ("endpoint", "state"),
    "Number of clients that see the endpoint in this state.",
)
ADDRESSES: Final = Metric(
    "etcd_client_endpoint_addresses",
    "gauge",
    ("endpoint", "state"),
    "Number of the endpoint's addresses in this state. A DNS name may have several.",
)
STREAMS: Final = Metric(
    "etcd_client_streams",
    "gauge",
    ("rpc",),
    "Number of open watch, lease keep-alive and snapshot streams.",
)
STREAMS_MOVED: Final = Metric(
    "etcd_client_streams_moved_total",
    "counter",
    ("rpc", "endpoint"),
    "Number of streams that broke or were drained on this endpoint and were reopened.",
)
LEASES: Final = Metric("etcd_client_leases", "gauge", (), "Number of leases being kept alive.")
LEASES_LOST: Final = Metric(
    "etcd_client_leases_lost_total",
    "counter",
    ("reason",),
    "Number of kept-alive leases that ended without the application ending them.",
)
LOCKS_LOST: Final = Metric(
    "etcd_client_locks_lost_total",
    "counter",
    ("reason",),
    "Number of locks and leaderships that were lost without the application releasing them.",
)
LEADERS: Final = Metric(
    "etcd_client_leaders",
    "gauge",
    ("election",),
    "Number of leader tasks that lead the election. It is 0 while a task is a candidate.",
)
LEADER_ERRORS: Final = Metric(
    "etcd_client_leader_errors_total",
    "counter",
    ("election", "stage"),
    "Number of failed campaigns of leader tasks, and of exceptions from their functions.",
)
HELD_WRITE_TIMEOUTS: Final = Metric(
    "etcd_client_held_write_timeouts_total",
    "counter",
    (),
    "Number of writes that were held until their timeout because no member confirmed a leader.",
)
SLOW_CALLS: Final = Metric(
    "etcd_client_slow_calls_total",
    "counter",
    ("cause",),
    "Number of calls that reached slow_call_threshold, by their longest wait.",
)
METRICS: Final = (
    CALLS,
    ATTEMPTS,
    RETRIES,
    FAILOVERS,
    HEDGES,
    EJECTIONS,
    ENDPOINTS,
    ADDRESSES,
    STREAMS,
    STREAMS_MOVED,
    LEASES,
    LEASES_LOST,
    LOCKS_LOST,
    LEADERS,
    LEADER_ERRORS,
    HELD_WRITE_TIMEOUTS,
    SLOW_CALLS,
)

STATES: Final = (*(state.value for state in ConnectivityState), "ejected")


class Meters(Protocol):
    """Metrics backend, shared by all clients that use the same registry."""

    def counter(self, metric: Metric, *labels: str) -> Callable[[], None]:
        """Return a function that increments the counter."""
        ...

    def timer(self, metric: Metric, *labels: str) -> Callable[[float], None]:
        """Return a function that records a duration in seconds in the histogram."""
        ...


class ChannelView(Protocol):
    """The part of a client's channel that the gauges read."""

    @property
    def is_forked(self) -> bool:
        """Whether this process is a forked child and the client belongs to its parent."""
        ...

    def view(self) -> Mapping[str, EndpointView]:
        """Return the state of every endpoint."""
        ...


class ClientMetrics(Observer):
    """Observer that updates the metrics for one client.

    Gauges are read from the client at each scrape, so a closed or garbage-collected client leaves
    no stale values behind.
    """

    def __init__(self, meters: Meters) -> None:
        self._meters = meters
        self._channel: Callable[[], ChannelView | None] = lambda: None
        self._calls: dict[tuple[Rpc[Any, Any], Code], Callable[[float], None]] = {}
        self._attempts: dict[tuple[str, Code], Callable[[float], None]] = {}
        self._streams: dict[object, str] = {}
        self._leases: set[object] = set()
        self._elections: dict[object, str] = {}
        self._leaders: set[object] = set()
        for reason in LOSS_CAUSES:  # increase() would miss the loss that creates a series
            meters.counter(LOCKS_LOST, reason)
            if reason != "deleted":
                meters.counter(LEASES_LOST, reason)

    def follow(self, channel: ChannelView) -> None:
        """Read endpoint states from this channel, without keeping it alive."""
        self._channel = weakref.ref(channel)

    def readings(self) -> Iterator[tuple[Metric, tuple[str, ...], int]]:
        """Yield the current gauge values. A client inherited through a fork yields none."""
        channel = self._channel()
        if channel is not None and channel.is_forked:
            return
        for url, endpoint in (channel.view() if channel is not None else {}).items():
            current = _state(endpoint)
            states = [_state(each) for each in endpoint.addresses.values()] or [current]
            for state in STATES:
                yield ENDPOINTS, (url, state), state == current
                yield ADDRESSES, (url, state), states.count(state)
        for rpc in tuple(self._streams.values()):
            yield STREAMS, (rpc,), 1
        yield LEASES, (), len(self._leases)
        for task, election in tuple(self._elections.items()):
            yield LEADERS, (election,), task in self._leaders

    def call_ended(self, record: CallRecord, error: BaseException | None) -> None:
        rpc, code = record.rpc, Code.OK if error is None else code_of(error)
        observe = self._calls.get((rpc, code))
        if observe is None:
            observe = self._calls[rpc, code] = self._meters.timer(CALLS, rpc.name, code.name)
        observe(record.ended - record.started)
        failed = None
        for step in record.steps:
            if type(step) is not AttemptRecord:
                continue
            _, seconds, endpoint, code, _ = step
            observe = self._attempts.get((endpoint, code))
            if observe is None:
                observe = self._meters.timer(ATTEMPTS, configured_url(endpoint), code.name)
                self._attempts[endpoint, code] = observe
            observe(seconds)
            if failed is not None:
                self._count(RETRIES, rpc.name, failed.code.name)
                if failed.endpoint != endpoint:
                    self._count(FAILOVERS, configured_url(failed.endpoint))
            was_dropped = step.text == AttemptCancelled.text and code is Code.CANCELLED
            failed = None if code is Code.OK or was_dropped else step

    def slow_call(self, cause: str) -> None:
        self._count(SLOW_CALLS, cause)

    def held_write_timed_out(self) -> None:
        self._count(HELD_WRITE_TIMEOUTS)

    def ejected(self, endpoint: str) -> None:
        self._count(EJECTIONS, configured_url(endpoint))

    def hedged(self, endpoint: str) -> None:
        self._count(HEDGES, configured_url(endpoint))

    def stream_opened(self, stream: object, rpc: str) -> None:
        self._streams[stream] = rpc

    def stream_ended(self, stream: object) -> None:
        self._streams.pop(stream, None)

    def stream_moved(self, rpc: str, endpoint: str) -> None:
        self._count(STREAMS_MOVED, rpc, configured_url(endpoint))

    def lease_kept(self, lease: object) -> None:
        self._leases.add(lease)

    def lease_ended(self, lease: object) -> None:
        self._leases.discard(lease)

    def lease_lost(self, reason: str) -> None:
        self._count(LEASES_LOST, reason)

    def lock_lost(self, reason: str) -> None:
        self._count(LOCKS_LOST, reason)

    def leader_task_opened(self, task: object, election: str) -> None:
        self._elections[task] = election
        for stage in ("campaign", "work"):
            self._meters.counter(LEADER_ERRORS, election, stage)

    def leader_task_leads(self, task: object, *, is_leader: bool) -> None:
        (self._leaders.add if is_leader else self._leaders.discard)(task)

    def leader_task_closed(self, task: object) -> None:
        self._elections.pop(task, None)

    def leader_task_failed(self, election: str, stage: str) -> None:
        self._count(LEADER_ERRORS, election, stage)

    def _count(self, metric: Metric, *labels: str) -> None:
        self._meters.counter(metric, *labels)()


def _state(endpoint: EndpointView) -> str:
    """Return an endpoint's ``state`` label. A connected endpoint may still be ejected."""
    status = endpoint.status
    is_ejected = bool(status.reason) or status.ejected_until is not None
    return (
        "ejected"
        if endpoint.state is ConnectivityState.READY and is_ejected
        else endpoint.state.value
    )
