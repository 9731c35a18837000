"""Property 2: ``health_aware`` finds a usable member within the detection time.

A rolling restart or leader transfer may fail only writes in flight. The exemptions are:

- A write with ``retry="safe"`` may be lost on a silent member until the detection time after the
  client's first failed call there.
- ``WrongCluster`` is not a failure while the client cannot reach a majority of its cluster.
- ``NoSpace`` is not a failure of a put while the store is full. Its members remain usable.
- No member is usable while the password is stale or an interceptor raises, and for 2 s of backoff
  afterward. The same holds while a proxy has no routes.
- A gRPC balancer may send every try to an unusable member, but the client must have made enough.
  It also hides a member's GOAWAY from the client.
- Behind a TCP load balancer, two faulty members may have both the connection and its standby. The
  client cannot tell that from a stall, so its trials come 10 s or more apart.
"""

from math import inf

from etcd_pinwheel import AnswerLost, NoSpace, WrongCluster
from tests.support.consistency.model import Put, Txn

from .ledger import LARGE, SMALL
from .limits import (
    DETECTION_SECONDS,
    HUNG_WATCH_SECONDS,
    LAGGING_WATCH_SECONDS,
    LEADERLESS_WATCH_SECONDS,
    MIN_CALL_TRIES,
    MIN_LEASE_TRIES,
    STOP_SECONDS,
    WATCH_TRY_SECONDS,
)
from .oracle import LEADERLESS, MAX_WRITE_SECONDS, STUCK, UNREACHABLE, USABLE
from .proxies import is_oversized
from .recipes import TTL_SECONDS
from .record import Violation
from .safety import may_use_stray


def check(record):
    if record.plan.policy != "health_aware":
        return
    histories = record.ledger.histories(SMALL)
    for app in record.plan.apps:
        yield from _check_calls(record, app)
        if not may_use_stray(record, app):
            yield from _check_leases(record, app)
            yield from _check_watches(record, app, histories)
    yield from _check_maintenance(record)


def has_failed(record, call):
    """Return whether a call failed, other than in a way that protects the application."""
    if isinstance(call.error, WrongCluster):
        periods = record.oracle.periods(call.app, call.start - DETECTION_SECONDS, call.end)
        return all(period.reaches_majority for period in periods)
    if found_no_space(record, call):
        return False
    return not (
        call.error is None or isinstance(call.error, AnswerLost) or is_oversized(call.error)
    )


def found_no_space(record, call):
    """Return whether a full store rejected a call that needs space."""
    is_rejected = isinstance(call.error, NoSpace) and isinstance(call.request, Put | Txn)
    return is_rejected and record.was_full(call.start, call.end)


def _check_calls(record, app):
    failed = [call for call in record.apps[app].calls if has_failed(record, call)]
    for call in failed:
        period = record.oracle.served_throughout(app, call.start - DETECTION_SECONDS, call.end)
        if period and _may_block_the_standby(record, period):
            continue
        if call.is_write and call.is_unknown and app.retry == "safe":  # it cannot be retried
            is_avoidable = period and not _is_unforeseeable(call, period, failed)
        else:
            is_avoidable = period or any(_long_service(record, app, call.start, call.end))
        if is_avoidable and not _was_unlucky(record, call):
            states = ", ".join(record.oracle.periods(app, end=call.end)[-1].states.values())
            yield Violation("liveness.call", app, call.start, f"{call}; members: {states}")


def _may_block_the_standby(record, period):
    plan = record.plan
    faulty = sum(state in (LEADERLESS, STUCK, UNREACHABLE) for state in period.states.values())
    return faulty > 1 and plan.has_load_balancer and not plan.has_grpc_balancer


def _was_unlucky(record, call):
    """Return whether a gRPC balancer has sent every try of a call to unusable members."""
    tries = MIN_CALL_TRIES - (call.prefix == LARGE)
    if call.is_write and call.is_unknown and call.app.retry == "safe":
        tries = 1
    return _misdirected(record, call.app, call.start, call.end) >= tries


