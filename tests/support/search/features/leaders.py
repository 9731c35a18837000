"""Functions that take time under ``run()``, ``lead()`` and ``once()``.

The checks of their runs also cover the sessions of closing.py. The members tell whether a lease
expired or was revoked. Only an expiry lets a successor start under a running function.
"""

import asyncio
from contextlib import suppress
from itertools import combinations
from math import inf
from typing import NamedTuple

from etcd_pinwheel import NoSpace

from ..functions import RAISES, RETURNS, STAYS, Failure, Function
from ..ledger import RECIPE_KEYS
from ..limits import LEADER_BACKOFF_SECONDS
from ..recipes import EXPECTED
from ..record import Violation
from .rounds import CHECKS, POLL_SECONDS, TTL_SECONDS, feature

_OPEN_SECONDS = (0.003, 0.03, 1, 6, 6, 15)
"""The upper limits of a task's life. The short ones let its closing race with its election."""


def _function(etcd, this, *endings, **options):
    return Function(this.world, this.app, etcd, this.random, endings, **options)


@feature(apps=3, pause_seconds=1)
async def leader_task(etcd, this):
    """Close a task at a random moment."""
    function = _function(etcd, this, RETURNS, RAISES, STAYS, STAYS, hides_errors=False)
    with this.waiting_out_alarms("run()"):
        async with etcd.election("scheduler").run(function.work, this.id, ttl=TTL_SECONDS):
            await asyncio.sleep(this.random.uniform(0, this.random.choice(_OPEN_SECONDS)))
    this.note()


@feature(apps=1)
async def slow_lead(etcd, this):
    """Compete with the tasks of ``leader_task``."""
    function = _function(etcd, this, RETURNS, RAISES)
    with suppress(Failure), this.waiting_out_alarms("lead()"):
        await etcd.election("scheduler").lead(function.work, this.id, ttl=TTL_SECONDS)
    this.note()


@feature()
async def lasting_task(etcd, this):
    """Keep a task open until it leads after the recovery, and then give the next one its turn."""
    world, record = this.world, this.world.record
    function = _function(etcd, this, RETURNS, RAISES, RAISES, STAYS, hides_errors=False)

    def has_led():
        return any(min(run.end, world.now) > record.recovered_at for run in function.runs)

    with world.delaying_the_end(), this.waiting_out_alarms("run()"):
        async with etcd.election("service").run(function.work, this.id, ttl=TTL_SECONDS) as task:
            while not has_led() and world.now < record.recovered_at + LEADER_BACKOFF_SECONDS:
                if world.now > record.repaired_at:
                    function.endings = (STAYS,)  # or else the backoff would keep growing
                await asyncio.sleep(POLL_SECONDS)
            this.note((tuple(function.runs[-1:]), task.last_error))


@feature(pause_seconds=0.5)
async def slow_job(etcd, this):
    """Run the first period that no application has seen done, so that one is mostly in progress."""
    apps = this.world.record.apps.values()
    jobs = [note.subject for seen in apps for note in seen.notes.get("slow_job", ())]
    period = max((job.period + 1 for job in jobs if job.is_done), default=0)
    function, is_done, error = _function(etcd, this, RETURNS, RETURNS, RETURNS, RAISES), False, None
    try:
        with this.waiting_out_alarms("once()"):
            await etcd.once("backup", function.work, period=str(period), ttl=TTL_SECONDS)
        is_done = True
    except (Failure, *EXPECTED) as raised:
        error = raised
    finally:
        this.note(_Job(period, tuple(function.runs), is_done, error))


class _Job(NamedTuple):
    """A call of ``once``. Without a result or an error, it was canceled."""

    period: int
    runs: tuple
    is_done: bool
    error: Exception | None


class _Term(NamedTuple):
    """A run, and the fate of its key in the store."""

    app: object
    run: object
    deleted_at: float
    """Infinite if the key remains, and negative if the store never had it."""
    has_expired: bool

    @property
    def end(self):
        """The end of the time in which no other function may run."""
        is_gone = self.has_expired or self.deleted_at < 0
        return min(self.run.end, self.deleted_at) if is_gone else self.run.end


