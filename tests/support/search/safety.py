"""Property 1: nothing that a client reports is wrong, under any policy.

rules.py lists the guarantees. The features package and closing.py check their own workloads.

A stray is a wiped member that runs as its own cluster. Under ``health_aware``, it serves no call
once a majority has been reachable for the detection time. A client's recipes are exempt from safety
and liveness if it could not outvote a stray, as with other policies or a load balancer.

A restore may lose jobs and leases, and a lock may have two holders for one TTL. Without a revision
bump, an open watch's later events are not checked.
"""

from collections import Counter
from itertools import combinations
from math import inf

from etcd_pinwheel import Compacted, HistoryLost, NoSpace, NotSent, Refused
from tests.support.consistency import history as checker
from tests.support.consistency.history import Operation, WatchedRevision
from tests.support.consistency.model import Delete, Put, Read, Txn
from tests.support.consistency.watching import check_watch

from . import closing, features
from .ledger import LARGE, SMALL
from .limits import DETECTION_SECONDS, HEALTHY_CALL_SECONDS, RECOVERY_SECONDS, SLACK_SECONDS
from .recipes import TTL_SECONDS
from .record import Violation

_MAX_DUPLICATE_DELETES = 6
"""An ``at_least_once`` write may be in flight at each of five members, and then be retried."""


def check(record):
    for prefix in (SMALL, LARGE):
        for history in record.ledger.histories(prefix):
            yield from _check_calls(record, history, prefix)
    histories = record.ledger.histories(SMALL)
    apps = [app for app in record.plan.apps if not may_use_stray(record, app)]
    for app in apps:
        yield from _check_watches(record, app, histories)
        yield from _check_cache(record, app, histories[-1])
        yield from _check_results(record, app)
        yield from _check_monotonic_reads(record, app)
    yield from _check_locks(record, apps)
    if len(apps) == len(record.plan.apps):
        for check_feature in features.CHECKS:
            yield from check_feature(record)
    if keys := record.ledger.escaped_keys:
        yield Violation("safety.namespace", None, 0, f"{keys[0]} is outside of the namespace")
    if all(app in apps for app in record.plan.apps if "jobs" in app.recipes):
        yield from _check_jobs(record)
    for app in record.plan.apps:
        yield from _check_cluster(record, app)
        yield from _check_timeouts(record, app)
        yield from closing.check(record, app)
        if leaks := record.apps[app].leaks:
            yield Violation("safety.leak", app, record.finished_at, ", ".join(leaks))


def may_use_stray(record, app):
    """Return whether a stray member existed that the application could not always outvote."""
    wipes = [each for each in record.faults if each.subject.variant == "stray"]
    if not _can_outvote(record.plan, app):
        return bool(wipes)
    periods = [p for each in wipes for p in record.oracle.periods(app, each.start, each.end)]
    return not all(period.reaches_majority for period in periods)


def _can_outvote(plan, app):
    if app.sync_interval_seconds and plan.has_fault("restore"):
        return False  # it may know only the one member that was restored
    return plan.policy == "health_aware" and not plan.has_load_balancer


def _check_cluster(record, app):
    for call in record.apps[app].calls:
        if record.is_from_stray(call) and _can_outvote(record.plan, app):
            periods = record.oracle.periods(app, call.start - DETECTION_SECONDS, call.end)
            if all(period.reaches_majority for period in periods):
                yield Violation("safety.cluster", app, call.start, f"a stray served {call}")


def _check_timeouts(record, app):
    for call in record.apps[app].calls:
        is_late = call.end - call.start > app.timeout_seconds + SLACK_SECONDS
        if is_late and not record.was_paused(app, call.start, call.end):
            yield Violation("safety.timeout", app, call.start, str(call))
        is_slow = isinstance(call.error, NoSpace) and call.end - call.start > HEALTHY_CALL_SECONDS
        # The historical policies may still be backing off from an earlier fault
        start = call.start - (0 if record.plan.policy == "health_aware" else RECOVERY_SECONDS)
        if is_slow and record.was_calm(app, start, call.end, apart_from_alarms=True):
            yield Violation("safety.no_space", app, call.start, str(call))


def _check_monotonic_reads(record, app):
    if record.plan.policy != "health_aware" or app.is_new:
        return
    for start, end, known, revision in _serializable_reads(record, app):
        # A restore resets the remembered revision, whenever the client notices it
        if revision < known and not record.ledger.was_restored(end=end):
            period = record.oracle.served_throughout(app, start - DETECTION_SECONDS, end)
            # A load balancer decides which member the client can reach
            had_choice = period and (period.is_healthy or not record.plan.has_load_balancer)
            if app.has_strict_reads or had_choice:
                text = f"read revision {revision} after seeing {known}"
                yield Violation("safety.monotonic", app, start, text)


def _serializable_reads(record, app):
    """Yield each read's interval, the highest revision seen before it, and its own revision."""
    seen = record.apps[app]
    calls = [call for call in seen.calls if call.header and not record.is_from_stray(call)]
    revisions = [(call.end, call.header.revision) for call in calls]
    revisions += [(at, batch.revision) for each in seen.watches for at, batch in each.batches]
    for call in calls:
        if isinstance(call.request, Read) and call.request.serializable:
            known = max((revision for at, revision in revisions if at < call.start), default=0)
            yield call.start, call.end, known, call.header.revision
    for note in seen.notes.get("read_back", ()):
        yield note.start, note.end, *note.subject


