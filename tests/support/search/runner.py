"""The phases of a run: setup, faults, recovery, the drills that follow it, and closing."""

import asyncio
import logging
from contextlib import ExitStack, contextmanager
from unittest import mock

from etcd_pinwheel import CallError, WaitTimedOut
from etcd_pinwheel.base import environment
from etcd_pinwheel.client.interceptors.attempts import CallState
from etcd_pinwheel.protos.rpcs import WATCH_WATCH
from etcd_pinwheel.server_stub.lease.lessor import Lessor
from etcd_pinwheel.server_stub.mvcc.watchable import WatchableStore
from etcd_pinwheel.server_stub.simulation.grpc_balancer import _Request
from etcd_pinwheel.testing import simulate
from tests.support.client.slow_responses import SLOW_VALUE, slow_responses
from tests.support.consistency.model import Put
from tests.support.preemption import preempting_at_functions

from . import load
from .etcd_behavior import awaiting_token_indexes, dropping_proposals
from .faults import disarm_alarms, inject
from .features.reads import streaming_small_scans
from .ledger import KEYS, LARGE, RECIPE_KEYS, SMALL
from .limits import (
    DETECTION_SECONDS,
    HEALTHY_CALL_SECONDS,
    MAX_DRILL_SECONDS,
    OBSERVATION_SECONDS,
    RECOVERY_SECONDS,
    SLOW_RESPONSE_ATTEMPTS,
)
from .plan import App
from .proxies import PROXIES
from .record import Call, Record
from .workload import LARGE_KEY, make_call, run_app
from .world import SearchCluster

OPERATOR = App("operator")
COMMAND = "python -m tests.support.search"
_FLAGS = ["--heartbeat-interval=200"]
"""Half the heartbeats save CPU time. The election timeout keeps its default."""
_DEADLINE_SECONDS = 400
_PREEMPTION_CHANCE = 0.003


def run(plan, *, faults_only=False, original=None):
    """Simulate a plan, and return its record. ``faults_only`` omits the phases after the repair."""
    record = Record(plan, original=original)

    async def scenario(cluster):
        record.timeline = cluster.timeline
        world = SearchCluster(cluster, record)
        with cleanup.enter_context(ExitStack()) as patches:  # a hung scenario never unwinds
            patches.enter_context(_recording_commits(world))
            patches.enter_context(_recording_expiries(world))
            patches.enter_context(_recording_addresses(world))
            patches.enter_context(load.recording(world))
            await _run_phases(world, faults_only)
        assert not asyncio.get_running_loop().has_spun, "a client or a member ran a busy loop"

    with ExitStack() as cleanup:
        cleanup.callback(logging.disable, logging.root.manager.disable)
        logging.disable()
        if any(fault.variant == "drops" for fault in plan.faults):
            cleanup.enter_context(dropping_proposals())
        if plan.awaits_token_indexes:
            cleanup.enter_context(awaiting_token_indexes())
        if plan.has_blocking_app and plan.seed % 2:  # tracing is slow
            cleanup.enter_context(preempting_at_functions(_PREEMPTION_CHANCE))
        cleanup.enter_context(PROXIES[plan.proxy]())
        cleanup.enter_context(streaming_small_scans())
        options = {"deadline_seconds": _DEADLINE_SECONDS, "replay": f"{COMMAND} --seed {plan.seed}"}
        try:
            simulate(scenario, seed=plan.seed, size=plan.size, flags=_FLAGS, **options)
        except Exception as error:
            record.crash = error
    return record


def digests(plan):
    """Return a line with the seed, and the hashes of its timeline and its observations."""
    record = run(plan)
    return f"{plan.seed} {record.timeline.digest[:32]} {record.digest()[:32]}"


