"""Bugs that are planted on purpose, to show that random plans exercise every rule.

Most bugs patch an ``Async`` class, so their plans run with asyncio clients only.
"""

import asyncio
from contextlib import suppress
from dataclasses import replace
from math import inf

from etcd_pinwheel import (
    CallError,
    ClaimLost,
    ClientClosed,
    NotSent,
    OutcomeUnknown,
    WatchFilter,
    create_revision,
)
from etcd_pinwheel.client.interceptors import Code

from . import planted_holders, planted_leaders
from .features.discovery import CANARY_LABELS
from .ledger import KEYS
from .planting import (
    CONTENTION_SEEDS,
    MISLEADING_SEEDS,
    OVERLOAD_SEEDS,
    Bug,
    all_of,
    balances,
    closes,
    configuring,
    forcing,
    has_an_outage,
    has_busy_keys,
    is_frozen,
    is_isolated,
    loses_a_member,
    reads,
    returning,
    skipping,
    suffers,
    tuning,
    uses,
    with_limit,
    wrapping,
    writes_often,
    writes_unguarded,
)

_DISCOVERY = "client.operations.endpoint_discovery.Discovery"


# Wrappers


def without_a_cutoff(original, bid):
    return original(replace(bid, revision=2**62))


def ignoring_a_conflict(original, turn, merged, outcome):
    """Give the passengers of a merged commit their results, even if its condition failed."""
    original(turn, merged, outcome)
    for each in merged.passengers:
        each._merged = merged


async def twice(original, *args, **kwargs):
    await original(*args, **kwargs)
    return await original(*args, **kwargs)


async def retrying(original, *args, **kwargs):
    with suppress(OutcomeUnknown):
        return await original(*args, **kwargs)
    return await original(*args, **kwargs)


def raising(expected, replacement):
    async def wrapper(original, *args, **kwargs):
        try:
            return await original(*args, **kwargs)
        except expected as error:
            raise replacement() from error

    return wrapper


def not_sent():
    return NotSent("planted", code=Code.UNAVAILABLE)


async def only_in_the_first_term(original, kv, key, value, **options):
    result = await original(kv, key, value, **options)
    if result.header.raft_term > 2 and key in KEYS:
        raise not_sent()
    return result


def with_two_ttls(original, renewal, ttl_seconds, sent_at):
    original(renewal, ttl_seconds, sent_at)
    renewal.deadline = sent_at + 2 * ttl_seconds


async def at_the_previous_revision(original, *args, **kwargs):
    latest = await original(*args, **kwargs)
    return await original(*args, **kwargs, revision=latest.revision - 1)


def at_the_latest_revision(original, scan):
    scan._request.revision = 0
    return original(scan)


async def without_some_batches(original, watch):
    async for batch in original(watch):
        if batch.revision % 20:
            yield batch


async def until_a_silence(original, watch):
    """Stop delivering events for good after 5 s without any."""
    batches = original(watch)
    with suppress(TimeoutError):
        while True:
            async with asyncio.timeout(5):
                batch = await anext(batches)
            yield batch
    await asyncio.Event().wait()


async def hanging_after_a_failure(original, *args, **kwargs):
    try:
        return await original(*args, **kwargs)
    except CallError, ClaimLost:
        await asyncio.Event().wait()


def with_the_old_deadline(original, renewal, *args):
    deadline = renewal.deadline
    original(renewal, *args)
    renewal.deadline = deadline


async def always_succeeding(original, *args):
    await original(*args)
    return True


async def waiting_out_the_timeout(original, watch):
    try:
        await original(watch)
    except ClientClosed:
        await asyncio.sleep(watch._options.timeout_seconds)
        raise not_sent() from None


def without_releasing(original, core, error):
    original(core, error)
    return [], []


def beginning_again(_, runtime, flow, then):
    """Let a cluster ID check call ``begin()``, which raises if the client has just been closed."""
    runtime.in_background(lambda: then(runtime.run(flow)))


