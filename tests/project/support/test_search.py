"""The random search draws every ingredient, shrinks plans and detects planted safety bugs."""

import asyncio
import hashlib
from contextlib import suppress
from dataclasses import replace
from itertools import islice, product

import pytest

from etcd_pinwheel import AsyncClient, AsyncJobQueue, AsyncMirror, AsyncWatch, NoSpace, NotSent
from etcd_pinwheel.client.interceptors import Code
from tests.support.search import __main__ as command
from tests.support.search import load, planted_holders, runner
from tests.support.search.faults import KINDS
from tests.support.search.plan import (
    FIRST_CONTENTION_SEED,
    FIRST_FEATURE_SEED,
    FIRST_HOLDER_SEED,
    FIRST_LEADER_SEED,
    App,
    Plan,
    PlannedFault,
    blocking_seeds,
    draw,
)
from tests.support.search.planted import BUGS
from tests.support.search.planting import configuring, suitable_plans
from tests.support.search.properties import check, violations_of
from tests.support.search.proxies import PROXIES
from tests.support.search.recipes import RECIPES
from tests.support.search.record import Violation
from tests.support.search.report import Report, Result, examine, is_bug
from tests.support.search.rules import RULES
from tests.support.search.runner import run
from tests.support.search.shrink import shrink


def small_plan(*recipes):
    apps = App("c1", recipes=recipes), App("c2", retry="exactly_once", recipes=recipes)
    return Plan(0, size=1, apps=apps)


def broken_rules(*recipes):
    return {violation.rule for violation in check(run(small_plan(*recipes)))}


@pytest.fixture
def plant(monkeypatch):
    """Replace a method with the function of the same name, which gets the original first."""

    def in_class(owner):
        def install(bug):
            original = getattr(owner, bug.__name__)

            def method(self, *args, **kwargs):
                return bug(original.__get__(self), *args, **kwargs)

            monkeypatch.setattr(owner, bug.__name__, method)

        return install

    return in_class


@pytest.mark.slow
def test_client_with_every_recipe_survives_a_leader_kill():
    app = App("c1", retry="exactly_once", recipes=tuple(RECIPES))
    record = run(
        Plan(0, user="app", namespace="tenant/", apps=(app,), faults=(PlannedFault("kill", 2, 3),))
    )
    assert check(record) == []
    seen = record.apps[app]
    assert all([seen.calls, seen.cache, seen.locks, seen.jobs_done, seen.failover_seconds])
    assert len({period.leader for period in record.oracle.periods(app)} - {None}) > 1


def test_seeds_draw_every_kind_of_fault_and_recipe():
    plans = [draw(FIRST_HOLDER_SEED + number) for number in range(200)]
    assert {plan.proxy for plan in plans} == set(PROXIES)
    assert {fault.kind for plan in plans for fault in plan.faults} == set(KINDS)
    assert {name for plan in plans for app in plan.apps for name in app.recipes} == set(RECIPES)
    assert {len(plan.faults) for plan in plans} == {1, 2, 3}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("seed", "variant"), [(5000053, "freeze"), (5000116, "restart"), (5000108, "slow")]
)
def test_an_overload_breaks_no_rule(seed, variant):
    plan = draw(seed)
    assert ("overload", variant) in {(fault.kind, fault.variant) for fault in plan.faults}
    assert [str(each) for each in check(run(plan))] == []


@pytest.mark.slow
def test_repeated_logins_are_detected():
    with BUGS["a_slow_login_counts_as_stuck"].planted():
        record = run(draw(5000004), faults_only=True)
    assert "load.logins" in {each.rule for each in check(record, ["load"])}


def full_store_plan(variant="quota", *, is_blocking=False):
    recipes = "leader_task", "lasting_task", "slow_job"
    apps = (
        App("c1", mix="writes", recipes=(*recipes, "waiting_take"), is_blocking=is_blocking),
        App("c2", recipes=(*recipes, "slow_lead", "waiting_instance")),
    )
    return Plan(0, size=1, apps=apps, faults=(PlannedFault("full_store", 2, 10, variant=variant),))


