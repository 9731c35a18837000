"""The client's log events, for structlog or else for Python's own logging.

Nothing is logged unless the application has configured one of the two. If it has configured both,
structlog gets the events, because it may well pass them on to logging.

Every change of state is reported, so that the last event about an endpoint shows its present state.
Repeated events are throttled: a member that is down for an hour fails a connection attempt every
few seconds.
"""

from __future__ import annotations

import logging
import sys
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from types import ModuleType
from typing import Any, Final

from ...balancers.api import Health
from . import reentrancy
from .clock import monotonic

NAME: Final = "etcd_pinwheel"
_standard_log = logging.getLogger(NAME)

QUIET_SECONDS: Final = 10.0
"""How long a repeated event is held back."""
MAX_CHANGES: Final = 50
"""How many changes of one endpoint, or of the pin, are reported in QUIET_SECONDS. A member that
accepts connections and drops them causes hundreds."""


class Throttle:
    """Lets a repeated event through once in a while, and counts those that it held back."""

    def __init__(self, quiet_seconds: float = QUIET_SECONDS) -> None:
        self._quiet_seconds = quiet_seconds
        self._lock = threading.Lock()
        self._last: dict[tuple[str, ...], tuple[float, int]] = {}

    def admit(self, news: tuple[str, ...], now: float) -> int | None:
        """Return how many were held back since the last one; None: hold this one back, too."""
        with self._lock:
            last, kept = self._last.get(news, (-float("inf"), 0))
            if now - last < self._quiet_seconds:
                self._last[news] = (last, kept + 1)
                return None
            if len(self._last) > 1000:
                self._last.clear()
            self._last[news] = (now, 0)
            return kept

    def forget(self, about: str) -> None:
        """Let events that begin with this word through at once."""
        with self._lock:
            self._last = {news: last for news, last in self._last.items() if news[0] != about}


_throttle = Throttle()


def report_repetitions() -> None:
    """Hold back no repeated event from now on: for programs that count them."""
    global _throttle
    _throttle = Throttle(quiet_seconds=0.0)


class Changes:
    """The events about the states of one client's endpoints and of its pin.

    Every change is reported, so that the last event shows the present state. If there are too many
    in a short time, one event says so.
    """

    def __init__(
        self,
        clock: Callable[[], float] = monotonic,
        on_ejection: Callable[[str], object] | None = None,
    ) -> None:
        """``on_ejection`` is called with each endpoint that is ejected, logging or not."""
        self._clock = clock
        self._on_ejection = on_ejection
        self._failures = Throttle()
        self._lock = threading.Lock()
        self._counted: dict[str, tuple[float, int]] = {}
        """For each subject, the start of its interval and the changes since then."""

    def link(self, endpoint: str, before: str, state: str, reason: str) -> None:
        """Report that a connection came up, went down, or could not be made."""
        if not wanted():
            return
        if state == "ready":
            self._failures.forget(endpoint)
            self._tell("info", "endpoint_connected", endpoint)
        elif state == "failing" and reason:
            kept_back = self._failures.admit((endpoint, reason), self._clock())
            if kept_back is not None:
                facts = {"reason": reason, "kept_back": kept_back}
                self._tell("warning", "endpoint_failing", endpoint, **facts)
        elif before == "ready":
            self._tell("info", "endpoint_disconnected", endpoint, reason=reason)

    def pin(self, left: str | None, to: str | None, why: str) -> None:
        """Report that another endpoint, or none, now serves all calls of a pinned policy."""
        self._tell("info", "pin_changed", None, **{"from": left}, to=to, why=why)

    def ejected(self, endpoint: str, why: str) -> None:
        """Report that the balancer gives an endpoint no calls, whether it is connected or not."""
        if self._on_ejection is not None:
            self._on_ejection(endpoint)
        self._tell("warning", "endpoint_ejected", endpoint, why=why)

    def came_back(self, endpoint: str, why: str) -> None:
        """Report that an endpoint is no longer ejected."""
        self._tell("info", "endpoint_came_back", endpoint, why=why)

    def health(self, endpoint: str, health: Health) -> None:
        """Report that a probe's result differs from the last one."""
        self._tell(
            "info",
            "endpoint_health_changed",
            endpoint,
            reason=health.reason,
            answered=health.answered,
            serving=health.serving,
            has_leader=health.has_leader,
            learner=health.learner,
            corrupt=health.corrupt,
        )

    def _tell(self, level: str, event: str, endpoint: str | None, **facts: Any) -> None:
        if not wanted():
            return
        about = {} if endpoint is None else {"endpoint": endpoint}
        times = self._count(endpoint or "the pin")
        if times <= MAX_CHANGES:
            _report(level, event, **about, **facts)
        elif times == MAX_CHANGES + 1:
            _report("warning", "changes_kept_back", **about, seconds=QUIET_SECONDS)

    def _count(self, about: str) -> int:
        """Count a change, and return how many there were in this interval."""
        now = self._clock()
        with self._lock:
            since, times = self._counted.get(about, (now, 0))
            if now - since >= QUIET_SECONDS:
                since, times = now, 0
            if len(self._counted) > 1000:  # most are of removed endpoints
                self._counted.clear()
            self._counted[about] = (since, times + 1)
            return times + 1


