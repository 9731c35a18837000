"""The routing targets of ``health_aware``: the plan that measures them, and their table."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from etcd_pinwheel.benchmarks.failover import faults, measures
from etcd_pinwheel.benchmarks.failover.claims import Expectation
from etcd_pinwheel.benchmarks.failover.clients import with_defaults
from etcd_pinwheel.benchmarks.failover.measures import Measure
from etcd_pinwheel.benchmarks.failover.plan import Plan
from etcd_pinwheel.benchmarks.failover.results import Results
from etcd_pinwheel.benchmarks.failover.scenario import Scenario
from etcd_pinwheel.benchmarks.reporting.tables import Table

BASELINE, DEFAULT = CLIENTS = with_defaults("round_robin"), with_defaults("health_aware")


@dataclass(frozen=True)
class Target:
    """A limit for one measure under one fault."""

    fault: Scenario
    measure: Measure
    expected: Expectation
    is_relative: bool = False
    """Whether the limit applies to the ratio to ``round_robin`` in the same run."""


_NONE: Final = Expectation("none", high=0.0, every_run=True)
TARGETS: Final = (
    Target(faults.KILL_LEADER, measures.FAILED_PUT_RATE, Expectation("under 1%", high=0.99)),
    Target(faults.PAUSE_LEADER, measures.FAILED_PUT_RATE, Expectation("at most 2%", high=2.0)),
    Target(faults.PAUSE_LEADER, measures.FAILED_GET_RATE, _NONE),
    Target(faults.STALL, measures.P99, Expectation("ratio at most 0.2", high=0.2), True),
    *(
        Target(fault, measure, Expectation("at most 1.1", high=1.1))
        for fault in (faults.ZONES, faults.ZONES_FAR_LEADER)
        for measure in measures.RELATIVE_LATENCIES
    ),
    Target(faults.STALE_PARTITION, measures.BACKWARD_READS, _NONE),
    *(
        Target(
            fault,
            measures.WORST_EVENT_DELAY,
            Expectation(f"at most {seconds:g} s", high=seconds, every_run=True),
        )
        for fault, seconds in ((faults.IDLE_HANG, 3.5), (faults.IDLE_PARTITION, 6.0))
    ),
)
FAULT_NAMES: Final = tuple(dict.fromkeys(target.fault.name for target in TARGETS))


def targets_plan(plan: Plan) -> Plan:
    """Return a plan that runs the same faults with the two default clients."""
    return replace(plan, clients=CLIENTS)


def targets_table(results: Results, *, has_ranges: bool = True) -> Table:
    """Compare each measured target with its limit."""
    rows = []
    for target in TARGETS:
        measure, fault = target.measure, target.fault
        baseline, values = (measure.values(results.of(fault.name, each.name)) for each in CLIENTS)
        if not values:
            continue
        summarize = measure.median_and_range if has_ranges else measure.median
        observed, judged = summarize(values), values
        if target.is_relative:
            judged = [own / other for own, other in zip(values, baseline, strict=True)]
            observed += f"; ratio {_RATIO(judged)}" * has_ranges
        mark = "✓" if target.expected.is_met_by(judged) else "✗"
        cells = summarize(baseline), observed, f"{target.expected.text} {mark}"
        rows.append((f"{fault.title}: {measure.name[0].lower()}{measure.name[1:]}", *cells))
    return Table("", ("Measure", f"`{BASELINE.name}`", f"`{DEFAULT.name}`", "Target"), rows)


def measurements_table(results: Results) -> Table:
    """Return the medians of ``targets_table`` without the limits, for the docs."""
    table = targets_table(results, has_ranges=False)
    return Table("", table.header[:-1], [row[:-1] for row in table.rows])


_RATIO: Final[Callable[[Sequence[float]], str]] = Measure("", "x", lambda _: None).median_and_range
