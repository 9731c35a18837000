"""Counters, transactions, groups, barriers, scheduled jobs and the options of job queues."""

import asyncio
import json
from contextlib import suppress
from itertools import pairwise

from etcd_pinwheel import CallError, NotSent, Refused, WaitTimedOut

from .rounds import TTL_SECONDS, checks, feature, states, was_calm_for_all

_PERIOD_SECONDS = 8
_DELAY_SECONDS = 2
_PARTICIPANTS = 2
_ROUND_SIZE, _CROWD = 3, 4
_STALL_SECONDS = 2


@feature(pause_seconds=1)
async def counter(etcd, this):
    await asyncio.sleep(-this.world.now % 2)  # collide with the other applications
    amount = this.random.randrange(1, 2**48)  # identifies the call in the ledger
    try:
        this.note((amount, await etcd.counter("counter").add(amount)))
    except (CallError, WaitTimedOut) as error:
        this.note((amount, error))


@checks("safety.counter", counter)
def _add_is_applied_once(record, note, key=b"counter"):
    amount, result = note.subject
    history = states(record, note, key).between()
    totals = [sum(int(each.value) for each in state.values.values()) for state in history]
    applied = [after for before, after in pairwise(totals) if after - before == amount]
    if isinstance(result, int):
        is_right = applied == [result]
    else:
        is_right = len(applied) <= (
            0 if isinstance(result, NotSent | Refused | WaitTimedOut) else 1
        )
    return not is_right and f"adding {amount} gave {result!r}, but stored {applied}"


@feature(apps=1)
async def transaction(etcd, this):
    def write(tx):
        tx.put(f"accounts/{this.id}/alice", "")
        tx.put(f"accounts/{this.id}/bob", "")

    await etcd.transact(write)
    this.note(f"accounts/{this.id}/".encode())


@checks("safety.transaction", transaction)
def _writes_are_one_commit(record, note):
    sizes = [len(each.values) for each in states(record, note, note.subject).between()]
    return sizes != [0, 2] and f"{note.subject} had {sizes} keys in turn"


@feature(pause_seconds=1)
async def deposit(etcd, this):
    """Add to a balance in a transaction that conflicts with another application's."""

    def write(tx, found):
        tx.put("balance", str(total := int(found or 0) + amount))
        return total

    def add(tx):
        return write(tx, tx.get("balance"))

    async def add_async(tx):
        return write(tx, await tx.get("balance"))

    await asyncio.sleep(-this.world.now % 2)
    amount = this.random.randrange(1, 2**48)
    isolation = this.random.choice(["serializable_snapshot", "serializable", "repeatable_reads"])
    total = await etcd.transact(add if this.app.is_blocking else add_async, isolation=isolation)
    this.note((amount, total))


@checks("safety.isolation", deposit)
def _no_update_is_lost(record, note):
    return _add_is_applied_once(record, note, b"balance")


@feature(pause_seconds=5)
async def party(etcd, this):
    async with etcd.party("party", this.id, ttl=TTL_SECONDS) as members:
        await asyncio.sleep(this.random.uniform(0, 3))
        seen = list(members.values())
    this.note((this.id, seen))


@checks("safety.party", party)
def _member_is_listed_until_it_leaves(record, note):
    name, seen = note.subject
    stored = states(record, note, b"party").at_time(note.end).values.values()
    is_right = name in seen and all(each.value != name.encode() for each in stored)
    is_calm = record.was_calm(note.app, note.start, note.end)
    return is_calm and not is_right and f"{name} saw {seen}, or stayed after leaving"


@feature()
async def barrier(etcd, this):
    gate = etcd.barrier("barrier")
    await gate.hold()
    started_at, has_passed = this.world.now, False
    with suppress(WaitTimedOut):
        await gate.wait(timeout=2)
        has_passed = True
    this.note((started_at, has_passed))
    await gate.release()


@checks("safety.barrier", barrier)
def _waiter_passes_only_after_a_release(record, note):
    started_at, has_passed = note.subject
    history = states(record, note, b"barrier").between(started_at, note.end)
    return has_passed and all(each.values for each in history) and "passed a held barrier"


@feature(pause_seconds=5)
async def double_barrier(etcd, this):
    try:
        async with etcd.double_barrier("meeting", _PARTICIPANTS, ttl=TTL_SECONDS, timeout=5):
            this.note("entered")
    except WaitTimedOut:
        this.note()