def call_retried(rpc: str, endpoint: str, cause: str, text: str, attempts: int) -> None:
    """Report that a call is retried."""
    news = (rpc, endpoint, cause)
    _emit(
        "info",
        "call_retried",
        news,
        rpc=rpc,
        endpoint=endpoint,
        cause=cause,
        text=text,
        attempts=attempts,
    )


def call_moved(rpc: str, left: str, to: str, why: str) -> None:
    """Report that a call is retried on another endpoint."""
    _emit("info", "call_moved", (rpc, left, to, why), rpc=rpc, **{"from": left}, to=to, why=why)


def wanted() -> bool:
    """Whether anything listens to events."""
    return _structlog() is not None or _standard_log.hasHandlers()


def _structlog() -> ModuleType | None:
    """Return structlog if the application has configured it, and so imported it.

    It takes as long to import as grpc, so the client does not do that for itself.
    """
    if "structlog" not in sys.modules:
        return None
    import structlog

    return structlog if structlog.is_configured() else None


def stream_moved(rpc: str, endpoint: str, reason: str) -> None:
    """Report that a stream broke, or left its endpoint, and is opened again."""
    news = (rpc, endpoint, "moved")
    _emit("info", "stream_moved", news, rpc=rpc, endpoint=endpoint, reason=reason)


def endpoints_changed(before: Sequence[str], after: Sequence[str], why: str) -> None:
    """Report that a client has other endpoints now."""
    added = [url for url in after if url not in before]
    removed = [url for url in before if url not in after]
    _report("info", "endpoints_changed", added=added, removed=removed, why=why)


def certificates_kept(endpoint: str, reason: str) -> None:
    """Report that the earlier certificates are used for a connection, and why."""
    _emit("warning", "certificates_kept", (endpoint, reason), endpoint=endpoint, reason=reason)


def pings_refused(endpoint: str) -> None:
    """Report that a member disconnects for too many pings, so that it gets fewer."""
    _emit("warning", "pings_refused", (endpoint,), endpoint=endpoint)


def password_in_the_open(urls: Sequence[str]) -> None:
    """Report that a password or a token is sent to these endpoints without TLS."""
    _report("warning", "password_in_the_open", endpoints=list(urls))


def endpoints_sync_failed(reason: str, failures: int) -> None:
    """Report that the endpoints could not be discovered, so many times in a row."""
    news = (reason,)
    _emit("warning", "endpoints_sync_failed", news, reason=reason, failures=failures)


def recipe_failing(what: str, reason: str) -> None:
    """Report that something that goes on in the background cannot at the moment."""
    _emit("warning", "recipe_failing", (what, reason), what=what, reason=reason)


def local_copy_used(what: str, path: str, reason: str) -> None:
    """Report that a view shows its local copy, and why it cannot read from etcd."""
    _emit("warning", "local_copy_used", (what, path), what=what, path=path, reason=reason)


def local_copy_replaced(what: str, path: str, reason: str) -> None:
    """Report that a local copy was written over a file that was corrupt, or another's."""
    _emit("warning", "local_copy_replaced", (what, path), what=what, path=path, reason=reason)


def threads_stand_still() -> None:
    """Report that nothing of this client goes on between the requests that the process serves.

    If no logging is configured, Python writes it to stderr.
    """
    if _throttle.admit(("threads_stand_still",), monotonic()) is not None:
        text = (
            "uWSGI runs threads only during requests: leases, locks, registrations and watches end "
            "between them. Start it with --enable-threads"
        )
        reentrancy.defer_log(partial(_log, "warning", "threads_stand_still", reason=text))


def settings_doubtful(what: str, reason: str) -> None:
    """Report that settings are used, but most likely not meant as they are.

    Their author has to see it: if no logging is configured, Python writes it to stderr.
    """
    if _throttle.admit(("settings_doubtful", what, reason), monotonic()) is not None:
        _log("warning", "settings_doubtful", what=what, reason=reason)


def _emit(level: str, event: str, news: tuple[str, ...], **facts: Any) -> None:
    """Report an event that may be repeated often."""
    if not wanted():
        return
    kept_back = _throttle.admit((event, *news), monotonic())
    if kept_back is not None:
        _report(level, event, **facts, kept_back=kept_back)


def _report(level: str, event: str, **facts: Any) -> None:
    """Report an event, if logging is configured. Errors of the application's logging are ignored.

    Events are reported in the middle of calls, which must not fail because logging does.
    """
    if not wanted():
        return
    if not facts.get("kept_back"):
        facts.pop("kept_back", None)
    reentrancy.defer_log(partial(_log, level, event, **facts))


def _log(level: str, event: str, **facts: Any) -> None:
    with suppress(Exception):
        if structlog := _structlog():
            getattr(structlog.get_logger(NAME), level)(event, **facts)
        else:
            text = " ".join((event, *(f"{name}=%r" for name in facts)))
            getattr(_standard_log, level)(text, *facts.values(), extra={"event": event, **facts})