def _misdirected(record, app, start, end, method=""):
    """Count the requests of an interval that a gRPC balancer has sent to an unusable member."""
    return sum(
        any(each.states.get(url) != USABLE for each in record.oracle.periods(app, at, at))
        for at, path, url in record.apps[app].choices
        if start <= at <= end and path.endswith(method)
    )


def _is_unforeseeable(call, period, failed):
    """Return whether a lost write was the client's first sign of a silent member.

    The detection time of a quiet client starts with its first lost write to that member.
    """
    endpoint = call.error.endpoint
    was_warned = not call.app.is_new and any(
        period.start <= each.start <= call.start - DETECTION_SECONDS
        for each in failed
        if each.error.endpoint == endpoint
    )
    return bool(period.states_behind(endpoint) & {STUCK, UNREACHABLE}) and not was_warned


def _long_service(record, app, start, end):
    """Yield the parts of an interval that were long enough to find a usable member and use it."""
    for period in record.oracle.periods(app, start, end):
        may_reject = not period.reaches_majority and record.ledger.was_restored(end=period.end)
        first, last = max(start, period.start), min(end, period.end)
        is_long = last - first > DETECTION_SECONDS + MAX_WRITE_SECONDS
        is_excused = may_reject or _may_block_the_standby(record, period)
        if period.is_served and is_long and not is_excused:
            yield first, last, period


def _check_leases(record, app):
    for granted_at, lost_at, reason in record.apps[app].lost_leases:
        due_at = lost_at - TTL_SECONDS * 2 / 3
        had_time = any(_long_service(record, app, due_at, lost_at))
        was_unlucky = _misdirected(record, app, due_at, lost_at, "KeepAlive") >= MIN_LEASE_TRIES
        if had_time and not was_unlucky and not record.ledger.was_restored(granted_at, lost_at):
            yield Violation("liveness.lease", app, lost_at, f"lost a lease: {reason}")


def _check_watches(record, app, histories):
    for watched in record.apps[app].watches:
        arrivals = {batch.revision: seconds for seconds, batch in watched.batches}
        for revision, committed_at, epoch_end in _commits(watched, histories):
            due_at = max(committed_at, watched.opened_at)
            until = min(arrivals.get(revision, inf), watched.end, epoch_end)
            for start, end, period in _long_service(record, app, due_at, until):
                tries = _misdirected(record, app, start, end, "/Watch")
                if end - start > _watch_limit(period) + tries * WATCH_TRY_SECONDS:
                    text = f"an event was {end - start:.1f} s late"
                    yield Violation("liveness.watch", app, start, text)


def _watch_limit(period):
    """Return the time that an idle watch may stay on any of a period's members."""
    limits = {LEADERLESS: LEADERLESS_WATCH_SECONDS, STUCK: LAGGING_WATCH_SECONDS}
    return max(limits.get(state, HUNG_WATCH_SECONDS) for state in period.states.values())


def _commits(watched, histories):
    """Yield the revisions that a watch has to deliver."""
    for history in histories:
        epoch = history.epoch
        if epoch.start <= watched.start <= epoch.end:
            for revision in history.revisions:
                if revision > watched.revision and revision in epoch.commits:
                    yield revision, epoch.commits[revision][0], epoch.end


def _check_maintenance(record):
    """Check planned changes to an otherwise healthy cluster, which need no detection time."""

    def kinds(start, end):
        faults = record.faults_during(start - DETECTION_SECONDS, end)
        return [fault.kind for fault in faults if fault.kind != "compact"]

    if record.plan.size == 1:
        return
    for start, end, name in () if record.plan.has_grpc_balancer else record.stops:
        if end - start > STOP_SECONDS and kinds(start, end) == ["rolling_restart"]:
            yield Violation("liveness.stop", None, start, f"{name} took {end - start:.1f} s")
    for call in record.calls:
        if call.error and kinds(call.start, call.end) in (["rolling_restart"], ["move_leader"]):
            was_in_flight = call.is_write and call.is_unknown and call.error.attempts == 1
            if has_failed(record, call) and not was_in_flight:
                yield Violation("liveness.maintenance", call.app, call.start, str(call))
