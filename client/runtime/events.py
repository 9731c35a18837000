"""The client's log events, sent to structlog or to the standard ``logging`` module.

Nothing is logged unless the application has configured one of the two. If both are configured,
structlog gets the events, because it often forwards them to ``logging``.

Repeated events are throttled, because a member that is down fails a connection attempt every few
seconds, and an outage affects every call and lease at once.
"""

import logging
import sys
import threading
from collections.abc import Callable, Sequence
from contextlib import suppress
from types import ModuleType
from typing import Any, Final, TypeGuard
from weakref import WeakKeyDictionary

lazy import structlog

from ...balancers.api import Health
from ...base import environment
from ...base.text.escaping import escape_line
from ..endpoints import configured_url
from ..errors import ConfigError, Corrupt, EtcdError, InvalidArgument, NoSpace
from ..process import reentrancy
from ..process.clock import monotonic

NAME: Final = "etcd_pinwheel"
_standard_log = logging.getLogger(NAME)

THROTTLE_SECONDS: Final = 10.0
"""The interval during which duplicates of an event are suppressed."""
MAX_CHANGES: Final = 50
"""The maximum number of changes logged per endpoint, or for the pin, within THROTTLE_SECONDS. A
member that accepts connections and then drops them causes hundreds."""
MAX_INVALID_KEYS: Final = 100
"""The maximum number of invalid keys logged per prefix within THROTTLE_SECONDS. With the wrong
type, every key of a watch cache is invalid."""

ALARM_ERRORS: Final = (NoSpace, Corrupt)
"""The errors with which etcd rejects requests while an alarm is active."""
ALARM_QUIET_SECONDS: Final = 30.0
"""The time without such an error after which an alarm counts as new. Recipes retry sooner."""


class Throttle:
    """A rate limiter that passes each event once per interval and counts suppressed duplicates."""

    def __init__(self, interval_seconds: float = THROTTLE_SECONDS) -> None:
        self._interval_seconds = interval_seconds
        self._lock = threading.Lock()
        self._last: dict[tuple[str, ...], tuple[float, int]] = {}
        self._counts: dict[tuple[str, ...], tuple[float, int]] = {}

    def admit(self, key: tuple[str, ...], now: float) -> int | None:
        """Return the number of duplicates suppressed so far, or None to suppress this event."""
        with self._lock:
            last, suppressed = self._last.get(key, (-float("inf"), 0))
            if now - last < self._interval_seconds:
                self._last[key] = (last, suppressed + 1)
                return None
            if len(self._last) > 1000:
                self._last.clear()
            self._last[key] = (now, 0)
            return suppressed

    def count(self, key: tuple[str, ...], now: float) -> int:
        """Record an occurrence, and return its number in the current interval, from 1."""
        with self._lock:
            start, count = self._counts.get(key, (-float("inf"), 0))
            if now - start >= self._interval_seconds:
                start, count = now, 0
            if len(self._counts) > 1000:
                self._counts.clear()
            self._counts[key] = (start, count + 1)
            return count + 1

    def is_new(self, key: tuple[str, ...], now: float, quiet_seconds: float) -> bool:
        """Record an occurrence, and return whether it is the first after a quiet period."""
        with self._lock:
            last, _ = self._last.get(key, (-float("inf"), 0))
            self._last[key] = (now, 0)
            return now - last >= quiet_seconds

    def forget(self, subject: str) -> None:
        """Reset the throttling of all events whose key starts with this element."""
        with self._lock:
            self._last = {key: last for key, last in self._last.items() if key[0] != subject}


_throttle = Throttle()
_simulated_throttles: Final = WeakKeyDictionary[environment.Environment, Throttle]()


def _own_throttle() -> Throttle:
    """Return the throttle of this process, which may be a simulated one."""
    process = environment.current()
    if process.is_simulated:
        return _simulated_throttles.setdefault(process, Throttle())
    return _throttle


def _admit(key: tuple[str, ...]) -> int | None:
    return _own_throttle().admit(key, monotonic())


