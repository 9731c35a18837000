"""The agreement between simulated and live runs of the failover benchmark."""

import statistics
from itertools import product
from pathlib import Path
from typing import Final

from benchmarks.support import report
from etcd_pinwheel.benchmarks.failover.live import run_live
from etcd_pinwheel.benchmarks.failover.measures import FAILURE_RATE
from etcd_pinwheel.benchmarks.failover.plan import make_plan
from etcd_pinwheel.benchmarks.failover.results import Results
from etcd_pinwheel.benchmarks.failover.simulated import run_simulated
from etcd_pinwheel.benchmarks.reporting.tables import Table

_PLAN: Final = make_plan()
FAULTS, POLICIES = _PLAN.faults, _PLAN.clients


def simulated(seeds: int) -> Results:
    """Simulate each fault and policy once per seed."""
    results = Results()
    for fault, policy, seed in product(FAULTS, POLICIES, range(seeds)):
        results.add(run_simulated(fault, [policy], seed=seed, repeat=seed))
    return results


def live(etcd: Path, repeats: int) -> Results:
    """Run each fault on a real etcd."""
    results = Results()
    for fault in FAULTS:
        for repeat in range(repeats):
            results.add(run_live(fault, POLICIES, binary=etcd, repeat=repeat))
    if results.missing:
        raise RuntimeError(f"a live run failed: {results.missing[0]}")
    return results


def table(in_simulation: Results, on_etcd: Results, repeats: int) -> Table:
    """Compare the median failure rates."""

    def cell(fault: str, policy: str) -> str:
        rates = (FAILURE_RATE.values(each.of(fault, policy)) for each in (in_simulation, on_etcd))
        predicted, observed = map(statistics.median, rates)
        return f"{predicted - observed:+z.1f}"

    rows = [
        (f"`{policy.name}`", *(cell(fault.name, policy.name) for fault in FAULTS))
        for policy in POLICIES
    ]
    header = ("Policy", *(fault.title for fault in FAULTS))
    note = f"Medians of {report.counted(repeats, 'run')}."
    return Table("Failed requests: simulated minus live, in percentage points", header, rows, note)
