"""The random search draws every ingredient, shrinks plans and detects planted safety bugs."""

import asyncio
from dataclasses import replace

import pytest

from etcd_pinwheel import AsyncClient, AsyncJobQueue, AsyncMirror, AsyncWatch, NotSent
from etcd_pinwheel.client.interceptors import Code
from tests.support.search import __main__ as command
from tests.support.search.faults import KINDS
from tests.support.search.plan import FIRST_COMBINED_SEED, App, Fault, Plan, draw
from tests.support.search.properties import check
from tests.support.search.proxies import PROXIES
from tests.support.search.recipes import RECIPES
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


def test_client_with_every_recipe_survives_a_leader_kill():
    app = App("c1", retry="exactly_once", recipes=tuple(RECIPES))
    record = run(
        Plan(0, user="app", namespace="tenant/", apps=(app,), faults=(Fault("kill", 2, 3),))
    )
    assert check(record) == []
    seen = record.apps[app]
    assert all([seen.calls, seen.cache, seen.locks, seen.jobs_done, seen.failover_seconds])
    assert len({period.leader for period in record.oracle.periods(app)} - {None}) > 1


def test_seeds_draw_every_kind_of_fault_and_recipe():
    plans = [draw(FIRST_COMBINED_SEED + number) for number in range(100)]
    assert {plan.proxy for plan in plans} == set(PROXIES)
    assert {fault.kind for plan in plans for fault in plan.faults} == set(KINDS)
    assert {name for plan in plans for app in plan.apps for name in app.recipes} == set(RECIPES)
    assert {len(plan.faults) for plan in plans} == {1, 2, 3}


def test_shrinking_keeps_only_what_the_failure_needs():
    def fails(plan):
        has_pause = any(fault.kind == "pause" and 1 in fault.targets for fault in plan.faults)
        return has_pause and plan.user and any("lock" in app.recipes for app in plan.apps)

    faults = Fault("kill", 1, 2), Fault("pause", 3, 4, (0, 1, 2)), Fault("compact", 5, 6)
    plan = replace(small_plan(*RECIPES), user="root", access="dns", faults=faults)
    assert shrink(plan, fails) == Plan(
        0, user="root", apps=(App("c2", recipes=("lock",)),), faults=(Fault("pause", 3, 4, (1,)),)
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
    assert "[NEW] safety.once" in capsys.readouterr().out


def test_applied_write_that_is_reported_as_not_sent_is_detected(plant):
    @plant(AsyncClient)
    async def put(original, key, value, **kwargs):
        result = await original(key, value, **kwargs)
        if value.startswith(b"c1"):
            raise NotSent("planted", code=Code.UNAVAILABLE)
        return result

    assert broken_rules() >= {"safety.not_applied", "liveness.call", "recovery.call"}


def test_stale_read_is_detected(plant):
    results = {}

    @plant(AsyncClient)
    async def get_prefix(original, prefix, **kwargs):
        return results.setdefault(prefix, await original(prefix, **kwargs))

    assert broken_rules() == {"safety.linearizable"}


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