def report_repetitions() -> None:
    """Disable the throttling of repeated events, for tools that count them."""
    global _throttle
    _throttle = Throttle(interval_seconds=0.0)


class Changes:
    """The log of one client's endpoint state changes and pin changes.

    After too many changes in a short time, one ``changes_kept_back`` event replaces the rest.
    """

    def __init__(
        self,
        clock: Callable[[], float] = monotonic,
        on_ejection: Callable[[str], object] | None = None,
    ) -> None:
        """Call ``on_ejection`` with each ejected endpoint, even if logging is not configured."""
        self._clock = clock
        self._on_ejection = on_ejection
        self._throttle = Throttle()

    def link(self, endpoint: str, before: str, state: str, reason: str) -> None:
        """Log that a subchannel connected, disconnected or failed to connect."""
        if not wanted():
            return
        if state == "ready":
            self._throttle.forget(endpoint)
            self._log_change("info", "endpoint_connected", endpoint)
        elif state == "failing" and reason:
            kept_back = self._throttle.admit((endpoint, reason), self._clock())
            if kept_back is not None:
                fields = {"reason": reason, "kept_back": kept_back}
                self._log_change("warning", "endpoint_failing", endpoint, **fields)
        elif before == "ready":
            self._log_change("info", "endpoint_disconnected", endpoint, reason=reason)

    def pin(self, left: str | None, to: str | None, why: str) -> None:
        """Log that a pinned policy switched to another endpoint, or to none."""
        self._log_change("info", "pin_changed", None, **{"from": left}, to=to, why=why)

    def ejected(self, endpoint: str, why: str) -> None:
        """Log that the balancer stopped routing to an endpoint, which may still be connected."""
        if self._on_ejection is not None:
            self._on_ejection(endpoint)
        self._log_change("warning", "endpoint_ejected", endpoint, why=why)

    def came_back(self, endpoint: str, why: str) -> None:
        """Log that an endpoint is no longer ejected."""
        self._log_change("info", "endpoint_came_back", endpoint, why=why)

    def health(self, endpoint: str, health: Health) -> None:
        """Log that a health probe's result changed."""
        self._log_change(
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

    def _log_change(self, level: str, event: str, endpoint: str | None, **fields: Any) -> None:
        if not wanted():
            return
        subject = {} if endpoint is None else {"endpoint": endpoint}
        count = self._throttle.count((endpoint or "the pin",), self._clock())
        if count <= MAX_CHANGES:
            _report(level, event, **subject, **fields)
        elif count == MAX_CHANGES + 1:
            _report("warning", "changes_kept_back", **subject, seconds=THROTTLE_SECONDS)


def call_retried(rpc: str, endpoint: str, cause: str, text: str, attempts: int) -> None:
    """Log that a request is being retried."""
    key = (rpc, endpoint, cause)
    _emit(
        "info",
        "call_retried",
        key,
        rpc=rpc,
        endpoint=endpoint,
        cause=cause,
        text=text,
        attempts=attempts,
    )


def call_moved(rpc: str, left: str, to: str, why: str) -> None:
    """Log that a request is being retried on another endpoint."""
    _emit("info", "call_moved", (rpc, left, to, why), rpc=rpc, **{"from": left}, to=to, why=why)


def slow_call(rpc: str, cause: str, **details: object) -> None:
    """Log that a call reached ``slow_call_threshold``. ``cause`` is its longest wait."""
    _emit("warning", "slow_call", (rpc, cause), rpc=rpc, cause=cause, **details)


def held_write_timed_out(rpc: str, seconds: float, cause: str) -> None:
    """Log that the balancer held a write until its timeout."""
    seconds = round(seconds, 3)
    _emit("warning", "held_write_timed_out", (rpc,), rpc=rpc, seconds=seconds, cause=cause)


def lease_lost(lease_id: int, ttl: int, reason: str, cause: str) -> None:
    """Log that a lease ended without the application ending it."""
    lease = f"{lease_id:x}"
    _emit("warning", "lease_lost", (reason,), lease=lease, ttl=ttl, reason=reason, cause=cause)


def lock_lost(lock: str, reason: str, cause: str) -> None:
    """Log that a lock, leadership or job was lost. ``lock`` is the key of the claim."""
    _emit("warning", "lock_lost", (reason,), lock=lock, reason=reason, cause=cause)


def wanted() -> bool:
    """Return whether events go anywhere: to the application's log or to a simulation's timeline."""
    return _is_configured() or environment.current().is_simulated


def _is_configured() -> bool:
    """Return whether the application has configured logging."""
    return _structlog() is not None or _standard_log.hasHandlers()


def _structlog() -> ModuleType | None:
    """Return structlog if the application has already imported and configured it.

    Importing structlog takes as long as importing grpc, so the client never triggers that import.
    """
    if "structlog" not in sys.modules:
        return None
    return structlog if structlog.is_configured() else None


def stream_moved(rpc: str, endpoint: str, reason: str) -> None:
    """Log that a stream broke or left its endpoint, and is being reopened."""
    key = (rpc, endpoint, "moved")
    _emit("info", "stream_moved", key, rpc=rpc, endpoint=endpoint, reason=reason)


def grpc_proxy_with_authentication(endpoint: str) -> None:
    """Log that a stream with a token goes through etcd's grpc-proxy, which cannot serve it."""
    advice = "leases may expire and watches may hang; connect to the members directly"
    _emit(
        "warning", "grpc_proxy_with_authentication", (endpoint,), endpoint=endpoint, advice=advice
    )


def connection_replaced(endpoint: str, member_id: int) -> None:
    """Log that the spare connection has replaced one that did not reach a quorum."""
    key = (endpoint, "replaced")
    _emit("info", "connection_replaced", key, endpoint=endpoint, member_id=f"{member_id:x}")


def endpoints_changed(before: Sequence[str], after: Sequence[str], why: str) -> None:
    """Log that the client's endpoints changed."""
    added = [url for url in after if url not in before]
    removed = [url for url in before if url not in after]
    _report("info", "endpoints_changed", added=added, removed=removed, why=why)


def wrong_cluster(endpoint: str, cluster_id: int, expected: int) -> None:
    """Log that an endpoint is excluded because it belongs to another cluster."""
    ids = {"cluster_id": f"{cluster_id:x}", "expected": f"{expected:x}"}
    _report("error", "endpoint_in_wrong_cluster", endpoint=endpoint, **ids)


def cluster_changed(before: int, after: int) -> None:
    """Log that the client now uses another cluster."""
    _report("warning", "cluster_changed", **{"from": f"{before:x}"}, to=f"{after:x}")


def stale_read(endpoint: str, revision: int, seen: int) -> None:
    """Log that a serializable read returned a revision below one that the client had seen."""
    _emit("warning", "stale_read", (endpoint,), endpoint=endpoint, revision=revision, seen=seen)


def revision_went_back(revision: int, seen: int) -> None:
    """Log that a linearizable read returned an older revision, as after a restore."""
    _report("warning", "revision_went_back", revision=revision, seen=seen)


def addresses_not_balanced(endpoint: str) -> None:
    """Log that a subclass of HealthAware treats a DNS name as one member."""
    advice = "set balances_addresses on the balancer's class"
    _emit("info", "addresses_not_balanced", (endpoint,), endpoint=endpoint, advice=advice)


def certificates_kept(endpoint: str, reason: str) -> None:
    """Log why a connection uses the previously loaded certificates."""
    _emit("warning", "certificates_kept", (endpoint, reason), endpoint=endpoint, reason=reason)


def pings_refused(endpoint: str) -> None:
    """Log that a member disconnected because of too many pings, so the client will ping less."""
    _emit("warning", "pings_refused", (endpoint,), endpoint=endpoint)


def endpoints_sync_failed(reason: str, failures: int) -> None:
    """Log that endpoint discovery failed, with the number of consecutive failures."""
    key = (reason,)
    _emit("warning", "endpoints_sync_failed", key, reason=reason, failures=failures)


def recipe_failing(what: str, reason: str) -> None:
    """Log that a background task failed and will be retried."""
    _emit("warning", "recipe_failing", (what, reason), what=what, reason=reason)


def recipe_error(what: str, error: Exception) -> None:
    """Log the error of a background task that will be retried."""
    if isinstance(error, ALARM_ERRORS):
        alarm_blocks(what, error)
    else:
        recipe_failing(what, describe(error))


def alarm_blocks(what: str, error: Exception) -> None:
    """Log that a recipe is waiting, if the error comes from an alarm that it has not logged yet.

    Only an operator can end the wait, so Python writes this to stderr if logging is not configured.
    """
    if not isinstance(error, ALARM_ERRORS):
        return
    if isinstance(error, NoSpace):
        reason = "etcd is full; waiting until its NOSPACE alarm is disarmed"
    else:
        reason = "an etcd member is corrupt; waiting until the CORRUPT alarm is disarmed"
    if _own_throttle().is_new(("alarm", what, reason), monotonic(), ALARM_QUIET_SECONDS):
        _report_always("warning", "recipe_failing", what=what, reason=reason)


def leader_work_doubtful(election: str, reason: str) -> None:
    """Warn that the function of a leader task returned early or does not stop.

    Its author needs to see this, so Python writes it to stderr if logging is not configured.
    """
    if _admit(("leader_work_doubtful", election, reason)) is not None:
        _report_always("warning", "leader_work_doubtful", election=election, reason=reason)


def leader_work_failed(election: str, error: BaseException) -> None:
    """Log an exception from the function of a leader task."""
    background_error("leader_work_failed", error, election=election)


def local_copy_used(what: str, path: str, reason: str) -> None:
    """Log that a recipe is serving from its cache file, and why it cannot read from etcd."""
    _emit("warning", "local_copy_used", (what, path), what=what, path=path, reason=reason)


def local_copy_replaced(what: str, path: str, reason: str) -> None:
    """Log that a cache file was overwritten because it was corrupt or had another owner."""
    _emit("warning", "local_copy_replaced", (what, path), what=what, path=path, reason=reason)


def settings_doubtful(what: str, reason: str) -> None:
    """Warn that settings were accepted but probably do not mean what their author intended.

    The author needs to see this, so Python writes it to stderr if logging is not configured.
    """
    if _admit(("settings_doubtful", what, reason)) is not None:
        _log("warning", "settings_doubtful", what=what, reason=reason)


def settings_fallback(app: str, env: str, reason: str) -> None:
    """Warn of a start on an earlier release or on the defaults, also without logging."""
    if _admit(("settings_fallback", app, env, reason)) is not None:
        _log("warning", "settings_fallback", app=app, env=env, reason=reason)


def settings_canary(app: str, env: str, release: int, reach: str) -> None:
    """Log how many instances a canary selects, when it is started, changed or promoted."""
    fields = {"app": app, "env": env, "release": release, "reach": reach}
    _log_if_configured("info", "settings_canary", fields)


def settings_canaries_ended(app: str, env: str, release: int, canaries: Sequence[int]) -> None:
    """Log the canaries that ended because another release became active."""
    fields = {"app": app, "env": env, "release": release, "canaries": list(canaries)}
    _log_if_configured("info", "settings_canaries_ended", fields)


def invalid_value(prefix: str, key: str, revision: int, error: str) -> None:
    """Warn that a watch cache cannot decode a value. Without logging, Python writes this to stderr.

    ``error`` is only the name of the exception's class, because its message may quote the value.
    """
    if (kept_back := _admit(("invalid_value", prefix, key))) is None:
        return
    number = _own_throttle().count(("invalid_value", prefix), monotonic())
    if number <= MAX_INVALID_KEYS:
        fields: dict[str, Any] = {"key": key, "revision": revision, "error": error}
        if kept_back:
            fields["kept_back"] = kept_back
        _report_always("warning", "invalid_value", **fields)
    elif number == MAX_INVALID_KEYS + 1:
        _report_always(
            "warning", "invalid_values_kept_back", prefix=prefix, seconds=THROTTLE_SECONDS
        )


def mirror_keys_stranded(prefix: str, keys: int | None, reason: str) -> None:
    """Warn of copied keys that will not expire. Without logging, Python writes this to stderr."""
    _report_always("warning", "mirror_keys_stranded", prefix=prefix, keys=keys, reason=reason)


def background_error(event: str, error: BaseException, **fields: str) -> None:
    """Log an exception from the application's code that has no caller to go to.

    If logging is not configured, Python writes the event and the traceback to stderr.
    """
    if _admit((event, type(error).__name__, *fields.values())) is not None:
        environment.current().record(event, {**fields, "error": repr(error)})
        reentrancy.defer_log(lambda: _log_exception(event, error, fields))


def is_expected(error: Exception) -> TypeGuard[EtcdError]:
    """Return whether an error is an ordinary failure rather than a bug in the application."""
    if isinstance(error, InvalidArgument):  # such as invalid metadata
        return isinstance(error, ConfigError)  # such as an unreadable token file
    return isinstance(error, EtcdError)


def describe(error: BaseException) -> str:
    """Return an error's message, with its type unless it is the client's own."""
    return str(error) if isinstance(error, EtcdError) else repr(error)


def unexpected_error(error: Exception) -> None:
    """Log the error of a background request, unless it is an ordinary failure."""
    if not is_expected(error):
        background_error("interceptor_failed", error)


def _log_exception(event: str, error: BaseException, fields: dict[str, str]) -> None:
    with suppress(Exception):
        if structlog := _structlog():
            escaped = {name: escape_line(value) for name, value in fields.items()}
            structlog.get_logger(NAME).error(event, **escaped, error=repr(error), exc_info=error)
        else:
            text = " ".join(("%s", *(f"{name}=%r" for name in fields), "error=%r"))
            extra = {"event": event, **fields, "error": repr(error)}
            _standard_log.error(text, event, *fields.values(), error, exc_info=error, extra=extra)


def _report_always(level: str, event: str, **fields: Any) -> None:
    """Log an event that Python writes to stderr if logging is not configured."""
    environment.current().record(event, fields)
    reentrancy.defer_log(lambda: _log(level, event, **fields))


def _emit(level: str, event: str, key: tuple[str, ...], **fields: Any) -> None:
    """Log an event with throttling."""
    if not wanted():
        return
    kept_back = _admit((event, *key))
    if kept_back is not None:
        _report(level, event, **fields, kept_back=kept_back)


def _report(level: str, event: str, **fields: Any) -> None:
    """Log an event if logging is configured.

    Errors in the application's log handlers are ignored, because events are logged during requests
    and must not make them fail.
    """
    if not fields.get("kept_back"):
        fields.pop("kept_back", None)
    environment.current().record(event, fields)
    if wanted():  # deferring affects a simulation's schedule, which must not depend on logging
        reentrancy.defer_log(lambda: _log_if_configured(level, event, fields))


def _log_if_configured(level: str, event: str, fields: dict[str, Any]) -> None:
    if _is_configured():
        _log(level, event, **fields)


def _log(level: str, event: str, **fields: Any) -> None:
    for name in ("endpoint", "from", "to"):  # as configured, like in metrics and errors
        url = fields.get(name)
        if isinstance(url, str) and (configured := configured_url(url)) != url:
            fields[name], fields[f"{name}_address"] = configured, url[len(configured) + 1 :]
    with suppress(Exception):
        if structlog := _structlog():
            # Unlike %r below, structlog's console renderer prints most strings as they are.
            escaped = {
                name: escape_line(value) if isinstance(value, str) else value
                for name, value in fields.items()
            }
            getattr(structlog.get_logger(NAME), level)(event, **escaped)
        else:
            text = " ".join((event, *(f"{name}=%r" for name in fields)))
            getattr(_standard_log, level)(text, *fields.values(), extra={"event": event, **fields})
