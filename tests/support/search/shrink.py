"""The reduction of a failing plan to its essential faults, applications and settings."""

from dataclasses import MISSING, fields, replace


def shrink(plan, fails):
    """Simplify a plan while ``fails(plan)`` holds, until no single step is possible."""
    tried = {plan}
    while True:
        before, step = plan, 0
        # Continuing at the same step avoids retrying the earlier ones after each success
        while step < len(candidates := list(_simplifications(plan))):
            candidate = candidates[step]
            if candidate not in tried and fails(candidate):
                plan = candidate
            else:
                step += 1
            tried.add(candidate)
        if plan == before:
            return plan


def _simplifications(plan):
    yield from _without_one(plan, "faults")
    yield from _without_one(plan, "apps")
    yield from _with_one_default(plan)
    for name, simplify in (("apps", _simpler_apps), ("faults", _simpler_faults)):
        items = getattr(plan, name)
        for index, item in enumerate(items):
            for simpler in simplify(item):
                yield replace(plan, **{name: (*items[:index], simpler, *items[index + 1 :])})


def _simpler_apps(app):
    yield from _without_one(app, "recipes")
    # Another rate is no simpler, and a lower one makes a race harder to reproduce
    yield from _with_one_default(app, keep="interval_seconds")


def _simpler_faults(fault):
    if len(fault.targets) > 1:
        yield from _without_one(fault, "targets")


def _without_one(value, name):
    items = getattr(value, name)
    for index in range(len(items)):
        yield replace(value, **{name: items[:index] + items[index + 1 :]})


def _with_one_default(value, keep=None):
    for field in fields(value):
        if field.name != keep and field.default not in (MISSING, (), getattr(value, field.name)):
            yield replace(value, **{field.name: field.default})
