"""Clients that are closed at random moments, and the guarantees of ``close()``."""

import asyncio
import math
from collections import Counter
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count
from random import Random

from etcd_pinwheel import ClaimLost, ClientClosed, LeaseNotFound, WaitTimedOut

from . import holders
from .functions import RAISES, RETURNS, STAYS, Failure, Function
from .ledger import RECIPE_KEYS
from .limits import CLOSE_SECONDS, SLACK_SECONDS
from .recipes import EXPECTED, TTL_SECONDS
from .record import BreakerOpen, Span, Violation

_LIFETIME_SECONDS = (1e-4, 10)
_STARTUPS, _STARTUP_SECONDS = 30, (0.001, 0.02)
_NEAR_SECONDS = (1e-5, 0.03)
"""The distance from ``close()`` of the operations that race with it."""
_WAIT_SECONDS = 10
"""The wait for an operation after ``close()``. It is longer than every timeout."""
_OPERATIONS_PER_CLIENT = 5
_LEADER_TTL_SECONDS = 4
"""Short enough to expire under the slowest cleanup."""
_PROMPT_SECONDS = 0.5
"""A function that stops within this time leaves ``close()`` enough to resign."""
_CLOSING_ERRORS = (ClientClosed, LeaseNotFound, ClaimLost)
"""An operation may also notice that ``close()`` has revoked its lease."""


@dataclass
class Session:
    """The life of one client."""

    name: str
    start: float
    closing_at: float = math.inf
    closed_at: float = math.inf
    operations: list = field(default_factory=list)
    """A span for each operation, with its name and its error."""
    held_keys: list = field(default_factory=list)
    """The keys of the leases and locks that were open before ``close()``."""
    runs: list = field(default_factory=list)
    """The runs of its leaders' functions."""
    holds: list = field(default_factory=list)
    """The times in which its holders relied on a lock or a job."""
    leaks: list = field(default_factory=list)

    def hold(self, key):
        if self.closing_at == math.inf:
            self.held_keys.append(key)


async def _get(etcd, session):
    await etcd.get(session.name)


async def _put(etcd, session):
    await etcd.put(session.name, "")


async def _watch(etcd, session):
    async with etcd.watch(session.name) as events:
        async for _ in events:
            pass


async def _lease(etcd, session):
    async with etcd.lease(TTL_SECONDS) as lease:
        await etcd.put(key := f"{session.name}/{lease.id:x}".encode(), "", lease=lease)
        session.hold(key)
        await lease.lost.wait()


async def _lock(etcd, session):
    """Take a lock, and leave its release to ``close()``."""
    held = await etcd.lock(f"{session.name}/lock", ttl=TTL_SECONDS, value="").open()
    session.hold(held.key)
    await held.lost.wait()


async def _cache(etcd, session):
    async with etcd.mirror(session.name) as cache:
        async for _ in cache.changes():
            pass


async def _run(etcd, session, work, closed):
    """Leave the task open until its client has been closed."""
    async with etcd.election(f"{session.name}/leader").run(work, ttl=_LEADER_TTL_SECONDS):
        await closed.wait()


async def _lead(etcd, session, work, _):
    await etcd.election(f"{session.name}/leader").lead(work, ttl=_LEADER_TTL_SECONDS)


async def _once(etcd, session, work, _):
    await etcd.once(session.name, work, period="only", ttl=_LEADER_TTL_SECONDS)


_OPERATIONS = {_get: 2, _put: 2, _watch: 3, _lease: 2, _lock: 2, _cache: 1}
_LEADERS = {_run: 3, _lead: 3, _once: 3}


def _name_of(operation):
    return operation.__name__.removeprefix("_")


_SLOW_NAMES = [_name_of(operation) for operation in (*_LEADERS, *holders.OPERATIONS)]
"""The operations that end with the application's own work, however long that takes."""


async def run_sessions(world, app):
    """Open and close one client after another, until shortly after the repair."""
    if app.is_blocking:
        await _close_while_connecting(world, app)
    for number in count():
        random = Random(f"{world.plan.seed} {app.name} {number}")
        session = Session(f"sessions/{app.name}-{number}", world.now)
        before = Counter(world.resources(app))
        async with world.client(app) as client:
            await _use_and_close(world, app, client, session, random)
            await world.settle([app])
            session.leaks = list(Counter(world.resources(app)) - before)
        world.record.apps[app].sessions.append(session)
        await asyncio.sleep(random.uniform(0.5, 1.5) * app.interval_seconds)
        if world.is_lull or world.now > world.record.finished_at:
            return


async def _close_while_connecting(world, app):
    """Close many clients during their first call. A race between threads needs many tries."""
    random = Random(f"{world.plan.seed} {app.name} startup")

    async def call(etcd):
        with suppress(ClientClosed, *EXPECTED):
            await etcd.get(RECIPE_KEYS)

    for _ in range(_STARTUPS):
        async with asyncio.TaskGroup() as group, world.client(app) as client:
            group.create_task(call(client))
            await asyncio.sleep(_log_uniform(random, *_STARTUP_SECONDS))
    await world.settle([app])


