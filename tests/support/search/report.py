"""The verdict on a run of many seeds."""

import time
from collections import Counter, defaultdict
from typing import NamedTuple

from . import regret
from .limits import MAX_VIOLATION_RATE
from .plan import Dice
from .properties import check
from .runner import run

TWIN_SHARE = 0.2
"""The default share of the seeds that are repeated with ``round_robin``."""
_STRICT = ("safety.", "load.")
"""The properties that allow no violation."""


class Result(NamedTuple):
    """The summary of one seed, which a worker process can return."""

    seed: int
    violations: dict
    """The description of one violation of each broken rule."""
    is_bug: bool
    regret: dict
    cpu_seconds: float


def is_bug(plan, violation):
    """Return whether a violation fails the search, however rare it is."""
    return violation.rule.startswith(_STRICT) or violation.is_permanent or len(plan.faults) <= 1


def distinct(plan, violations):
    """Return the first violation of each rule, with the bugs first."""
    found = {}
    for violation in sorted(violations, key=lambda each: not is_bug(plan, each)):
        found.setdefault(violation.rule, violation)
    return found


def examine(plan, twin_share=TWIN_SHARE):
    """Run and check a plan. Whether it gets a twin does not depend on its violations."""
    start, record = time.process_time(), run(plan)
    violations, totals = check(record), {}
    if plan.policy == "health_aware" and Dice(plan.seed).chance("twin", twin_share):
        twin = regret.run_twin(record)
        violations += check(twin, names=())  # reports only a crash
        totals = {} if record.crash or twin.crash else regret.totals(record, twin)
    texts = {rule: str(each) for rule, each in distinct(plan, violations).items()}
    has_bug = any(is_bug(plan, each) for each in violations)
    return Result(plan.seed, texts, has_bug, totals, time.process_time() - start)


class Report:
    """The totals of some results."""

    def __init__(self, results):
        self._results = sorted(results, key=lambda result: result.seed)
        self._bugs = [each.seed for each in self._results if each.is_bug]
        self._degraded = [
            each.seed
            for each in self._results
            if any(not rule.startswith(_STRICT) for rule in each.violations)
        ]
        # One seed in a short run is no evidence of a higher rate
        self._allowed = max(1, int(MAX_VIOLATION_RATE * len(self._results)))

    @property
    def has_passed(self):
        return not self._bugs and len(self._degraded) <= self._allowed

    def lines(self):
        count, degraded = len(self._results), len(self._degraded)
        yield from self._regret_lines()
        cpu_seconds = sum(each.cpu_seconds for each in self._results)
        yield f"{count} seeds, {cpu_seconds / count:.1f} CPU s each"
        seeds = defaultdict(list)
        for result in self._results:
            for rule in result.violations:
                seeds[rule].append(result.seed)
        for rule in sorted(seeds):
            yield f"  {rule}: {_listed(seeds[rule])}"
        yield f"Bugs (safety, load, a single fault, no recovery): {_listed(self._bugs) or 'none'}"
        yield (
            f"Liveness and recovery: {degraded} of {count} seeds ({degraded / count:.2%}),"
            f" with {self._allowed} allowed"
        )
        yield "PASSED" if self.has_passed else "FAILED"

    def _regret_lines(self):
        totals = defaultdict(Counter)
        for result in self._results:
            for group, counts in result.regret.items():
                totals[group].update(counts, seeds=1)
        if not totals:
            return
        sampled = totals[regret.ALL, regret.ALL]["seeds"]
        yield f"Failed calls during faults, in a random sample of {sampled} seeds."
        yield "Regret is health_aware minus round_robin. A call counts for each active fault."
        row = "{:17} {:21} {:>5} {:>6} {:>12} {:>13}".format
        yield row("fault", "route", "seeds", "calls", "health_aware", "regret")
        for group, counts in sorted(totals.items(), key=_totals_last):
            excess = counts["health_aware"] - counts["round_robin"]
            yield row(
                *group, counts["seeds"], counts["calls"], counts["health_aware"], f"{excess:+}"
            )
        yield ""


def _totals_last(item):
    return [(name == regret.ALL, name) for name in item[0]]


def _listed(seeds):
    return ", ".join(map(str, seeds))
