"""Bursts of concurrent callers in one client, which reach the code that only contention runs.

All applications start their bursts at the same moments, and cancel some of the callers.
"""

import asyncio
from collections import Counter
from contextlib import nullcontext, suppress
from functools import partial
from itertools import combinations, pairwise
from typing import NamedTuple

from etcd_pinwheel import CallError, NotSent, Refused, WaitTimedOut

from ..ledger import RECIPE_KEYS
from ..limits import HEALTHY_CALL_SECONDS
from ..recipes import EXPECTED
from ..record import Violation
from .rounds import CHECKS, TTL_SECONDS, checks, feature, states, was_calm_for_all

_WORKERS, _JOBS = 3, 4
_JOB_KEYS, _CLAIM_KEYS = b"burst.queue/jobs/", b"burst.queue/claims/"
_HEAD_START_SECONDS = 0.3
_ADDERS = 5


class JobFailed(Exception):
    """The failure of an attempt."""


class Delivery(NamedTuple):
    """A job that a worker got."""

    id: bytes
    fence: int
    attempts: int
    outcome: str
    """How the block ended: ``done``, ``failed`` or ``canceled``."""


class Idle(NamedTuple):
    """A ``take()`` that timed out."""

    since: float


class Leftovers(NamedTuple):
    """The claims of a round's workers that still existed long after the workers had ended."""

    keys: list


@feature(pause_seconds=0.1)
async def job_burst(etcd, this):
    """Add jobs for idle workers, or start workers on a backlog. The workers may share a lease."""
    queue = etcd.queue("burst", retry_delay=0)  # a failed job stays under its key, for the checks
    random, name = this.random, f"{this.id} worker"

    async def produce():
        await queue.put(repr(this.start))

    async def work(options):
        while True:
            since = this.world.now
            try:
                with suppress(JobFailed):
                    async with queue.take(worker=name, timeout=1, **options) as job:
                        await _run_job(this, job)
            except WaitTimedOut:
                return this.note(Idle(since))

    async with etcd.lease(TTL_SECONDS) if random.random() < 0.6 else nullcontext() as lease:
        options = {"lease": lease} if lease is not None else {"ttl": TTL_SECONDS}
        first = partial(this.burst, [produce] * _JOBS, share=0)
        second = partial(this.burst, [partial(work, options)] * _WORKERS)
        if (this.world.plan.seed + await this.meet(_HEAD_START_SECONDS)) % 3 == 0:
            first, second = second, first
        async with asyncio.TaskGroup() as group:
            group.create_task(first())
            group.create_task(second(after=_HEAD_START_SECONDS))
        await _await_releases(etcd, this, name.encode())


async def _run_job(this, job):
    # Threads cannot be canceled, so the blocking client counts CancelledError like any exception
    outcome = "failed" if this.app.is_blocking else "canceled"
    try:
        await asyncio.sleep(this.random.uniform(0, 0.05))
        outcome = "failed" if this.random.random() < 0.15 else "done"
    finally:
        this.note(Delivery(job.id.encode(), job.fence, job.attempts, outcome))
    if outcome == "failed":
        raise JobFailed


async def _await_releases(etcd, this, worker):
    """Keep a shared lease alive until its claims are gone, because its end would hide them."""
    world, grace_ends_at = this.world, this.world.now + 2 * HEALTHY_CALL_SECONDS
    while world.now < world.record.finished_at:
        is_overdue = world.now > max(grace_ends_at, world.record.recovered_at)
        with suppress(*EXPECTED):
            claims = await etcd.get_prefix(_CLAIM_KEYS)
            keys = [each.key for each in claims if each.value.startswith(worker)]
            if is_overdue or not keys:
                return this.note(Leftovers(keys))
        await asyncio.sleep(1)
    return None


@checks("safety.job", job_burst, only=Leftovers)
def _no_claim_is_stuck(_, note):
    return note.subject.keys and f"no worker holds {note.subject.keys}"


@checks("safety.job", job_burst, only=Idle)
def _no_job_is_overlooked(record, note):
    history = states(record, note, b"burst.queue/").between(note.subject.since, note.end)
    free = set.intersection(*(_free_jobs(each.values) for each in history))
    return free and was_calm_for_all(record, note.start, note.end) and f"overlooked {min(free)}"


def _free_jobs(values):
    ids = (key.removeprefix(_JOB_KEYS) for key in values if key.startswith(_JOB_KEYS))
    return {each for each in ids if _CLAIM_KEYS + each not in values}


