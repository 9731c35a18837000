"""Leases, elections, semaphores and read locks."""

import asyncio
from contextlib import AsyncExitStack
from functools import partial
from itertools import groupby
from typing import NamedTuple

from etcd_pinwheel import WaitTimedOut, put

from ..limits import HEALTHY_CALL_SECONDS, SLACK_SECONDS
from .rounds import POLL_SECONDS, TTL_SECONDS, checks, feature, states, was_calm_for_all

_HOLD_SECONDS = 2
_SEMAPHORE_LIMIT = 2
_CROWD = 4


class Held(NamedTuple):
    """A key that an application relied on, from ``since`` to the end of the note."""

    key: bytes
    since: float


class Waited(NamedTuple):
    """A wait for a semaphore that ended with the note, in any way."""

    value: bytes


async def _rely_on(this, lost, key, seconds=_HOLD_SECONDS):
    """Work for a while, and through any outage, unless ``lost`` is set."""
    world, trusted_at = this.world, None
    since = now = world.now
    try:
        while not lost.is_set():
            trusted_at = now
            if now >= since + seconds and world.record.oracle.periods(this.app)[-1].is_served:
                break
            await asyncio.sleep(POLL_SECONDS)
            now = world.now
    finally:
        if trusted_at is not None:
            this.note(Held(key, since), trusted_at)


def _seconds_overdue(record, note):
    """Return for how long an application relied on a key after its deletion."""
    key, since = note.subject
    history = states(record, note, key).between(since, note.end)
    return next((note.end - each.seconds for each in history if key not in each.values), 0)


def _claims_ahead(record, note):
    """Return the older claims that still existed when a claim was granted."""
    key, since = note.subject
    claims = states(record, note, key.partition(b"/")[0] + b"/").at_time(since).values
    own = claims.get(key)
    return [other for other, each in claims.items() if own and each.created < own.created]


@feature(pause_seconds=0.3)
async def leased_key(etcd, this):
    async with etcd.lease(TTL_SECONDS) as lease:
        await etcd.put(key := f"leased/{this.id}".encode(), "", lease=lease)
        await _rely_on(this, lease.lost, key, 5 * TTL_SECONDS)


@feature(pause_seconds=1)
async def election(etcd, this):
    async with etcd.election("election").campaign(this.id, ttl=TTL_SECONDS) as leadership:
        await _rely_on(this, leadership.lost, leadership.key)
        await leadership.proclaim(f"{this.id} is leaving")


@feature(apps=1)
async def lead(etcd, this):
    def work(leadership):
        now = this.world.now
        if not leadership.lost.is_set():
            this.note(Held(leadership.key, now), now)

    await etcd.election("election").lead(work, this.id, ttl=TTL_SECONDS)


@feature(apps=3, pause_seconds=1)
async def semaphore(etcd, this):
    options = {"ttl": TTL_SECONDS, "value": this.id}
    async with etcd.semaphore("semaphore", _SEMAPHORE_LIMIT, **options) as held:
        await _rely_on(this, held.lost, held.key)


@feature(pause_seconds=0.1)
async def semaphore_burst(etcd, this):
    """Queue so many claims that a waiter watches only some of those ahead."""

    async def hold(value):
        async with AsyncExitStack() as stack:
            try:
                claim = etcd.semaphore("crowded", _SEMAPHORE_LIMIT, ttl=TTL_SECONDS, value=value)
                held = await stack.enter_async_context(claim)
            finally:
                this.note(Waited(value))
            await _rely_on(this, held.lost, held.key, this.random.uniform(0, 0.7))

    await this.meet()
    await this.burst([partial(hold, f"{this.id} {n}".encode()) for n in range(_CROWD)])


@feature(apps=3, pause_seconds=2)
async def read_lock(etcd, this):
    is_shared = this.random.random() < 0.6
    async with etcd.lock("catalog", ttl=TTL_SECONDS, shared=is_shared, value=this.id) as held:
        await _rely_on(this, held.lost, held.key)


@checks("safety.lease", leased_key, election, lead, semaphore, read_lock)
@checks("safety.lease", semaphore_burst, only=Held)
def _lost_precedes_the_expiry(record, note):
    seconds = _seconds_overdue(record, note)
    return seconds > 0 and f"trusted {note.subject.key} for {seconds:.2f} s after it expired"


@checks("safety.election", election, lead)
def _oldest_candidate_leads(record, note):
    ahead = _claims_ahead(record, note)
    return ahead and f"{note.subject.key} leads before {ahead}"


@checks("safety.semaphore", semaphore, semaphore_burst, only=Held)
def _holders_are_limited(record, note):
    ahead = _claims_ahead(record, note)
    return len(ahead) >= _SEMAPHORE_LIMIT and f"{note.subject.key} was admitted before {ahead}"


