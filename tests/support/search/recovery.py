"""Property 3: after the last repair, clients behave as if there had been no fault.

Under ``health_aware``, calls recover after the detection time. After the recovery time, busy
clients use every endpoint and write to the leader, and a watch leaves a newly silent member within
its limit. That failover is not timed behind a load balancer. If one more member is then killed,
a client can read whenever a new one can. A watch gets an event that is slow to prepare.
Every open leader task gets a turn within its longest backoff.

A violation is permanent if it still holds at the end of the run. Mere slowness is not.
"""

from functools import partial

from .features import FEATURES, leaders
from .ledger import SMALL
from .limits import (
    DETECTION_SECONDS,
    HEALTHY_CALL_SECONDS,
    HUNG_WATCH_SECONDS,
    MAX_DRILL_SECONDS,
    RECOVERY_SECONDS,
    SLOW_RESPONSE_ATTEMPTS,
)
from .proxies import is_oversized
from .record import Violation

_MIN_CALLS = 5
"""A client with fewer calls during the observation has too little traffic to judge its routing."""
_permanent = partial(Violation, is_permanent=True)


def check(record):
    last_revision = record.ledger.histories(SMALL)[-1].revisions[-1]
    for app in record.plan.apps:
        yield from _check_calls(record, app)
        yield from _check_recipes(record, app, last_revision)
        yield from leaders.check_recovery(record, app)
        if record.plan.policy == "health_aware" and not app.is_new:
            yield from _check_routing(record, app)


def _check_calls(record, app):
    seconds = DETECTION_SECONDS if record.plan.policy == "health_aware" else RECOVERY_SECONDS
    last = record.oracle.periods(app)[-1]
    if not last.is_healthy or last.start > record.recovered_at:
        text = f"the members are {last.states}"
        yield Violation("recovery.cluster", app, last.start, text, is_permanent=not last.is_healthy)
    recovered_at = max(record.repaired_at + seconds, last.start + DETECTION_SECONDS)
    final = {(call.prefix, call.is_write): call for call in record.apps[app].calls}
    for call in record.apps[app].calls:
        is_slow = call.end - call.start > HEALTHY_CALL_SECONDS
        is_failed = call.error and not is_oversized(call.error)
        if call.start > recovered_at and (is_failed or is_slow):
            is_permanent = bool(is_failed) and call is final[call.prefix, call.is_write]
            yield Violation("recovery.call", app, call.start, str(call), is_permanent)


def _check_recipes(record, app, last_revision):
    seen, end = record.apps[app], record.finished_at
    if seen.failover_seconds and seen.failover_seconds > HUNG_WATCH_SECONDS:
        text = f"the watch left a silent member after {seen.failover_seconds:.1f} s"
        is_permanent = seen.failover_seconds >= MAX_DRILL_SECONDS
        yield Violation("recovery.detection", app, end, text, is_permanent)
    if "watch" in app.recipes and not (seen.watches and seen.watches[-1].position >= last_revision):
        yield _permanent("recovery.watch", app, end, "the watch missed the last event")
    if "registration" in app.recipes and not seen.is_registered:
        yield _permanent("recovery.registration", app, end, "the instance is absent")
    if "lock" in app.recipes and not any(each.start > record.repaired_at for each in seen.locks):
        yield _permanent("recovery.lock", app, end, "never got the lock again")
    for name in filter(FEATURES.get, app.recipes):
        if not any(note.end > record.repaired_at for note in seen.notes.get(name, ())):
            yield _permanent("recovery.recipe", app, end, f"{name} never worked again")
    if error := seen.second_fault_error:
        text = f"only a new client survived the loss of one more member: {type(error).__name__}"
        yield _permanent("recovery.second_fault", app, end, text)
    has_arrived, attempts = seen.slow_response or (True, 0)
    if not has_arrived or attempts > SLOW_RESPONSE_ATTEMPTS:
        text = f"a slow event {'took' if has_arrived else 'was missing after'} {attempts} attempts"
        yield _permanent("recovery.slow_response", app, end, text)
    if seen.unsynced:
        yield _permanent("recovery.endpoints", app, end, f"is wrong about {seen.unsynced}")


def _check_routing(record, app):
    seen, plan, end = record.apps[app], record.plan, record.finished_at
    calls = [call for call in seen.calls if call.start > record.recovered_at and call.header]
    if len(calls) >= _MIN_CALLS and seen.ejected:
        yield _permanent("recovery.rotation", app, end, f"still avoids {', '.join(seen.ejected)}")
    writers = [call.header.member_id for call in calls if call.is_write]
    leader = record.oracle.periods(app)[-1].leader
    # Only root may ask a member whether it leads
    may_ask = plan.user in (None, "root")
    if len(writers) >= _MIN_CALLS and leader and not plan.has_load_balancer and may_ask:
        direct = writers.count(leader[0])
        if 2 * direct < len(writers):
            text = f"sent {direct} of {len(writers)} writes to the leader"
            yield Violation("recovery.leader", app, end, text, is_permanent=not direct)
