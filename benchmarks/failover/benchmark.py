"""Run a plan, print its results and save them."""

import time
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime
from math import inf
from pathlib import Path
from textwrap import fill
from typing import Final

from rich.console import Console

from ...base.text.escaping import escape_message
from ...server_stub.faults import Kind
from ...server_stub.simulation.capacity import Capacity
from ..reporting import hardware
from . import claim_tables, fleet_measures, observations
from .chart import CHART_FILE, draw_chart
from .clients import ClientSpec
from .comparison import comparison_table, label, measured
from .export import RESULTS_FILE, describe_machine, prepare_output, save_results
from .fleet_charts import FLEET_CHART_FILE, draw_fleet_chart, terminal_chart
from .focus import focus_tables
from .plan import Plan
from .progress import Progress, rough_time
from .random_report import save_schedule, totals_table, worst_schedule
from .results import Results
from .run import not_measured, run_fault
from .scenario import Scenario
from .schema import is_visible
from .thresholds import threshold_checks
from .timelines import draw_timelines
from .validity import sustainable_rate
from .verdicts import Finding, Verdict, findings

COLUMNS: Final = 80
EXIT_PROBLEM: Final = 1
EXIT_THRESHOLD: Final = 3
DETAILS_FILE: Final = "claims.md"


class Benchmark:
    """One execution of a plan.

    Args:
        plan: What to run.
        output: The directory for the chart and the raw results. By default, a new one in
            ``results/``.
    """

    def __init__(self, plan: Plan, output: Path | None = None) -> None:
        self.plan = plan
        self.output = output or Path("results", f"failover-{datetime.now():%Y%m%d-%H%M%S}")
        self._is_new_directory = not self.output.exists()
        self.results = Results()
        self._finished_runs = 0
        self.machine = describe_machine()
        # Policy names and error messages are not rich markup.
        self._console = Console(markup=False, emoji=False, highlight=False)
        self._console.width = min(self._console.width, COLUMNS)

    def run(self, time_limit_seconds: float = inf) -> int:
        """Run the plan and report the results, even if it is interrupted.

        Args:
            time_limit_seconds: A run that would end later than this is not started.

        Returns:
            The exit code: 1 if a run could not be measured or failed its audit, 3 if a threshold
            was exceeded, and otherwise 0.

        Raises:
            KeyboardInterrupt: After the finished runs have been reported.
            OSError: The output directory is not writable.
        """
        prepare_output(self.output)
        self._introduce()
        try:
            self._measure(time_limit_seconds)
        except KeyboardInterrupt:
            self._print(
                f"\nInterrupted. {self._finished_runs} of {len(self.plan.runs)} runs finished."
            )
            self.report()
            raise
        return self.report()

    def report(self) -> int:
        """Print and save the results so far, and return the exit code."""
        plan, results = self.plan, self.results
        found = findings(plan, results) if plan.checks_claims else []
        if results.outcomes:
            if plan.checks_claims:
                self._show_claims(found)
            elif plan.is_random:
                self._show_schedules()
            else:
                self._show_comparison(plan)
            self._print(f"\n{observations.audit_summary(results.outcomes)}")
            if late := observations.overload(results.outcomes):
                self._print(f"Warning: {late}. The machine was overloaded, which adds latency.")
        if checks := threshold_checks(plan, results):
            self._print("\nThresholds", style="bold")
        for check in checks:
            self._print(f"  {check}", indent="    ", style=None if check.passed else "red")
        has_problems = self._show_problems()
        self._save(found)
        if has_problems:
            return EXIT_PROBLEM
        return 0 if all(check.passed for check in checks) else EXIT_THRESHOLD

    def _introduce(self) -> None:
        plan = self.plan
        seconds = sum(plan.seconds_for(scenario) for _, scenario in plan.runs)
        runs = f"{len(plan.runs)} runs, each" if len(plan.runs) > 1 else "1 run"
        self._print(
            f"Failover benchmark: {runs} on a {'simulated' if plan.is_simulated else 'new'} "
            f"cluster of {plan.server} ({plan.describe_clusters()}). "
            f"Estimated time: {rough_time(seconds)}."
        )
        if not plan.is_simulated and any(len(plan.groups(each)) > 1 for each in plan.faults):
            self._print("Where policies could change each other's results, they run in turn.")
        if plan.is_simulated and plan.faults[0].is_fleet:
            self._print(
                f"Each member has {Capacity.cores} simulated cores, and etcd's CPU costs for "
                "requests, logins and handshakes."
            )
        elif plan.is_simulated and any(scenario.cluster.tls for scenario in plan.faults):
            self._print("TLS cannot be simulated, so the connections are in plaintext.")
        if plan.is_simulated and any(
            s.has(Kind.RESTART, Kind.ROLLING_RESTART) for s in plan.faults
        ):
            self._print("Simulated members start instantly, so a live restart can cost more.")
        if plan.config:
            self._print(
                f"Every policy uses the settings in {plan.config}, except for its endpoints, "
                "proxy, TLS and credentials."
            )

    def _measure(self, time_limit_seconds: float) -> None:
        plan = self.plan
        deadline = time.monotonic() + time_limit_seconds
        progress = Progress(self._console, [plan.seconds_for(each) for _, each in plan.runs])
        for repeat, scenario in plan.runs:
            with progress.run(scenario.title):
                for clients in plan.groups(scenario):
                    results = self._run_until_valid(scenario, clients, repeat, deadline)
                    is_first = not self.results.outcomes
                    self.results.add(results)
                    if results.invalid and is_first:  # after a valid run, it is only a stall
                        self._print("Stopping, because this machine cannot sustain the load.")
                        return
            self._finished_runs += 1

    def _run_until_valid(
        self, scenario: Scenario, clients: Sequence[ClientSpec], repeat: int, deadline: float
    ) -> Results:
        results = self._run(scenario, clients, repeat, deadline)
        # A laptop's brief stall should not cost the result. Any other error is final.
        if not results.invalid or len(results.invalid) < len(results.missing):
            return results
        _, reason = results.invalid[0]
        self.results.invalid += results.invalid + [(run, reason) for run in results.outcomes]
        self._print(f"Repeating the run, because {reason}.")
        return self._run(scenario, clients, repeat, deadline)

    def _run(
        self, scenario: Scenario, clients: Sequence[ClientSpec], repeat: int, deadline: float
    ) -> Results:
        plan = self.plan
        if time.monotonic() + plan.seconds_on_cluster(scenario, clients) > deadline:
            return not_measured(scenario, clients, repeat, "time limit reached")
        return run_fault(scenario, clients, binary=plan.binary, repeat=repeat, seed=plan.seed)

    def _show_comparison(self, plan: Plan) -> None:
        with_requests = [each for each in measured(plan, self.results) if each[0].has_requests]
        if with_requests:
            self._console.print("", comparison_table(plan, self.results))
            self._print(f"\n{observations.method(plan)}", style="dim")
        for fault, by_client in with_requests:
            runs = [run for each in by_client.values() for run in each]
            election = observations.election(runs)
            self._print(f"\n{fault.title}" + (f" ({election})" if election else ""), style="bold")
            for client, outcomes in by_client.items():
                if outcomes:
                    line = f"  {label(client)}: {observations.requests(outcomes)}"
                    self._print(line, indent="    ")
        for table in focus_tables(plan, self.results):
            self._console.print("", table)
        for fault, by_client in with_requests:
            if fault.is_fleet:
                self._print(f"\n{fleet_measures.METHOD}", style="dim")
                self._console.print()
                self._console.print(terminal_chart(by_client, self._console))
        runs = [run for run in self.results.outcomes if run.fault in {f.name for f in plan.faults}]
        for operation in observations.skipped_operations(runs):
            self._print(f"\nWarning: {operation}", indent="  ")

    def _show_schedules(self) -> None:
        self._console.print("", totals_table(self.plan, self.results))
        self._print(f"\nThe worst schedule for {self.plan.judged[0]}:", style="bold")
        self._show_comparison(self._worst_plan())

    def _worst_plan(self) -> Plan:
        return replace(self.plan, faults=[worst_schedule(self.plan, self.results)])

    def _show_problems(self) -> bool:
        """Print the reasons for exit code 1, and return whether there are any."""
        missing = self.results.missing
        tracebacks = {run.client: run.traceback for run in reversed(missing) if run.traceback}
        for client, traceback in tracebacks.items():
            self._print(f"\n{client} raised an exception:", style="bold")
            self._console.print(escape_message(traceback), soft_wrap=True)
        problems = observations.problems(self.plan, self.results)
        for problem in problems:
            self._print(f"Error: {problem}", indent="  ", style="red")
        if {run.reason for run in missing} & {reason for _, reason in self.results.invalid}:
            self._print(self._overload_advice())
        return bool(problems)

    def _overload_advice(self) -> str:
        scenario = self.plan.faults[0]
        if scenario.is_fleet:
            return (
                f"This machine cannot run {scenario.workload.clients:,} clients next to the "
                "members. Lower workload.clients or --rate, close other programs, or try "
                "--simulate."
            )
        rate = sustainable_rate([run for run, _ in self.results.invalid], scenario.workload.rate)
        return (
            f"The usual cause is an overloaded machine. Try --rate {rate} or --simulate, close "
            "other programs, or run fewer policies with --balancer."
        )

    def _show_claims(self, found: list[Finding]) -> None:
        self._console.print("", claim_tables.summary_table(found).rich())
        for finding in found:
            if finding.verdict is Verdict.NOT_MET:
                self._print(f"\n{finding.explanation()}")

    def _save(self, found: list[Finding]) -> None:
        plan, results = self.plan, self.results
        if not results.outcomes and not results.missing:
            if self._is_new_directory:
                self.output.rmdir()
            return
        raw = self.output / RESULTS_FILE
        paths = {"Raw results": save_results(plan, results, found, self.machine, raw)}
        if plan.is_random:
            plan = self._worst_plan()
            paths["Scenario"] = save_schedule(plan, plan.faults[0], self.output)
        if chart := draw_chart(plan, results, self.output / CHART_FILE):
            paths["Chart"] = chart
        if chart := draw_fleet_chart(plan, results, self.output / FLEET_CHART_FILE):
            paths["Fleet chart"] = chart
        if plan.checks_claims and results.outcomes:
            paths["Details"] = self.output / DETAILS_FILE
            details = claim_tables.details(plan, results, found)
            machine = hardware.facts_in_words(self.machine)
            paths["Details"].write_text(f"{details}\n{machine}\n", "utf-8")
            draw_timelines(plan, results, self.output)
        self._console.print()
        for title, path in paths.items():
            self._console.print(f"{title + ':':<13}{path}", soft_wrap=True)

    def _print(self, text: str, *, indent: str = "", style: str | None = None) -> None:
        """Print a paragraph, after a blank line if it starts with a newline."""
        printable = "".join(char if is_visible(char) else " " for char in text.lstrip("\n"))
        wrapped = fill(
            printable,
            self._console.width,
            subsequent_indent=indent,
            break_long_words=False,
            break_on_hyphens=False,
        )
        self._console.print("\n" * text.startswith("\n") + wrapped, style=style, soft_wrap=True)
