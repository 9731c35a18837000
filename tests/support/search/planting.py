"""The means to plant a bug, and to choose the plans that can expose it."""

import asyncio
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import cache
from pkgutil import resolve_name
from unittest import mock

from etcd_pinwheel.client.process import reentrancy

from .plan import (
    FIRST_CONTENTION_SEED,
    FIRST_FEATURE_SEED,
    FIRST_HOLDER_SEED,
    FIRST_LEADER_SEED,
    FIRST_MISLEADING_SEED,
    FIRST_OVERLOAD_SEED,
    draw,
)
from .properties import violations_of
from .runner import run
from .world import SearchCluster

SEEDS = range(FIRST_FEATURE_SEED, FIRST_FEATURE_SEED + 200)
MISLEADING_SEEDS = range(FIRST_MISLEADING_SEED, FIRST_MISLEADING_SEED + 200)
OVERLOAD_SEEDS = range(FIRST_OVERLOAD_SEED, FIRST_OVERLOAD_SEED + 200)
LEADER_SEEDS = range(FIRST_LEADER_SEED, FIRST_LEADER_SEED + 200)
CONTENTION_SEEDS = range(FIRST_CONTENTION_SEED, FIRST_CONTENTION_SEED + 200)
HOLDER_SEEDS = range(FIRST_HOLDER_SEED, FIRST_HOLDER_SEED + 200)
_PATCH_MODULES = {
    f"{__package__}.{name}"
    for name in ("planting", "planted", "planted_holders", "planted_leaders")
}
_draw = cache(draw)


class Bug:
    """The rule that a bug must break, the plans that can expose it, and its patches."""

    def __init__(self, rule, needs, *patches, is_blocking=False, seeds=SEEDS):
        self.rule, self.needs, self.patches, self.is_blocking = rule, needs, patches, is_blocking
        self.seeds = seeds

    @contextmanager
    def planted(self):
        with ExitStack() as stack:
            # Otherwise the blocking client would take a patch for a finalizer that interrupts it
            transparent = reentrancy._TRANSPARENT_MODULES | _PATCH_MODULES
            stack.enter_context(mock.patch.object(reentrancy, "_TRANSPARENT_MODULES", transparent))
            for patch in self.patches:
                stack.enter_context(patch())
            yield


def suitable_plans(bug):
    return [
        plan if bug.is_blocking else _without_threads(plan)
        for plan in map(_draw, bug.seeds)
        if any(bug.needs(plan, app) for app in plan.apps if app.is_blocking == bug.is_blocking)
    ]


def _without_threads(plan):
    return replace(plan, apps=tuple(replace(app, is_blocking=False) for app in plan.apps))


def attempts(bug):
    """Run the suitable plans in order, and yield each seed with whether it exposes the bug."""
    for plan in suitable_plans(bug):
        with bug.planted():
            is_found = bool(violations_of(run(plan), bug.rule))
        # A crash, and the properties other than safety, may have another cause
        if is_found and (bug.rule == "safety.crash" or not bug.rule.startswith("safety.")):
            is_found = not violations_of(run(plan), bug.rule)
        yield plan.seed, is_found


# Patches. A name is relative to etcd_pinwheel, and is resolved when the bug is planted.


def wrapping(name, wrapper):
    """Replace a function with one that gets the original as its first argument."""

    def patch():
        original = resolve_name(path := f"etcd_pinwheel.{name}")
        return mock.patch(path, lambda *args, **kwargs: wrapper(original, *args, **kwargs))

    return patch


def returning(name, value=None):
    return wrapping(name, lambda *_, **__: value)


def skipping(name, value=None):
    """Make a coroutine function return at once."""
    return wrapping(name, lambda *_, **__: asyncio.sleep(0, value))


def forcing(name, **forced):
    """Override a function's keyword arguments."""
    return wrapping(name, lambda original, *args, **kwargs: original(*args, **kwargs | forced))


def configuring(**forced):
    """Override the settings of the ``health_aware`` clients under test."""
    original = SearchCluster.settings

    def settings(world, app):
        return original(world, app) | (forced if world.plan.policy == "health_aware" else {})

    return lambda: mock.patch.object(SearchCluster, "settings", settings)


def tuning(**options):
    return configuring(balancer_options=options)


def with_limit(limit):
    """Let every lock, election and semaphore admit this many claims."""
    return forcing("client.recipes.lock_queue.LockQueue.of", limit=limit)


# Ingredients


def uses(recipe):
    return lambda _, app: recipe in app.recipes


def suffers(*kinds, variant=None, seconds=0, on_all=False):
    return lambda plan, _: any(
        fault.kind in kinds
        and variant in (None, fault.variant)
        and fault.seconds >= seconds
        and (len(fault.targets) == plan.size or not on_all)
        for fault in plan.faults
    )


def all_of(*conditions):
    return lambda plan, app: all(condition(plan, app) for condition in conditions)


def closes(_, app):
    return app.closes_early


def reads(_, app):
    return app.mix != "writes" and not app.closes_early


def writes_often(_, app):
    return app.mix != "reads" and app.interval_seconds < 0.7 and not app.closes_early


def writes_unguarded(_, app):
    return app.mix != "reads" and app.retry == "safe" and not (app.is_new or app.closes_early)


def has_busy_keys(plan, _):
    return any(writes_often(plan, app) for app in plan.apps)


def balances(plan, _):
    return plan.policy == "health_aware" and plan.size > 1 and plan.lists_members


def loses_a_member(plan, _):
    """Return whether one member stops responding or committing, while the others keep serving."""
    return any(
        fault.kind in ("pause", "black_hole", "partition", "slow_disk")
        and fault.variant != "resets"
        and len(fault.targets) == 1
        and fault.seconds >= 8
        for fault in plan.faults
    )


is_isolated = suffers("black_hole", seconds=11, on_all=True)
is_frozen = suffers("overload", variant="freeze")
has_an_outage = suffers("black_hole", "partition", "pause", "kill", "stop", seconds=8, on_all=True)