@checks("safety.double_barrier", double_barrier)
def _all_participants_have_arrived(record, note):
    history = states(record, note, b"meeting.barrier/arrived/").between(note.start, note.end)
    is_early = all(len(each.values) < _PARTICIPANTS for each in history)
    return note.subject and is_early and "entered alone"


@feature(pause_seconds=0.1)
async def barrier_burst(etcd, this):
    """Bring more participants than two rounds admit, so that some wait far back in the line."""

    async def take_part():
        entered_at, has_left = None, False
        with suppress(WaitTimedOut):
            async with etcd.double_barrier("rally", _ROUND_SIZE, ttl=TTL_SECONDS, timeout=3):
                entered_at = this.world.now
                await asyncio.sleep(this.random.uniform(0, 0.3))
            has_left = True
        this.note((entered_at, has_left))

    await this.meet()
    await this.burst([take_part] * _CROWD, share=0.15)


@checks("safety.double_barrier", barrier_burst)
def _each_round_begins_and_ends_together(record, note):
    entered_at, has_left = note.subject
    arrivals = states(record, note, b"rally.barrier/arrived/")
    history = arrivals.between(note.start, entered_at or note.end)
    if entered_at and all(len(each.values) < _ROUND_SIZE for each in history):
        return "entered too early"
    # After the loss of its lease, a participant cannot be matched with its round
    if not was_calm_for_all(record, note.start - 2 * TTL_SECONDS, note.end):
        return None
    if entered_at is None:
        ends = [*(each.seconds for each in history[1:]), note.end]
        waits = (
            end - each.seconds
            for each, end in zip(history, ends, strict=True)
            if len(each.values) >= _ROUND_SIZE
        )
        return max(waits, default=0) > _STALL_SECONDS and "no round began, despite enough arrivals"
    (listed,) = states(record, note, b"rally.barrier/entered").at_time(entered_at).values.values()
    remaining = arrivals.at_time(note.end).values.keys() & map(str.encode, json.loads(listed.value))
    return (remaining or not has_left) and f"timed out leaving, or left before {sorted(remaining)}"


@feature(pause_seconds=5)
async def scheduled_job(etcd, this):
    period, runs = str(int(this.start // _PERIOD_SECONDS)), []
    await etcd.once("report", lambda _: runs.append(period), period=period, ttl=TTL_SECONDS)
    this.note((period, bool(runs)))


@checks("safety.scheduled_job", scheduled_job)
def _job_runs_once_per_period(record, note):
    period, has_run = note.subject
    history = states(record, note, b"report.once/done/")
    key = f"report.once/done/{period}".encode()
    if key not in history.at_time(note.end).values:
        return f"period {period} is not done"
    return has_run and key in history.at_time(note.start).values and f"period {period} ran again"


@feature(apps=1)
async def delayed_job(etcd, this):
    queue = etcd.queue(f"delayed/{this.id}")
    ids = [await queue.put("job", delay=_DELAY_SECONDS, dedup_key="key") for _ in range(2)]
    async with queue.take(ttl=TTL_SECONDS, worker=this.id, timeout=2 * _DELAY_SECONDS):
        this.note(len(set(ids)))


@checks("safety.job_delay", delayed_job)
def _job_waits_until_it_is_due(_, note):
    seconds = note.end - note.start
    return seconds < _DELAY_SECONDS and f"took a delayed job after {seconds:.2f} s"


@checks("safety.job_dedup", delayed_job)
def _duplicate_adds_no_job(_, note):
    return note.subject > 1 and "added two jobs with one dedup_key"


@feature(apps=1, pause_seconds=6)
async def failing_job(etcd, this):
    queue = etcd.queue(f"failing/{this.id}", max_attempts=1)
    for payload, priority in (("third", 1), ("first", 0), ("second", 0)):
        await queue.put(payload, priority=priority)
    async with queue.take(ttl=TTL_SECONDS, worker=this.id, timeout=TTL_SECONDS) as job:
        await job.nack()
    this.note((job.text, await queue.failed.count()))


@checks("safety.job_order", failing_job)
def _jobs_are_taken_by_priority_and_age(record, note):
    payload, _ = note.subject
    # A fault may use up the first job's attempt before the worker sees it
    is_calm = record.was_calm(note.app, note.start, note.end)
    return payload != "first" and is_calm and f"began with the {payload} job"


@checks("safety.dead_letter", failing_job)
def _last_attempt_moves_the_job(record, note):
    payload, failed = note.subject
    # During a fault, nack() may return while the move continues in the background
    is_calm = record.was_calm(note.app, note.start, note.end)
    return not failed and is_calm and f"the {payload} job is not in the dead-letter queue"