def dropping_unsent(_, shared, is_blocked):
    shared._unsent = b""


def unless_ejected(original, liveness):
    if not getattr(liveness, "is_ejected", False):  # the constructor calls it too
        original(liveness)


without_a_budget = returning("client.liveness.budget.Budget.allows", value=True)

BUGS = {
    "reads_lag_by_one_revision": Bug(
        "safety.linearizable",
        all_of(has_busy_keys, reads),
        wrapping("AsyncNamespace.get_prefix", at_the_previous_revision),
    ),
    "batched_responses_are_swapped": Bug(
        "safety.linearizable",
        all_of(reads, lambda _, app: app.batch_reads),
        wrapping("client.interceptors.read_batching._split", lambda split, txn: split(txn)[::-1]),
    ),
    "scan_is_not_pinned": Bug(
        "safety.scan",
        uses("scan"),
        wrapping("client.streams.scan.Scan.next", at_the_latest_revision),
    ),
    "bulk_read_is_not_pinned": Bug(
        "safety.scan",
        uses("bulk_read"),
        forcing("client.operations.bulk._read_batch", revision=0),
    ),
    "bulk_write_drops_a_key": Bug(
        "safety.bulk",
        uses("bulk"),
        wrapping(
            "AsyncNamespace.put_many",
            lambda put, kv, items, **options: put(kv, [*items.items()][1:], **options),
        ),
    ),
    "unknown_outcome_is_not_sent": Bug(
        "safety.not_applied",
        all_of(writes_often, suffers("slow_disk", "pause", seconds=8)),
        wrapping("AsyncNamespace.put", raising(OutcomeUnknown, not_sent)),
    ),
    "unsafe_writes_are_retried": Bug(
        "safety.once",
        all_of(writes_often, suffers("slow_disk", "pause", seconds=8)),
        wrapping("AsyncNamespace.put", retrying),
    ),
    "a_404_means_not_forwarded": Bug(
        "safety.once",
        all_of(writes_unguarded, suffers("lose_responses", variant="404")),
        forcing("client.interceptors.tracker.classify", is_write=False),
        seeds=MISLEADING_SEEDS,
    ),
    "timeout_is_too_long": Bug(
        "safety.timeout", all_of(balances, is_isolated), configuring(timeout=6)
    ),
    "transport_error_escapes": Bug(
        "safety.crash",
        all_of(writes_often, is_isolated),
        wrapping("AsyncNamespace.put", raising(NotSent, OSError)),
    ),
    "watch_drops_events": Bug(
        "safety.watch", uses("watch"), wrapping("AsyncWatch.batches", without_some_batches)
    ),
    "outage_ends_a_watch": Bug(
        "safety.watch_error",
        all_of(uses("watch"), is_isolated),
        forcing("AsyncNamespace.watch_prefix", max_outage=1),
    ),
    "watch_never_resumes": Bug(
        "recovery.watch",
        all_of(uses("watch"), is_isolated),
        wrapping("AsyncWatch.batches", until_a_silence),
    ),
    "lease_is_trusted_for_two_ttls": Bug(
        "safety.lease",
        all_of(uses("leased_key"), suffers("black_hole", "pause_clients", on_all=True)),
        wrapping("client.lease.renewal.Renewal.record_response", with_two_ttls),
    ),
    "key_ttl_is_ignored": Bug(
        "safety.ttl", uses("key_ttl"), forcing("AsyncNamespace.put", ttl=None)
    ),
    "renewals_are_not_counted": Bug(
        "liveness.lease",
        all_of(uses("lease"), balances),
        wrapping("client.lease.renewal.Renewal.record_response", with_the_old_deadline),
    ),
    "lock_admits_two": Bug(
        "safety.lock",
        lambda plan, _: sum("lock" in app.recipes for app in plan.apps) > 1,
        with_limit(2),
    ),
    "condition_is_relative": Bug(
        "safety.condition",
        uses("fenced_lock"),
        wrapping("client.operations.compare.Compare._key_in", lambda _, compare, __: compare.key),
    ),
    "condition_accepts_a_missing_key": Bug(
        "safety.fence",
        uses("fencing"),
        wrapping(
            "client.aio.claim.still_held",
            lambda _, __, key, fence: create_revision(key) < fence + 1,
        ),
    ),
    "holder_ignores_its_key": Bug(
        "safety.eviction",
        uses("eviction"),
        returning("client.aio.key_deletion.KeyDeletion.start"),
        returning("client.core.claim_checks.ClaimChecks.add"),
    ),
    "waiter_leaves_its_claim": Bug(
        "safety.withdrawal", uses("withdrawal"), skipping("client.aio.claim_key.ClaimKey.delete")
    ),
    "election_admits_two": Bug("safety.election", uses("election"), with_limit(2)),
    "observer_misses_proclamations": Bug(
        "safety.observer",
        uses("observer"),
        wrapping("client.recipes.election_state._version", lambda _, kv: kv and kv.key),
    ),
    "lock_hangs_after_an_outage": Bug(
        "recovery.lock",
        all_of(uses("lock"), has_an_outage),
        wrapping("client.aio.claim.AsyncClaim._acquire", hanging_after_a_failure),
    ),
    "opening_watch_misses_close": Bug(
        "safety.close", closes, wrapping("AsyncWatch._await_creation", waiting_out_the_timeout)
    ),
    "background_flow_races_with_close": Bug(
        "safety.crash",
        all_of(closes, balances),
        wrapping("client.sync.drivers.runtime.SyncRuntime.spawn", beginning_again),
        is_blocking=True,
    ),
    "partial_write_loses_the_rest": Bug(
        "recovery.call",
        writes_often,
        wrapping(
            "client.transport.http2.shared_socket.SharedSocket._await_writable", dropping_unsent
        ),
        is_blocking=True,
    ),
    "threads_outlive_close": Bug(
        "safety.leak",
        closes,
        returning("client.sync.drivers.runtime.SyncRuntime.close_all"),
        is_blocking=True,
    ),
    "closed_call_raises_not_sent": Bug(
        "safety.close_error",
        closes,
        wrapping("AsyncNamespace.put", raising(ClientClosed, not_sent)),
    ),
    "close_releases_nothing": Bug(
        "safety.close_release",
        closes,
        wrapping("client.core.core.ClientCore.close", without_releasing),
    ),
    "claim_checks_outlive_close": Bug(
        "safety.leak", closes, returning("client.core.claim_checks.ClaimChecks.close")
    ),
    "sync_drops_a_member": Bug(
        "recovery.endpoints",
        all_of(balances, lambda _, app: app.sync_interval_seconds and not app.closes_early),
        wrapping(
            "client.operations.endpoint_discovery.choose_endpoints",
            lambda choose, *args, **kwargs: choose(*args, **kwargs)[:2],
        ),
    ),
    "an_outage_leaves_only_the_seed": Bug(
        "recovery.second_fault",
        lambda plan, app: app.has_seed_alias and plan.last_victim == 0,
        forcing(f"{_DISCOVERY}._find_problem", needs_leader=False),
        wrapping(f"{_DISCOVERY}._unused_set", lambda _, self: self._endpoint_set.configured),
        returning(f"{_DISCOVERY}._may_try", value=True),
        returning("client.operations.endpoint_discovery._Pace.advance", value=inf),
        seeds=MISLEADING_SEEDS,
    ),
    "a_busy_stream_counts_as_hung": Bug(
        "recovery.slow_response",
        lambda plan, _: plan.slow_response_seconds and plan.policy == "health_aware",
        returning("client.watch.heartbeat.Heartbeat._on_overtaken", value=True),
        returning("client.watch.heartbeat.Heartbeat.try_give_up", value=True),
        seeds=MISLEADING_SEEDS,
    ),
    "namespace_setting_is_ignored": Bug(
        "safety.namespace",
        lambda plan, app: plan.namespace and app.scope == "setting" and plan.user != "tenant",
        configuring(namespace=None),
    ),
    "campaign_hangs_after_an_outage": Bug(
        "recovery.recipe",
        all_of(uses("election"), has_an_outage),
        wrapping("client.aio.claim.AsyncClaim._acquire", hanging_after_a_failure),
    ),
    "update_ignores_conflicts": Bug(
        "safety.counter",
        uses("counter"),
        wrapping("client.aio.recipes.transaction.StmAttempt", lambda new, _: new("read_committed")),
    ),
    "transaction_commits_twice": Bug(
        "safety.transaction", uses("transaction"), wrapping("AsyncNamespace.transact", twice)
    ),
    "transaction_ignores_conflicts": Bug(
        "safety.isolation",
        uses("deposit"),
        forcing("AsyncNamespace.transact", isolation="read_committed"),
    ),
    "member_never_leaves": Bug(
        "safety.party", uses("party"), skipping("client.aio.recipes.party.AsyncParty.close")
    ),
    "semaphore_admits_three": Bug("safety.semaphore", uses("semaphore"), with_limit(3)),
    "writer_joins_a_reader": Bug("safety.read_lock", uses("read_lock"), with_limit(2)),
    "barrier_does_not_wait": Bug("safety.barrier", uses("barrier"), skipping("AsyncBarrier.wait")),
    "double_barrier_does_not_wait": Bug(
        "safety.double_barrier",
        uses("double_barrier"),
        returning("AsyncDoubleBarrier._is_listed", value=True),
    ),
    "job_is_added_twice": Bug("safety.job", uses("jobs"), wrapping("AsyncJobQueue.put", twice)),
    "priority_is_ignored": Bug(
        "safety.job_order", uses("failing_job"), forcing("AsyncJobQueue.put", priority=0)
    ),
    "max_attempts_is_off_by_one": Bug(
        "safety.dead_letter", uses("failing_job"), forcing("AsyncNamespace.queue", max_attempts=2)
    ),
    "job_delay_is_ignored": Bug(
        "safety.job_delay", uses("delayed_job"), forcing("AsyncJobQueue.put", delay=None)
    ),
    "dedup_key_is_ignored": Bug(
        "safety.job_dedup", uses("delayed_job"), forcing("AsyncJobQueue.put", dedup_key=None)
    ),
    "once_misses_the_done_key": Bug(
        "safety.scheduled_job", uses("scheduled_job"), skipping("client.aio.kv.AsyncKV.count", 0)
    ),
    "cache_ignores_deletions": Bug(
        "safety.cache",
        all_of(uses("cache"), has_busy_keys),
        forcing("client.aio.recipes.live_view.watch_after", filters=[WatchFilter.NODELETE]),
    ),
    "cache_sync_does_not_wait": Bug(
        "safety.cache_sync",
        all_of(uses("synced_cache"), has_busy_keys),
        skipping("AsyncMirror.sync"),
    ),
    "instances_are_never_removed": Bug(
        "safety.services",
        uses("service_watcher"),
        returning("client.recipes.discovery.live_instances.LiveInstances._remove"),
    ),
    "instances_are_not_protected": Bug(
        "safety.grace",
        uses("mass_expiry"),
        returning("client.recipes.discovery.live_instances.is_protected", value=False),
    ),
    "instance_registers_only_once": Bug(
        "recovery.registration",
        all_of(uses("registration"), is_isolated),
        wrapping("client.aio.recipes.presence.AsyncPresence._reconcile", hanging_after_a_failure),
    ),
    "settings_are_not_watched": Bug(
        "safety.settings", uses("settings"), returning("AsyncLiveSettings._watch_pointers")
    ),
    "canary_reaches_every_instance": Bug(
        "safety.settings",
        uses("settings"),
        forcing("AsyncNamespace.settings", labels=CANARY_LABELS),
    ),
    "publish_ignores_conflicts": Bug(
        "safety.publish", uses("publisher"), wrapping("AsyncReleases._commit", always_succeeding)
    ),
    "monotonic_reads_are_off": Bug(
        "safety.monotonic", all_of(uses("read_back"), balances), tuning(monotonic_reads="off")
    ),
    "cluster_id_is_not_checked": Bug(
        "safety.cluster",
        all_of(balances, suffers("wipe", variant="stray", seconds=8)),
        wrapping(
            "balancers.health_aware.balancer.Safeguards", lambda new, _, *rest: new(False, *rest)
        ),
    ),
    "leader_change_fails_writes": Bug(
        "liveness.call",
        all_of(writes_often, balances, suffers("rolling_restart", "move_leader", "restore")),
        wrapping("AsyncNamespace.put", only_in_the_first_term),
    ),
    "watch_stalls_after_an_outage": Bug(
        "liveness.watch",
        all_of(uses("watch"), balances, has_an_outage),
        wrapping("AsyncWatch.batches", until_a_silence),
    ),
    "leader_transfer_fails_writes": Bug(
        "liveness.maintenance",
        all_of(writes_often, balances, suffers("rolling_restart", "move_leader")),
        wrapping("AsyncNamespace.put", only_in_the_first_term),
    ),
    "streams_ignore_goaway": Bug(
        "liveness.stop",
        all_of(balances, suffers("rolling_restart")),
        returning("client.channel.pool.Pool._review_streams"),
    ),
    "writes_never_follow_a_new_leader": Bug(
        "recovery.call",
        all_of(writes_often, suffers("kill", "stop", "rolling_restart", on_all=True)),
        wrapping("AsyncNamespace.put", only_in_the_first_term),
    ),
    "streams_are_not_checked": Bug(
        "recovery.detection", all_of(uses("watch"), balances), tuning(stream_check_interval=0)
    ),
    "ejection_is_permanent": Bug(
        "recovery.rotation",
        all_of(writes_often, balances, loses_a_member),
        wrapping("client.liveness.connection.Liveness.trust", unless_ejected),
    ),
    "writes_ignore_the_leader": Bug(
        "recovery.leader", all_of(writes_often, balances), tuning(leader_aware=False)
    ),
    "requests_are_free": Bug(
        "load.requests", all_of(balances, is_frozen), without_a_budget, seeds=OVERLOAD_SEEDS
    ),
    "trial_connections_do_not_back_off": Bug(
        "load.connections",
        all_of(is_frozen, lambda plan, _: plan.has_load_balancer and plan.policy == "health_aware"),
        returning("client.channel.spare.Spare._delay", value=0.5),
        seeds=OVERLOAD_SEEDS,
    ),
    "a_slow_login_counts_as_stuck": Bug(
        "load.logins",
        all_of(suffers("overload", variant="restart", seconds=8), lambda plan, _: plan.user),
        returning("client.interceptors.race.Race._is_stuck", value=True),
        without_a_budget,
        seeds=OVERLOAD_SEEDS,
    ),
    "client_is_impatient": Bug(
        "regret.calls",
        all_of(writes_often, balances, lambda _, app: not app.view_timeout_seconds),
        configuring(timeout=0.0005),
    ),
    "disk_stays_slow": Bug(
        "recovery.cluster",
        suffers("slow_disk", variant="slow"),
        wrapping(
            "testing.SimulatedMember.slow_disk",
            lambda slow, member, seconds: slow(member, seconds or 0.3),
        ),
    ),
    "wide_bid_ignores_its_cutoff": Bug(
        "safety.job",
        uses("job_burst"),  # any fault that delays or loses a bid makes the client send it again
        wrapping("client.recipes.job_bid.Bid.txn", without_a_cutoff),
        seeds=CONTENTION_SEEDS,
    ),
    "merged_adds_survive_a_conflict": Bug(
        "safety.counter",
        uses("add_burst"),
        wrapping("client.aio.recipes.turns.AsyncTurn._settle", ignoring_a_conflict),
        seeds=CONTENTION_SEEDS,
    ),
    **planted_leaders.BUGS,
    **planted_holders.BUGS,
}
