"""The five properties together."""

import traceback

from . import liveness, load, recovery, regret, safety
from .record import Violation

PROPERTIES = {
    "safety": safety,
    "liveness": liveness,
    "recovery": recovery,
    "load": load,
    "regret": regret,
}


def check(record, names=("safety", "liveness", "recovery", "load")):
    """Return a run's violations of the named properties."""
    if error := record.crash:
        while isinstance(error, ExceptionGroup):
            error = error.exceptions[0]
        return [Violation("safety.crash", None, 0, traceback.format_exception_only(error)[0])]
    return [violation for name in names for violation in PROPERTIES[name].check(record)]


def violations_of(record, rule):
    return [each for each in check(record, [rule.partition(".")[0]]) if each.rule == rule]