@pytest.mark.slow
@pytest.mark.parametrize(("variant", "is_blocking"), [("quota", False), ("in_flight", True)])
def test_a_full_store_rejects_writes_and_breaks_no_rule(variant, is_blocking):
    record = run(full_store_plan(variant, is_blocking=is_blocking))
    assert [str(each) for each in check(record)] == []
    assert record.oracle.had_alarm(5, 10)
    assert any(isinstance(call.error, NoSpace) for call in record.calls)
    assert all(record.apps[app].runs for app in record.plan.apps)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [
        "task_resigns_before_its_function_ends",
        "task_ends_after_an_error",
        "once_gives_up_on_an_alarm",
    ],
)
def test_a_leaders_bug_is_detected(name):
    plans = (replace(full_store_plan(), seed=seed) for seed in range(10))  # each draws functions
    with BUGS[name].planted():
        assert any(violations_of(run(plan), BUGS[name].rule) for plan in plans)


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("is_blocking", [False, True])
def test_a_client_that_closes_under_a_function_must_keep_its_lease(is_blocking):
    app = App("c1", 0.1, is_blocking=is_blocking, closes_early=True, closes_leaders=True)
    plan = Plan(0, size=1, apps=(app,), faults=(PlannedFault("compact", 20, 1),))
    assert [str(each) for each in check(run(plan))] == []
    with BUGS[f"{'blocking_' * is_blocking}close_revokes_under_a_function"].planted():
        assert violations_of(run(plan), "safety.resignation")


@pytest.mark.sampled(cases=1)
@pytest.mark.parametrize("name", planted_holders.BUGS)
def test_a_holders_bug_is_detected(name):
    bug = BUGS[name]
    worker = App("c1", 5, recipes=("careless_lock", "stopped_job"))
    closer = App("c1", 0.1, closes_early=True, closes_holders=True)
    app = replace(worker if bug.needs(None, worker) else closer, is_blocking=bug.is_blocking)
    plan = Plan(0, size=1, apps=(app,), faults=(PlannedFault("compact", 20, 1),))
    assert [str(each) for each in check(run(plan))] == []
    with bug.planted():
        assert violations_of(run(plan), bug.rule)


def test_a_function_may_overlap_its_successor_after_its_lease_has_expired():
    apps = tuple(App(f"c{n + 1}", zone=n, recipes=("lasting_task",)) for n in range(2))
    faults = tuple(PlannedFault("pause_clients", 2 + 12 * n, 10, (n % 2,)) for n in range(3))
    record = run(Plan(0, size=1, apps=apps, faults=faults))
    assert check(record) == []
    pairs = product(*(record.apps[app].runs for app in apps))
    assert any(one.start < other.end and other.start < one.end for one, other in pairs)


@pytest.mark.parametrize(
    ("others", "share"),
    [
        ({}, 6 / 4),
        ({load.RESPONSES: [20.5]}, 4 / 3),
        ({load.CALLS: [19, 19]}, 6 / 6),
        ({load.CALLS: [1, 1]}, 6 / 4),
        ({load.OPENED: [0, 19]}, 6 / 6),
        ({load.OPENED: [0, 1], load.CLOSED: [2]}, 6 / 4),
    ],
    ids=["alone", "response", "calls", "old calls", "two clients", "closed client"],
)
def test_a_bound_applies_to_the_worst_interval(others, share):
    times = {load.OPENED: [0], load.REQUESTS: [5, 20, 20, 21, 21, 22, 22], **others}
    traffic = {("c1", kind): each for kind, each in times.items()}
    bound = load.Bound(load.REQUESTS, burst=2, per_second=1, per_call=1, in_silence=True)
    assert load.peak(traffic, "c1", bound)[0] == share


def test_earlier_seeds_keep_their_plans(capsys):
    for seed in [*range(0, 100_000, 997), FIRST_FEATURE_SEED - 1]:
        command._print_plan(draw(seed))  # omits the fields that have their default
    assert hashlib.sha256(capsys.readouterr().out.encode()).hexdigest()[:16] == "8024a78394876ea1"


def test_seeds_before_the_leaders_keep_their_plans(capsys):
    for seed in [*range(FIRST_FEATURE_SEED, FIRST_LEADER_SEED, 49_999), FIRST_LEADER_SEED - 1]:
        command._print_plan(draw(seed))
    assert hashlib.sha256(capsys.readouterr().out.encode()).hexdigest()[:16] == "7d71b90f1a33c6be"


def test_seeds_before_the_bursts_keep_their_plans(capsys):
    for seed in [*range(FIRST_LEADER_SEED, FIRST_CONTENTION_SEED, 9999), FIRST_CONTENTION_SEED - 1]:
        command._print_plan(draw(seed))
    assert hashlib.sha256(capsys.readouterr().out.encode()).hexdigest()[:16] == "2be8e6c35af52e11"


