"""The four properties together."""

import traceback

from . import liveness, recovery, regret, safety
from .record import Violation

PROPERTIES = {"safety": safety, "liveness": liveness, "recovery": recovery, "regret": regret}


def check(record, names=tuple(PROPERTIES)):
    """Return a run's violations of the named properties."""
    if error := record.crash:
        while isinstance(error, ExceptionGroup):
            error = error.exceptions[0]
        return [Violation("safety.crash", None, 0, traceback.format_exception_only(error)[0])]
    return [violation for name in names for violation in PROPERTIES[name].check(record)]