def term_of(record, app, run):
    """Look up the fate of the key of a run, or of a hold of holders.py."""
    history = record.ledger.states(min(run.end, record.finished_at), run.key, RECIPE_KEYS).between()
    held = [index for index, state in enumerate(history) if run.key in state.values]
    deleted_at = next((each.seconds for each in history[held[0] + 1 :]), inf) if held else -inf
    return _Term(app, run, deleted_at, record.ledger.expiries.get(run.lease_id, inf) <= deleted_at)


def _terms(record):
    """Return the runs in order, except for those that a restore leaves uncertain."""
    terms = [
        term_of(record, app, run)
        for app in record.plan.apps
        for run in record.apps[app].runs
        if (epoch := record.ledger.epoch_at(run.start)).commits and run.end <= epoch.end
    ]
    return sorted(terms, key=lambda term: term.run.start)


def _check_runs(record):
    terms = _terms(record)
    for term in terms:
        yield from _check_lease(record, term)
        run = term.run
        history = record.ledger.states(run.start, run.key, RECIPE_KEYS)
        for revision in run.writes:
            if run.key not in history.at_revision(revision).values:
                text = f"wrote revision {revision} without {run.key}"
                yield Violation("safety.fence", term.app, run.end, text)
    for first, second in combinations(terms, 2):
        is_rival = first.run.election == second.run.election
        if is_rival and (seconds := min(first.end, second.end) - second.run.start) > 0:
            text = f"{second.run.key} ran for {seconds:.2f} s beside {first.run.key}"
            yield Violation("safety.leader_overlap", second.app, second.run.start, text)


def _check_lease(record, term):
    app, run, deleted_at, has_expired = term
    if not 0 <= deleted_at < run.end:
        return
    # A closed client leaves the lease to expire. An alarm does not prevent renewals.
    was_renewable = not app.closes_early and record.was_calm(
        app, run.start - TTL_SECONDS, deleted_at, apart_from_alarms=True
    )
    if was_renewable or not has_expired:
        fate = "expired without a fault" if has_expired else "was released"
        text = f"{run.key} {fate} {run.end - deleted_at:.2f} s before its function ended"
        yield Violation("safety.resignation", app, deleted_at, text)


def _check_finished_jobs(record):
    """Check that a job is repeated only if its lease expired, or ``once`` could not continue."""
    notes = list(record.notes("slow_job"))
    for app, _, _, job in notes:
        if not (job.is_done or isinstance(job.error, NoSpace)):
            continue
        rivals = [each.subject for each in notes if each.subject.period == job.period]
        others = [run for rival in rivals for run in rival.runs]
        for run in (run for run in job.runs if run.has_returned and not run.was_stopping):
            term = term_of(record, app, run)
            for again in others:
                is_excused = term.has_expired and term.deleted_at <= again.start
                is_later = again is not run and again.start >= run.end
                is_certain = not record.ledger.was_restored(run.start - TTL_SECONDS, again.start)
                if is_later and is_certain and not is_excused:
                    text = f"period {job.period} finished at {run.end:.1f} s, and ran again"
                    yield Violation("safety.finished_job", app, again.start, text)


CHECKS.extend([_check_runs, _check_finished_jobs])


def check_recovery(record, app):
    """Check that each lasting task led with its key stored, and that ``once`` got through."""
    notes = record.apps[app].notes
    for _, _, end, (runs, last_error) in notes.get("lasting_task", ()):
        if not any(term_of(record, app, run).end > record.recovered_at for run in runs):
            text = f"an open task never led again; its last error is {last_error!r}"
            yield Violation("recovery.leader_task", app, end, text, is_permanent=True)
    jobs = [note.subject for note in notes.get("slow_job", ()) if note.end > record.repaired_at]
    if jobs and not any(job.is_done or isinstance(job.error, Failure) for job in jobs):
        text = "once() never worked again"
        yield Violation("recovery.recipe", app, record.finished_at, text, is_permanent=True)