def _check_calls(record, history, prefix):
    epoch, timeline = history.epoch, history.timeline
    positions = range(history.first + 1, timeline.last + 1)
    commits = [WatchedRevision(each, timeline.changed(each)) for each in positions]
    applied = Counter(c.after.value for commit in commits for c in commit.changes if c.after)
    operations, violations = [], []
    for call in record.calls:
        if call.prefix == prefix and call.start <= epoch.end:
            times = applied[_value(call.request)]
            violations += _check_write(call, times)
            operations += _operations(record, history, call, times)
    yield from violations
    if not violations:
        try:
            checker.explain(operations, timeline.state(history.first), history.first, commits)
        except (checker.Violation, checker.Undecided) as error:
            yield Violation("safety.linearizable", None, max(epoch.start, 0), str(error))


def _value(request):
    """Return the unique value that a request may write."""
    match request:
        case Put(_, value) | Txn(then=(Put(_, value),)):
            return value
    return None


def _is_not_applied(call):
    """Return whether a call's error promises that."""
    return isinstance(call.error, NotSent | Refused)


def _check_write(call, times):
    if times and _is_not_applied(call):
        yield Violation("safety.not_applied", call.app, call.start, f"applied, but {call}")
    if times > 1 and call.app.retry != "at_least_once":
        yield Violation("safety.once", call.app, call.start, f"applied {times} times: {call}")


def _operations(record, history, call, times):
    """Return a call's operation, and one with an unknown outcome for each permitted duplicate."""
    epoch = history.epoch
    if _is_not_applied(call) or (not call.error and call.end < epoch.start):
        return []
    begun = call.app.name, history.renumber(call.request), call.start
    may_repeat = call.app.retry == "at_least_once"
    if isinstance(call.request, Delete):
        times = _MAX_DUPLICATE_DELETES if may_repeat else 1
    unknown = [Operation(*begun) for _ in range(times)]
    spans_restore = call.start < epoch.start or call.end > epoch.end
    if call.error or spans_restore or record.is_from_stray(call):
        return unknown
    position = history.position(call.header.revision)
    known = Operation(*begun, call.end, position, history.renumber(call.outcome))
    return [known, *unknown[known.wrote :]] if may_repeat else [known]


def _check_watches(record, app, histories):
    for watched in (*record.apps[app].watches, *record.apps[app].slow_watches):
        problems = [
            _watch_problem(record, watched, history)
            for history in histories
            if history.epoch.start <= watched.end and watched.start <= history.epoch.end
        ]
        if problems and all(problems):
            yield Violation("safety.watch", app, watched.start, problems[0])
        is_explained = {
            Compacted: record.oracle.compacted_revision > watched.position,
            HistoryLost: record.ledger.was_restored(end=watched.end),
        }
        if watched.error and not is_explained.get(type(watched.error)):
            yield Violation("safety.watch_error", app, watched.end, repr(watched.error))


def _watch_problem(record, watched, history):
    # Only a revision bump guarantees that a watch notices a restore
    until = _first_unbumped_restore(record, watched.start)
    received = [
        WatchedRevision(history.position(batch.revision), history.renumber(batch.changes))
        for seconds, batch in watched.batches
        if seconds < until
    ]
    start = history.position(watched.revision) + 1
    compacted = history.position(record.oracle.compacted_revision)
    try:
        check_watch("watch", received, history.timeline, start, compacted)
    except checker.Violation as error:
        return str(error)
    return None


def _first_unbumped_restore(record, after):
    return next((e.start for e in record.ledger.epochs if e.start > after and not e.bump), inf)


def _check_cache(record, app, history):
    cache = record.apps[app].cache
    stored = {key: each.value for key, each in history.timeline.states[-1].items()}
    if "cache" in app.recipes and cache != stored:
        yield Violation("safety.cache", app, record.finished_at, f"has {cache}, not {stored}")


def _check_results(record, app):
    seen = record.apps[app]
    for start, end, fence in seen.false_conditions:
        if not record.ledger.was_restored(start, end):
            yield Violation("safety.condition", app, start, f"false for the held lock {fence}")
    commits = [values for each in record.ledger.epochs for _, values in each.commits.values()]
    if missing := set(seen.bulk_keys).difference(*commits):
        yield Violation("safety.bulk", app, record.finished_at, f"never wrote {min(missing)}")
    if written := set().union(*commits).intersection(seen.unwritten_keys):
        yield Violation("safety.bulk", app, record.finished_at, f"did write {min(written)}")


def _check_locks(record, apps):
    holds = [(hold, app) for app in apps for hold in record.apps[app].locks]
    holds.sort(key=lambda each: each[0])
    for (first, holder), (second, app) in combinations(holds, 2):
        if record.ledger.was_restored(first.start - TTL_SECONDS, second.start):
            # A holder cannot know of a restore at once, and revisions may repeat
            is_wrong = first.end > second.start + TTL_SECONDS
        else:
            is_wrong = first.end > second.start or first.subject >= second.subject
        if is_wrong:
            yield Violation("safety.lock", app, second.start, f"{second}; {holder.name}: {first}")


def _check_jobs(record):
    taken = [each for seen in record.apps.values() for each in seen.jobs_taken]
    done = [each for seen in record.apps.values() for each in seen.jobs_done]
    for app, seen in record.apps.items():
        for payload, put in seen.jobs_put.items():
            if record.ledger.was_restored(put.start):
                continue
            runs = [each for each in taken if each.subject == payload]
            ends = [each.end for each in done if each.subject == payload]
            if put.subject is None and not (runs or ends):  # it may finish after `lost` was set
                yield Violation("safety.job", app, put.start, f"job {payload} never ran")
            elif runs and isinstance(put.subject, NotSent | Refused):
                yield Violation("safety.job", app, put.start, f"rejected job {payload} ran")
            elif any(run.end > end for run in runs for end in ends):
                yield Violation("safety.job", app, put.start, f"finished job {payload} ran again")