def test_seeds_before_the_holders_keep_their_plans(capsys):
    for seed in [*range(FIRST_CONTENTION_SEED, FIRST_HOLDER_SEED, 9999), FIRST_HOLDER_SEED - 1]:
        command._print_plan(draw(seed))
    assert hashlib.sha256(capsys.readouterr().out.encode()).hexdigest()[:16] == "d99e8cacce98b58b"


@pytest.mark.slow
def test_about_half_of_the_plans_and_their_applications_are_blocking():
    plans = [draw(seed) for seed in islice(blocking_seeds(0), 100)]
    assert 160 < plans[-1].seed - FIRST_FEATURE_SEED < 240
    assert all(plan.has_blocking_app for plan in plans)
    apps = [app for plan in plans for app in plan.apps]
    assert 0.4 < sum(app.is_blocking for app in apps) / len(apps) < 0.6
    assert sum(app.is_blocking and app.closes_early for app in apps) > 60


def test_every_rule_has_a_planted_bug():
    assert {bug.rule for bug in BUGS.values()} == set(RULES)


def test_every_planted_bug_still_applies_and_has_several_plans():
    for name, bug in BUGS.items():
        with bug.planted():
            assert len(suitable_plans(bug)) >= 5, name


@pytest.mark.parametrize(
    ("rule", "faults", "is_permanent", "expected"),
    [
        ("safety.once", 3, False, True),
        ("load.logins", 3, False, True),
        ("liveness.call", 1, False, True),
        ("recovery.call", 2, True, True),
        ("recovery.call", 2, False, False),
    ],
)
def test_only_temporary_violations_under_several_faults_are_tolerated(
    rule, faults, is_permanent, expected
):
    plan = Plan(0, faults=(PlannedFault("kill", 1, 2),) * faults)
    assert is_bug(plan, Violation(rule, None, 0, "", is_permanent)) is expected


@pytest.mark.parametrize(("seeds", "allowed"), [(10, 1), (399, 1), (1000, 5)])
def test_rate_of_violations_is_limited(seeds, allowed):
    def passes(count):
        violations = [{"liveness.call": ""} if seed < count else {} for seed in range(seeds)]
        return Report(
            Result(0, each, is_bug=False, regret={}, cpu_seconds=0) for each in violations
        ).has_passed

    assert passes(allowed)
    assert not passes(allowed + 1)


@pytest.mark.slow
def test_regret_shows_wins_and_losses():
    def regret(fault):
        result = examine(Plan(0, apps=(App("c1", mix="reads"),), faults=(fault,)), twin_share=1)
        lines = list(Report([result]).lines())
        assert max(map(len, lines)) <= 80
        return next(int(each.split()[-1]) for each in lines if each.startswith(fault.kind))

    assert regret(PlannedFault("pause", 2, 12, (1,))) < 0
    with configuring(timeout=0.5)():
        assert regret(PlannedFault("delay", 2, 8, (0, 1, 2), "clients", 0.4)) > 0


@pytest.mark.slow
def test_jobs_report_each_seed_in_order(monkeypatch, capsys):
    monkeypatch.setattr(command, "draw", lambda seed: replace(small_plan(), seed=seed))
    assert command.main(["--first=7", "--seeds=2", "--jobs=2"]) == 0
    assert capsys.readouterr().out.startswith("seed 7: ok\nseed 8: ok\n")


def test_shrinking_keeps_only_what_the_failure_needs():
    def fails(plan):
        has_pause = any(fault.kind == "pause" and 1 in fault.targets for fault in plan.faults)
        return has_pause and plan.user and any("lock" in app.recipes for app in plan.apps)

    faults = (
        PlannedFault("kill", 1, 2),
        PlannedFault("pause", 3, 4, (0, 1, 2)),
        PlannedFault("compact", 5, 6),
    )
    plan = replace(small_plan(*RECIPES), user="root", access="dns", faults=faults)
    assert shrink(plan, fails) == Plan(
        0,
        user="root",
        apps=(App("c2", recipes=("lock",)),),
        faults=(PlannedFault("pause", 3, 4, (1,)),),
    )