def _recording_commits(world):
    """Tap the stores, because faults would hide commits from a watch."""
    publish = WatchableStore._publish

    def record_and_publish(store, changes):
        process = environment.current()
        is_stray = any(each._is_standalone and each._process is process for each in world.members)
        # A killed member still applies its queued entries, but a restore discards them
        is_discarded = process.is_killed and world.record.ledger.was_restored(world.now - 1)
        if not (is_stray or is_discarded):
            world.record.ledger.add(world.now, store.revision, changes)
        publish(store, changes)

    return mock.patch.object(WatchableStore, "_publish", record_and_publish)


def _recording_expiries(world):
    """Tap the lessors, because an expiry and a revocation delete a key in the same way."""
    find = Lessor.expired

    def find_and_record(lessor, *args):
        for lease_id in (expired := find(lessor, *args)):
            world.record.ledger.expiries.setdefault(lease_id, world.now)
        return expired

    return mock.patch.object(Lessor, "expired", find_and_record)


def _recording_addresses(world):
    """Make an error name the member behind a DNS name, so that it is judged like an endpoint."""
    build = CallState.error

    def build_and_rename(state, *args, **kwargs):
        error = build(state, *args, **kwargs)
        address = (state.last_endpoint or "").partition("#")[2].split(":")[0]
        urls = {each.address: each.client_url for each in (*world.members, *world.cluster)}
        error.endpoint = urls.get(address, error.endpoint)
        return error

    return mock.patch.object(CallState, "error", build_and_rename)


@contextmanager
def _recording_cut_watches():
    """Yield the addresses of the hosts that lose a watch stream to the proxy's stream timeout."""
    addresses = set()

    def record(request):
        is_due = request._timer and request._timer.when() <= asyncio.get_running_loop().time()
        if is_due and request.path == WATCH_WATCH.path:
            addresses.add(request.client_address)

    with load.tapping(_Request, "on_reset", record):
        yield addresses


async def _run_phases(world, faults_only):
    plan, record = world.plan, world.record
    if plan.user:
        await world.enable_auth()
    size = max((app.large_bytes for app in plan.apps), default=0)
    await _write(world, LARGE, Put(LARGE_KEY, b"first".ljust(size, b".")))
    world.started_at = world.now
    async with asyncio.TaskGroup() as group:
        oracle = group.create_task(record.oracle.observe(world))
        apps = [world.hosts[a.name].call(group.create_task, run_app(world, a)) for a in plan.apps]
        operator = plan.has_fault("full_store") and group.create_task(disarm_alarms(world))
        last_start = asyncio.sleep(max((app.start_seconds for app in plan.apps), default=0))
        await asyncio.gather(last_start, *(inject(world, fault) for fault in plan.faults))
        await asyncio.gather(*map(world.ensure_serving, world.members))
        await world.cluster.wait_for_leader()
        record.repaired_at = world.now
        if faults_only:
            record.finished_at = world.now
            await asyncio.sleep(DETECTION_SECONDS)
            oracle.cancel()
        else:
            await _recover(world)
            oracle.cancel()
            if plan.slow_response_seconds:
                await _send_slow_responses(world)
            await _drill(world)
            if plan.last_victim is not None:
                await _kill_one_more(world, world.members[plan.last_victim % plan.size])
        if operator:
            operator.cancel()
        world.closing.set()
        await asyncio.gather(*apps)
    await world.settle(plan.apps)
    for app in plan.apps:
        record.apps[app].leaks = world.resources(app)


async def _recover(world):
    record = world.record
    record.finished_at = world.now + RECOVERY_SECONDS + OBSERVATION_SECONDS
    await asyncio.sleep(record.finished_at - world.now + HEALTHY_CALL_SECONDS)
    while world.unfinished_workloads:  # noqa: ASYNC110
        await asyncio.sleep(HEALTHY_CALL_SECONDS)
    for app, client in world.clients.items():
        views = _member_views(world, client).items()
        ejected = [host.name for host, view in views if not (view and view.status.eligible)]
        record.apps[app].ejected = ejected
        if app.sync_interval_seconds:
            urls = {member.client_url for member in world.members}
            record.apps[app].unsynced = sorted(urls.symmetric_difference(client.endpoints))


