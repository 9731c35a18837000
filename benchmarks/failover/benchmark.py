"""Run a plan, print its results and save them."""

from __future__ import annotations

import json
import tempfile
import time
from datetime import datetime
from math import inf
from pathlib import Path
from textwrap import fill
from typing import Final

from rich.console import Console

from ... import __version__
from ..reporting import hardware
from . import claim_tables, observations
from .chart import draw_chart
from .comparison import comparison_table, label, measured
from .export import as_json
from .focus import focus_tables
from .plan import Plan
from .progress import Progress, rough_time
from .results import Results
from .run import not_measured, run_fault
from .timelines import draw_timelines
from .verdicts import Finding, Verdict, findings

COLUMNS: Final = 80
RESULTS_FILE: Final = "results.json"
CHART_FILE: Final = "failover.svg"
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
        self.machine = {**hardware.machine(), "etcd-pinwheel": __version__}
        # Policy names and error messages are not rich markup.
        self._console = Console(markup=False, emoji=False, highlight=False)
        self._console.width = min(self._console.width, COLUMNS)

    def run(self, time_limit_seconds: float = inf) -> int:
        """Run the plan and report the results, even if it is interrupted.

        Args:
            time_limit_seconds: A run that would end later than this is not started.

        Returns:
            The exit code: 1 if a run could not be measured or failed its audit, otherwise 0.

        Raises:
            KeyboardInterrupt: After the finished runs have been reported.
            OSError: The output directory is not writable.
        """
        self.output.mkdir(parents=True, exist_ok=True)
        tempfile.TemporaryFile(dir=self.output).close()  # fail now, not after the measurements
        self._introduce()
        try:
            self._measure(time_limit_seconds)
        except KeyboardInterrupt:
            finished = {(run.fault, run.repeat) for run in self.results.outcomes}
            self._print(f"\nInterrupted. {len(finished)} of {len(self.plan.runs)} runs finished.")
            self.report()
            raise
        return self.report()

    def report(self) -> int:
        """Print and save the results so far, and return the exit code."""
        found = findings(self.plan, self.results) if self.plan.checks_claims else []
        if self.results.outcomes:
            if self.plan.checks_claims:
                self._console.print()
                self._show_claims(found)
            else:
                if any(fault.has_requests for fault in self.plan.faults):
                    self._console.print()
                    self._show_comparison()
                for table in focus_tables(self.plan, self.results):
                    self._console.print()
                    self._console.print(table)
            self._print(f"\n{observations.audit_summary(self.results.outcomes)}")
            if late := observations.overload(self.results.outcomes):
                self._print(f"Warning: {late}. The machine was overloaded, which adds latency.")
        problems = observations.problems(self.plan, self.results)
        for problem in problems:
            self._print(f"Error: {problem}", indent="  ", style="red")
        self._save(found)
        return 1 if problems else 0

    def _introduce(self) -> None:
        plan = self.plan
        seconds = sum(plan.seconds_for(fault) for _, fault in plan.runs)
        runs = f"{len(plan.runs)} runs, each" if len(plan.runs) > 1 else "1 run"
        self._print(
            f"Failover benchmark: {runs} on a new three-member cluster of {plan.server}. "
            f"Estimated time: {rough_time(seconds)}."
        )
        if plan.config:
            self._print(
                f"Every policy uses the settings in {plan.config}, except for its endpoints, "
                "proxy, TLS and credentials."
            )

    def _measure(self, time_limit_seconds: float) -> None:
        plan = self.plan
        deadline = time.monotonic() + time_limit_seconds
        progress = Progress(self._console, [plan.seconds_for(fault) for _, fault in plan.runs])
        for repeat, fault in plan.runs:
            with progress.run(fault.title):
                if time.monotonic() + plan.seconds_for(fault) > deadline:
                    results = not_measured(fault, plan.clients, repeat, "time limit reached")
                else:
                    results = run_fault(
                        fault,
                        plan.clients,
                        binary=plan.binary,
                        repeat=repeat,
                        every_ms=plan.every_ms,
                    )
                self.results.add(results)

    def _show_comparison(self) -> None:
        plan = self.plan
        self._console.print(comparison_table(plan, self.results))
        timeout = max(client.timeout_seconds for client in plan.clients)
        rate = (1 + plan.clients[0].reads) * 1000 / plan.every_ms
        notes = [
            f"Measured while the fault lasts, at {rate:g} requests per second "
            f"with a {timeout:g} s timeout. Latency includes failed requests. An outage is a "
            f"period without a successful request. Slow means {observations.SLOW}."
        ]
        if any(fault.reads_serializably for fault in plan.faults):
            notes.append("Serializable gets, where a fault has them, are in addition to that rate.")
        if any(fault.compares_members for fault in plan.faults):
            notes.append("In zone runs, half of the requests go to the members directly.")
        if plan.repeats > 1:
            notes.append("The table shows medians, and the counts below are totals of all repeats.")
        if any(client.is_configured for client in plan.clients):
            notes.append("* marks the policy that your configuration selects.")
        self._print(f"\n{' '.join(notes)}", style="dim")
        for fault, by_client in measured(plan, self.results):
            if not fault.has_requests:
                continue
            election = observations.election([run for each in by_client.values() for run in each])
            self._print(f"\n{fault.title}" + (f" ({election})" if election else ""), style="bold")
            for client, outcomes in by_client.items():
                if outcomes:
                    line = f"  {label(client)}: {observations.requests(outcomes)}"
                    self._print(line, indent="    ")

    def _show_claims(self, found: list[Finding]) -> None:
        self._console.print(claim_tables.summary_table(found).rich())
        for finding in found:
            if finding.verdict is Verdict.NOT_MET:
                self._print(f"\n{finding.explanation()}")

    def _save(self, found: list[Finding]) -> None:
        plan, results = self.plan, self.results
        if not results.outcomes and not results.missing:
            if self._is_new_directory:
                self.output.rmdir()
            return
        paths = {"Raw results": self.output / RESULTS_FILE}
        content = as_json(plan, results, found, self.machine)
        paths["Raw results"].write_text(json.dumps(content, default=str) + "\n")
        if chart := draw_chart(plan, results, self.output / CHART_FILE):
            paths["Chart"] = chart
        if plan.checks_claims and results.outcomes:
            paths["Details"] = self.output / DETAILS_FILE
            paths["Details"].write_text(claim_tables.details(plan, results, found), "utf-8")
            draw_timelines(plan, results, self.output)
        self._console.print()
        for title, path in paths.items():
            self._console.print(f"{title + ':':<13}{path}", soft_wrap=True)

    def _print(self, text: str, *, indent: str = "", style: str | None = None) -> None:
        """Print a paragraph, after a blank line if it starts with a newline."""
        printable = "".join(char if char.isprintable() else " " for char in text.lstrip("\n"))
        wrapped = fill(
            printable,
            self._console.width,
            subsequent_indent=indent,
            break_long_words=False,
            break_on_hyphens=False,
        )
        self._console.print("\n" * text.startswith("\n") + wrapped, style=style, soft_wrap=True)