def test_digests_depend_only_on_the_seed(monkeypatch, capsys):
    monkeypatch.setattr(command, "draw", lambda seed: replace(small_plan(), seed=seed % 2))
    assert command.main(["--digests", "--seeds=3"]) == 0
    first, other, again = (line.split()[1:] for line in capsys.readouterr().out.splitlines())
    assert first == again
    assert not set(first) & set(other)


def test_duplicate_write_fails_the_command(plant, monkeypatch, capsys):
    @plant(AsyncClient)
    async def put(original, *args, **kwargs):
        await original(*args, **kwargs)
        return await original(*args, **kwargs)

    monkeypatch.setattr(command, "draw", lambda _: small_plan())
    assert command.main(["--seeds=1"]) == 1
    assert "BUG\n  safety.once" in capsys.readouterr().out


def test_applied_write_that_is_reported_as_not_sent_is_detected(plant):
    @plant(AsyncClient)
    async def put(original, key, value, **kwargs):
        result = await original(key, value, **kwargs)
        if value.startswith(b"c1"):
            raise NotSent("planted", code=Code.UNAVAILABLE)
        return result

    assert broken_rules() >= {"safety.not_applied", "liveness.call", "recovery.call"}
    assert any(each.is_permanent for each in check(run(small_plan()), ["recovery"]))


def test_stale_read_is_detected(plant):
    results = {}

    @plant(AsyncClient)
    async def get_prefix(original, prefix, **kwargs):
        return results.setdefault(prefix, await original(prefix, **kwargs))

    assert broken_rules() == {"safety.linearizable", "safety.monotonic"}


def test_dropped_watch_event_is_detected(plant):
    @plant(AsyncWatch)
    async def batches(original):
        await anext(remaining := original())
        async for batch in remaining:
            yield batch

    assert broken_rules("watch") == {"safety.watch", "liveness.watch"}


def test_cache_that_lacks_a_key_is_detected(plant):
    @plant(AsyncMirror)
    def items(original):
        return list(original())[1:]

    assert broken_rules("cache") == {"safety.cache"}


def test_lock_with_two_holders_is_detected(plant):
    @plant(AsyncClient)
    def lock(original, name, **kwargs):
        return original(name, shared=True, **kwargs)

    assert broken_rules("lock") == {"safety.lock"}


@pytest.mark.parametrize("copies", [0, 3])
def test_lost_or_duplicated_job_is_detected(plant, copies):
    @plant(AsyncJobQueue)
    async def put(original, payload):
        for _ in range(copies):
            await original(payload)

    assert broken_rules("jobs") == {"safety.job"}


def test_timer_that_outlives_close_is_detected(plant):
    @plant(AsyncClient)
    async def close(original, **kwargs):
        asyncio.get_running_loop().call_later(600, print)
        await original(**kwargs)

    assert broken_rules() == {"safety.leak"}


def test_unexpected_exception_is_detected(plant):
    @plant(AsyncClient)
    async def get_prefix(*_, **__):
        raise KeyError("planted")

    assert broken_rules() == {"safety.crash"}


def test_a_gateway_applies_to_its_own_run_only(monkeypatch):
    monkeypatch.setattr("tests.support.search.world.GATEWAY_HEADER", {})
    plans = [Plan(0, size=1, proxy=proxy) for proxy in ("gateway", None, "gateway")]
    assert [bool(run(plan, faults_only=True).crash) for plan in plans] == [True, False, True]


def test_a_run_that_cannot_be_canceled_leaves_no_patch(monkeypatch):
    async def hang(*_):
        tasks.append(asyncio.current_task())
        while True:
            with suppress(asyncio.CancelledError):
                await asyncio.Event().wait()

    tasks, originals = [], (runner.CallState.error, runner.WatchableStore._publish)
    monkeypatch.setattr(runner, "_run_phases", hang)
    monkeypatch.setattr(runner, "_DEADLINE_SECONDS", 1)
    assert run(small_plan()).crash
    tasks[0]._log_destroy_pending = False  # or else asyncio logs it during a later test
    assert (runner.CallState.error, runner.WatchableStore._publish) == originals


@pytest.mark.slow
def test_a_seed_replays_without_log_handlers(monkeypatch):
    apps = (App("c1", is_blocking=True, closes_early=True, recipes=("watch", "lease")),)
    plan = Plan(0, apps=apps, faults=(PlannedFault("kill", 1, 2),))
    expected = run(plan, faults_only=True).digest()
    monkeypatch.setattr("logging.root.handlers", [])
    assert run(plan, faults_only=True).digest() == expected