def _member_views(world, client):
    """Return a client's view of each member or of the load balancer, or None if it has none."""
    views = client.endpoints
    if world.plan.lists_members:
        return {member: views.get(member.client_url) for member in world.members}
    (view,) = views.values()
    if world.load_balancer or (world.plan.size == 1 and not view.addresses):
        return {world.load_balancer or world.members[0]: view}
    by_host = {address.split(":")[0]: each for address, each in view.addresses.items()}
    return {member: by_host.get(member.address) for member in world.members}


async def _write(world, prefix, request):
    async with world.operator() as etcd:
        await make_call(world, etcd, call := Call(OPERATOR, 0, prefix, request, world.now))
    if call.error:
        raise call.error
    return call.header.revision


async def _drill(world):
    """Cut each watching application off from the member with its streams, and time an event."""
    plan, waiting = world.plan, []
    if plan.policy == "health_aware" and not plan.has_load_balancer and plan.size > 1:
        for app, client in world.clients.items():
            if world.record.apps[app].watches:
                views = _member_views(world, client)
                member = max(views, key=lambda each: views[each].streams if views[each] else 0)
                world.cluster.cut(world.hosts[app.name], member, two_way=True)
                waiting.append(world.record.apps[app])
    revision = await _write(world, SMALL, Put(SMALL + b"last", b"last"))
    start = world.now
    while waiting and world.now < start + MAX_DRILL_SECONDS:
        await asyncio.sleep(0.1)
        for seen in waiting:
            seen.failover_seconds = world.now - start
        waiting = [seen for seen in waiting if seen.watches[-1].position < revision]
    world.cluster.heal()
    await asyncio.sleep(HEALTHY_CALL_SECONDS)  # the caches get the event too


async def _kill_one_more(world, victim):
    """Kill a member, and compare each long-lived client with one that was opened just before."""
    has_leader = asyncio.Event()

    async def read(app, client):
        try:
            await world.scope(app, world.view(app, client)).get(KEYS[0])
        except CallError as error:
            return error
        return None

    async def compare(app, client):
        async with world.client(app) as new:
            await read(app, new)
            await has_leader.wait()
            if (error := await read(app, client)) and not await read(app, new):
                world.record.apps[app].second_fault_error = error

    async with asyncio.TaskGroup() as group:
        for app, client in world.clients.items():
            world.hosts[app.name].call(group.create_task, compare(app, client))
        await asyncio.sleep(HEALTHY_CALL_SECONDS)
        victim.kill()
        await world.cluster.wait_for_leader()
        has_leader.set()
    await world.ensure_serving(victim)
    await asyncio.sleep(DETECTION_SECONDS)  # the recipes settle before their last checks


async def _send_slow_responses(world):
    """Give each long-lived client an event during whose preparation its stream is silent."""
    seconds = world.plan.slow_response_seconds

    async def receive(app, client):
        etcd, key = world.scope(app, world.view(app, client)), RECIPE_KEYS + b"slow/%a" % app.name
        async with etcd.watch(key) as watch:
            began = world.cluster.timeline.seconds
            await etcd.put(key, SLOW_VALUE)
            try:
                event = await watch.next_event(SLOW_RESPONSE_ATTEMPTS * seconds + DETECTION_SECONDS)
            except WaitTimedOut:
                event = None
        count = sum(each.first_key.endswith(key) for each in attempts)
        count -= sum(  # a stream ends with its connection, whatever its time limit
            (each.host, each.name) == (app.name, "connection_replaced") and each.seconds > began
            for each in world.cluster.timeline
        )
        count -= world.hosts[app.name].address in cut_hosts
        world.record.apps[app].slow_response = event is not None, count

    with slow_responses(seconds) as attempts, _recording_cut_watches() as cut_hosts:
        async with asyncio.TaskGroup() as group:
            for app, client in world.clients.items():
                world.hosts[app.name].call(group.create_task, receive(app, client))
    await asyncio.sleep(DETECTION_SECONDS)  # the recipes' watches have been waiting too
