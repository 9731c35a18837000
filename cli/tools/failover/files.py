"""The results of a failover run as the benchmark's chart and JSON. Needs the ``bench`` extra."""

from dataclasses import replace
from pathlib import Path
from typing import Final

from ....benchmarks.failover.chart import CHART_FILE, draw_chart
from ....benchmarks.failover.clients import ClientSpec
from ....benchmarks.failover.export import (
    RESULTS_FILE,
    describe_machine,
    prepare_output,
    save_results,
)
from ....benchmarks.failover.plan import Plan
from ....benchmarks.failover.recording import GET, PUT, Recording
from ....benchmarks.failover.results import Outcome, Results
from ....benchmarks.failover.scenario import Scenario, Workload
from ....benchmarks.failover.validity import starvation
from ...output import stderr
from . import load

FAULT_NAME: Final = "manual"


class ResultFiles:
    """The files of one run. The constructor raises OSError if the directory is not writable."""

    def __init__(self, directory: Path, plan: load.Plan) -> None:
        prepare_output(directory)
        self._directory, self._plan = directory, plan
        self._machine = describe_machine()

    def save(self, measured: load.Results) -> dict[str, Path | None]:
        """Write the files, and return their paths by title."""
        seconds, writes = min(measured.seconds, self._plan.seconds), self._plan.writes
        workload = Workload(self._plan.rate * (1 + writes), seconds, write_ratio=writes / 2)
        scenario = Scenario(FAULT_NAME, "Your cluster", workload=workload)
        # The other settings stay out of the files, because they include credentials.
        clients = [ClientSpec(name, {"balancer": name}) for name in self._plan.balancers]
        plan, results = Plan([scenario], clients, server="external", is_external=True), Results()
        for name in self._plan.balancers:
            run = _outcome(name, measured, seconds)
            if reason := starvation(run.recording):
                results.add_invalid(run, reason)
                stderr.notice(f"The chart shows {name} as not measured: {reason}.")
            else:
                results.outcomes.append(run)
        raw = self._directory / RESULTS_FILE
        return {
            "Raw results": save_results(plan, results, [], self._machine, raw),
            "Chart": draw_chart(plan, results, self._directory / CHART_FILE),
        }


def _outcome(balancer: str, measured: load.Results, seconds: float) -> Outcome:
    """Convert one client's requests. The time of the fault is unknown, so the whole run counts."""
    calls = [
        replace(call, kind=kind)
        for own_kind, kind in ((load.WRITE, PUT), (load.READ, GET))
        for call in measured.calls.get((balancer, own_kind), ())
    ]
    late_starts = measured.late_starts[balancer]
    return Outcome(
        FAULT_NAME,
        balancer,
        repeat=0,
        injected_at=0.0,
        recovered_at=seconds,
        seconds=seconds,
        faulted="",
        members=(),
        recording=Recording(calls, latest_start=measured.late_seconds, late_starts=late_starts),
    )