def _check_bursts(record):
    """Compare the deliveries of each job since the last restore with its claims."""
    epoch = record.ledger.epochs[-1]
    if not (epoch.commits and any("job_burst" in app.recipes for app in record.plan.apps)):
        return
    history = record.ledger.states(epoch.start, b"burst.queue/", RECIPE_KEYS).between()
    added, claims = {}, {}
    for before, after in pairwise(history):
        for key, each in after.values.items():
            if key.startswith(_JOB_KEYS) and float(each.value) > epoch.start:
                added.setdefault(key.removeprefix(_JOB_KEYS), after.seconds)
            elif key.startswith(_CLAIM_KEYS) and each != before.values.get(key):
                claims.setdefault(key.removeprefix(_CLAIM_KEYS), []).append(each)
    notes = [
        each
        for app in record.plan.apps
        for each in record.apps[app].notes.get("job_burst", ())
        if isinstance(each.subject, Delivery)
    ]
    bids = Counter(each.value for job in added for each in claims.get(job, ()))
    for job, seconds in added.items():
        runs = [each for each in notes if each.subject.id == job]
        for problem in _job_problems(record, history, job, claims.get(job, []), runs, bids):
            yield Violation("safety.job", None, seconds, f"job {job.decode()} {problem}")


def _job_problems(record, history, job, claims, runs, bids):
    present = [each for each in history if _JOB_KEYS + job in each.values]
    fences = [each.modified for each in claims]
    deliveries = {run.subject.fence: run.subject for run in runs}
    if any(bids[each.value] > 1 for each in claims):
        yield "was claimed by a bid that was applied twice"
    is_shared = len(deliveries) < len(runs) or any(each.version > 1 for each in claims)
    if is_shared or not set(deliveries) <= set(fences):
        yield "was held twice, or without a claim"
    if len({each.values[_JOB_KEYS + job].created for each in present}) > 1:
        yield "came back after done()"
    last = deliveries.get(max(fences, default=0))
    if present[-1] is not history[-1] and (last is None or last.outcome != "done"):
        yield "was removed without done()"
    for run in runs:
        fence, attempts = run.subject.fence, run.subject.attempts
        failures = sum(d.fence < fence and d.outcome == "failed" for d in deliveries.values())
        # During a fault, any other claim counts if its lease ends before it is withdrawn
        is_calm = was_calm_for_all(record, present[0].seconds, run.end)
        most = failures if is_calm else sum(each < fence for each in fences)
        if not failures <= attempts - 1 <= most:
            yield f"had attempt {attempts} after {failures} failures"


CHECKS.append(_check_bursts)


@feature(pause_seconds=0.1)
async def add_burst(etcd, this):
    """Add to a new counter concurrently. Each call has its own base-4 digit of the total."""
    key, results = f"tally/{await this.meet()}/", {}
    first = this.world.plan.apps.index(this.app) * _ADDERS
    amounts = [4 ** (first + number) for number in range(_ADDERS)]

    async def call():
        amount = amounts.pop()
        results[amount] = None  # the outcome of a canceled call is unknown
        try:
            results[amount] = int(await _add(etcd, this, key, amount))
        except (CallError, WaitTimedOut) as error:
            results[amount] = error

    await this.burst([call] * _ADDERS)
    this.note((key.encode(), results))


def _add(etcd, this, key, amount):
    """Usually call ``add()``. The other two ways take turns with it, but are never merged."""

    def increase(found):
        return b"%d" % (int(found or 0) + amount)

    def write(tx, found):
        tx.put(key, total := increase(found))
        return total

    async def write_async(tx):
        return write(tx, await tx.get(key))

    match this.random.randrange(8):
        case 0:
            return etcd.update(key, increase)
        case 1 if this.app.is_blocking:
            return etcd.transact(lambda tx: write(tx, tx.get(key)))
        case 1:
            return etcd.transact(write_async)
    return etcd.counter(key).add(amount)


@checks("safety.counter", add_burst)
def _concurrent_adds_are_applied_once_and_in_some_order(record, note):
    key, results = note.subject
    history = states(record, note, key).between()
    totals = [sum(int(each.value) for each in state.values.values()) for state in history]
    if not all(_includes(after, before) for before, after in pairwise(totals)):
        return f"{key} lost or repeated an addition: {totals}"
    known = {amount: each for amount, each in results.items() if isinstance(each, int)}
    for amount, result in results.items():
        times = totals[-1] // amount % 4
        if amount in known:
            is_right = times == 1 and any(
                result & amount and _includes(result - amount, before) and _includes(after, result)
                for before, after in pairwise(totals)
            )
        else:
            is_right = times <= (0 if isinstance(result, NotSent | Refused | WaitTimedOut) else 1)
        if not is_right:
            return f"adding {amount} gave {result!r}, but stored {totals}"
    pairs = combinations(sorted(known, key=known.get), 2)
    is_ordered = all(_includes(known[later] - later, known[first]) for first, later in pairs)
    return not is_ordered and f"no order of the additions gives {known}"


def _includes(total, part):
    return total & part == part
