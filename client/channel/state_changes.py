"""Detection and logging of changes in endpoint status."""

from collections.abc import Callable, Iterator, Mapping
from functools import partial

from ...balancers.api import (
    Connected,
    Disconnected,
    EndpointsChanged,
    EndpointStatus,
    FailedOver,
    Failure,
    Health,
    Probed,
    RequestAwareEvent,
    TimerFired,
)
from ..process.clock import monotonic
from ..process.log_queue import Report, Reports
from ..runtime import events
from ..runtime.events import Changes
from .subchannel import Subchannel


class StateChanges:
    """One client's status changes, collected under the channel's lock and published outside it."""

    def __init__(
        self,
        reports: Reports,
        clock: Callable[[], float] = monotonic,
        on_ejection: Callable[[str], object] | None = None,
    ) -> None:
        """``on_ejection`` is called with each endpoint that is ejected."""
        self.changes = Changes(clock, on_ejection)
        self._always_wanted = on_ejection is not None
        self._seen: Mapping[str, EndpointStatus] = {}
        self._reports = reports

    @property
    def wanted(self) -> bool:
        """Whether the changes are reported at all."""
        return self._always_wanted or events.wanted()

    def compare(self, statuses: Mapping[str, EndpointStatus], cause: str) -> None:
        """Collect the differences from the previous statuses, attributing them to ``cause``."""
        self._reports.add(differences(self._seen, statuses, cause, self.changes))
        self._seen = statuses

    def record_health(self, subchannel: Subchannel, health: Health) -> None:
        """Keep the result of a probe or check, and log it if it differs from the last one."""
        if has_changed(subchannel.record.health, health):
            self._reports.add([partial(self.changes.health, subchannel.url, health)])
        subchannel.record.set_health(health)


def differences(
    before: Mapping[str, EndpointStatus],
    after: Mapping[str, EndpointStatus],
    cause: str,
    changes: Changes,
) -> Iterator[Report]:
    """Yield a report for a changed pin and for each ejected or restored endpoint."""
    old, new = _pin(before), _pin(after)
    if old != new:
        yield partial(changes.pin, old, new, cause)
    for url, status in after.items():
        was_ejected = url in before and _is_ejected(before[url])
        if _is_ejected(status) and not was_ejected:
            why = ": ".join(filter(None, [status.reason, cause]))
            yield partial(changes.ejected, url, why)
        elif was_ejected and not _is_ejected(status):
            yield partial(changes.came_back, url, cause)


def _pin(statuses: Mapping[str, EndpointStatus]) -> str | None:
    return next((url for url, status in statuses.items() if status.pinned), None)


def _is_ejected(status: EndpointStatus) -> bool:
    """Return whether the balancer excludes the endpoint for a reason other than connectivity."""
    return bool(status.reason) or status.ejected_until is not None


def cause_of(event: RequestAwareEvent) -> str:
    """Describe a balancer event for the log."""
    match event:
        case EndpointsChanged():
            return "the endpoints have changed"
        case Connected(endpoint):
            return f"{endpoint} is connected"
        case Disconnected(endpoint, reason):
            return f"{endpoint} is disconnected" + (f": {reason}" if reason else "")
        case FailedOver(endpoint, failure):
            return f"a call on {endpoint} failed: {describe_outcome(failure)}"
        case Probed(endpoint, health):
            return f"{endpoint} was probed" + (f": {health.reason}" if health.reason else "")
        case TimerFired():
            return "a timer fired"
        case _:
            return "the balancer's state changed"


def describe_outcome(failure: Failure | None) -> str:
    """Describe how a call ended."""
    return "answered" if failure is None else failure.name.lower().replace("_", " ")


def has_changed(before: Health | None, health: Health) -> bool:
    """Return whether a probe result differs from the previous one, which defaults to healthy."""
    return _health_flags(before or Health(serving=True)) != _health_flags(health)


def _health_flags(health: Health) -> tuple[bool, ...]:
    return health.answered, health.serving, health.has_leader, health.learner, health.corrupt