@checks("safety.semaphore", semaphore_burst, only=Waited)
def _waiter_takes_a_free_slot(record, note):
    end = min(note.end, record.finished_at)
    since = end - 2 * HEALTHY_CALL_SECONDS
    claims = states(record, note, b"crowded").at_time(since).values.values()
    oldest = sorted(claims, key=lambda each: each.created)[:_SEMAPHORE_LIMIT]
    had_slot = any(each.value == note.subject.value for each in oldest)
    is_calm = since > record.recovered_at or was_calm_for_all(record, note.start, end)
    return had_slot and is_calm and f"{note.subject.value} still waited 2 s after its turn"


@checks("safety.read_lock", read_lock)
def _only_readers_share(record, note):
    keys = [note.subject.key, *_claims_ahead(record, note)]
    has_writer = any(b"/shared/" not in key for key in keys)
    return len(keys) > 1 and has_writer and f"{keys[0]} was admitted before {keys[1:]}"


@feature(apps=1)
async def observer(etcd, this):
    seen = ()
    async with etcd.election("election").observe() as leaders:
        while True:
            leader = await leaders.next_leader(timeout=2 * TTL_SECONDS)
            seen = (*seen[-1:], (leaders.revision, leader and (leader.key, leader.value)))
            this.note(seen)


@checks("safety.observer", observer)
def _each_leader_is_reported(record, note):
    revisions, reported = zip(*note.subject, strict=True)
    history = states(record, note, b"election/")
    actual = [_leader(history.at_revision(r)) for r in range(revisions[0], revisions[-1] + 1)]
    actual = tuple(leader for leader, _ in groupby(actual))
    if record.oracle.compacted_revision > revisions[0]:  # it may skip to the current leader
        actual, reported = actual[-1:], reported[-1:]
    return reported != actual and f"reported {reported}, not {actual}"


def _leader(state):
    key = min(state.values, key=lambda key: state.values[key].created, default=None)
    return key and (key, state.values[key].value)


@feature(apps=1)
async def eviction(etcd, this):
    """Delete a held lock's key, as an operator would."""
    async with etcd.lock(f"evicted/{this.id}", ttl=TTL_SECONDS, value=this.id) as held:
        this.note()
        await etcd.delete(held.key)
        await _rely_on(this, held.lost, held.key, 2 * TTL_SECONDS)


@checks("safety.eviction", eviction)
def _deletion_is_noticed_within_a_ttl(record, note):
    # The checks of a paused holder run only after it resumes
    if note.subject is None or record.was_paused(note.app, note.start, note.end):
        return None
    seconds = _seconds_overdue(record, note)
    return seconds > TTL_SECONDS + SLACK_SECONDS and f"trusted a deleted key for {seconds:.1f} s"


@feature(apps=1)
async def fencing(etcd, this):
    """Send a fenced write while holding a lock, and another after releasing it."""
    async with etcd.lock(f"fenced/{this.id}", ttl=TTL_SECONDS, value=this.id) as held:
        key, write = held.key, etcd.txn().when(held.condition).then(put("guarded", this.id))
        result = await write.commit()
        this.note((key, result.succeeded, result.revision))
    result = await write.commit()
    this.note((key, result.succeeded, result.revision))


@checks("safety.fence", fencing)
def _fenced_write_needs_the_claim(record, note):
    key, has_succeeded, revision = note.subject
    is_held = key in states(record, note, key).at_revision(revision).values
    return has_succeeded and not is_held and f"wrote revision {revision} without {key}"


@feature(apps=1, pause_seconds=5)
async def withdrawal(etcd, this):
    """Time out while waiting for a lock, on a lease that outlives the wait."""
    name = f"contended/{this.id}"
    async with etcd.lock(name, ttl=TTL_SECONDS, value=this.id), etcd.lease(TTL_SECONDS) as lease:
        try:
            async with etcd.lock(name, lease=lease, value=this.id, timeout=this.random.random()):
                pass  # the first claim has expired
        except WaitTimedOut:
            this.note(f"{name}/{lease.id:x}".encode())


@checks("safety.withdrawal", withdrawal)
def _timeout_removes_the_claim(record, note):
    remains = note.subject in states(record, note, note.subject).at_time(note.end).values
    return remains and record.was_calm(note.app, note.start, note.end) and f"left {note.subject}"


@feature(apps=1)
async def key_ttl(etcd, this):
    await etcd.put(key := f"expiring/{this.id}/".encode(), "", ttl=TTL_SECONDS)
    this.note(key)


@checks("safety.ttl", key_ttl)
def _key_expires_after_its_ttl(record, note):
    last = states(record, note, note.subject).last
    if last.values:
        was_due = record.was_calm(note.app, note.start, note.end + 2 * TTL_SECONDS)
        return was_due and f"{note.subject} never expired"
    seconds = last.seconds - note.start
    return seconds < TTL_SECONDS and f"{note.subject} expired after {seconds:.1f} s"