async def _use_and_close(world, app, client, session, random):
    etcd = world.scope(app, world.view(app, client)).namespace(RECIPE_KEYS)
    closed = asyncio.Event()

    async def as_leader(operation):
        function = Function(world, app, etcd, random, (RETURNS, RAISES, STAYS, STAYS))
        function.runs = session.runs
        with suppress(Failure):
            await operation(etcd, session, function.work, closed)

    async def perform(operation, delay_seconds):
        await asyncio.sleep(delay_seconds)
        start, failure = world.now, None
        try:
            if operation in _LEADERS:
                await as_leader(operation)
            elif operation in holders.OPERATIONS:
                await operation(holders.Holder(world, etcd, session, random))
            else:
                await operation(etcd, session)
        except Exception as error:
            failure = error
        finally:
            session.operations.append(Span(start, world.now, (_name_of(operation), failure)))

    lifetime = _log_uniform(random, *_LIFETIME_SECONDS)
    delays = [0, *(_delay(random, lifetime) for _ in range(_OPERATIONS_PER_CLIENT - 1))]
    weights = _OPERATIONS | _LEADERS if app.closes_leaders else _OPERATIONS
    weights = weights | holders.OPERATIONS if app.closes_holders else weights
    operations = random.choices(list(weights), list(weights.values()), k=len(delays))
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(each) for each in map(perform, operations, delays, strict=False)]
        await asyncio.sleep(lifetime)
        session.closing_at = world.now
        await client.close()
        session.closed_at = world.now
        closed.set()
        await asyncio.wait(tasks, timeout=_WAIT_SECONDS)
        for task in tasks:
            task.cancel()


def _delay(random, lifetime):
    near = _log_uniform(random, *_NEAR_SECONDS)
    return random.choice([random.uniform(0, lifetime), lifetime - near, lifetime, lifetime + near])


def _log_uniform(random, low, high):
    return math.exp(random.uniform(math.log(low), math.log(high)))


def check(record, app):
    for session in record.apps[app].sessions:
        end = max(session.closed_at, *(each.end for each in session.operations))
        is_calm = record.was_calm(app, session.start, session.closed_at)
        stopped_at = end if session.runs or session.holds else session.closed_at
        stayed_calm = record.was_calm(app, session.start, stopped_at)
        is_paused = record.was_paused(app, session.closing_at, end + SLACK_SECONDS)
        problems = {
            "safety.close": () if is_paused else _delays(record.plan, session, stayed_calm),
            "safety.close_error": _wrong_outcomes(session, stayed_calm),
            "safety.close_release": _remaining_keys(record, session) if is_calm else (),
            "safety.close_holder": holders.early_releases(record, app, session),
            "safety.close_attempt": holders.used_attempts(record, session) if stayed_calm else (),
            "safety.leak": () if is_paused else session.leaks,
        }
        for rule, texts in problems.items():
            if text := ", ".join(texts):
                yield Violation(rule, app, session.closing_at, f"{session.name}: {text}")


def _delays(plan, session, is_calm):
    # A leader's operation ends with its function. If close() could not wait for that and the
    # resignation, the leader resigns afterward on a new connection, which may time out in a fault.
    # Otherwise it takes three writes, each with up to two round trips between members.
    resign_seconds = 3 * 4 * plan.peer_latency_seconds if is_calm else CLOSE_SECONDS
    # After its function, once() holds on while it tries to write the record
    recording = [run for run in session.runs if run.has_returned and b".once/" in run.key]
    late = [
        max(run.end, session.closed_at) + resign_seconds
        for run in (*session.runs, *session.holds)
        if run.end > session.closing_at + _PROMPT_SECONDS or (run in recording and not is_calm)
    ]
    if (seconds := session.closed_at - session.closing_at) > CLOSE_SECONDS + SLACK_SECONDS:
        yield f"close() took {seconds:.1f} s"
    for start, end, (name, error) in session.operations:
        ends = late if name in _SLOW_NAMES else ()
        if (seconds := end - max(start, session.closed_at, *ends)) > SLACK_SECONDS:
            yield f"{name} outlasted close() by {seconds:.1f} s, and ended with {error!r}"


def _wrong_outcomes(session, is_calm):
    for start, end, (name, error) in session.operations:
        if start > session.closed_at:
            is_right = isinstance(error, ClientClosed | BreakerOpen)
        elif is_calm and end >= session.closing_at:
            is_right = error is None or isinstance(error, _CLOSING_ERRORS)
        else:
            is_right = error is None or isinstance(error, (ClientClosed, WaitTimedOut, *EXPECTED))
        if not is_right:
            yield f"{name} ended with {error!r}"


def _remaining_keys(record, session):
    runs = *session.runs, *session.holds
    stopped = [run.key for run in runs if run.end < session.closing_at + _PROMPT_SECONDS]
    for key in (*session.held_keys, *stopped):
        history = record.ledger.states(session.start, key, RECIPE_KEYS)
        if key in history.at_time(session.closed_at).values:
            yield f"{key} remains"
