"""Write the results of the failover benchmark into its pages in docs/benchmarks/."""

from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.client.failover_targets import CLIENTS as TARGET_CLIENTS
from benchmarks.client.failover_targets import measurements_table
from benchmarks.client.other_clients.comparison import TUNED_CLIENTV3
from benchmarks.support import pages
from benchmarks.support.headlines import Figures
from benchmarks.support.report import counted
from benchmarks.support.third_party_clients import CLIENTV3
from etcd_pinwheel.benchmarks.failover import claim_tables
from etcd_pinwheel.benchmarks.failover.benchmark import Benchmark
from etcd_pinwheel.benchmarks.failover.chart import CHART_FILE, draw_chart
from etcd_pinwheel.benchmarks.failover.clients import POLICY_NAMES, ClientSpec
from etcd_pinwheel.benchmarks.failover.faults import HANG, SILENT_FAULT_SECONDS
from etcd_pinwheel.benchmarks.failover.measures import (
    FAILURE_RATE,
    OUTAGE,
    P99,
    RECOVERY,
    Measure,
    percent,
)
from etcd_pinwheel.benchmarks.failover.plan import Plan
from etcd_pinwheel.benchmarks.failover.results import MIN_WINDOW_SECONDS, Results
from etcd_pinwheel.benchmarks.failover.verdicts import Verdict, findings
from etcd_pinwheel.benchmarks.reporting.tables import Table

MODELS: Final = {
    "pinned_multi": "clientv3-grpc1.0 (etcd 3.1): pinned, a connection to every member",
    "pinned_single": "clientv3-grpc1.7 (etcd 3.2–3.3): pinned, one connection with pings",
    "round_robin": "clientv3-grpc1.23 (etcd 3.4+): round robin with retries, plus pings",
    "health_aware": "The default: leader-aware, avoids unhealthy members",
    CLIENTV3: "The Go client, which sends no pings by default",
    TUNED_CLIENTV3: "A ping after 10 s, grpc-go's minimum, with a 1 s timeout",
}


def write_docs(benchmark: Benchmark, folder: Path = pages.PAGES) -> Path:
    """Replace the part of the page that this benchmark measured, and return the page's path."""
    plan, results = benchmark.plan, benchmark.results
    runs = f"{counted(plan.repeats, 'run')} on {plan.server}"
    if plan.checks_claims:
        return pages.write("failover", f"{_claims(plan, results)}\n\n{runs}.", folder, "claims")
    if plan.clients == TARGET_CLIENTS:
        text = f"{measurements_table(results).markdown()}\n\nMedians of {runs}."
        return pages.write("routing", text, folder, "targets-etcd")
    policies = [client for client in plan.clients if client.name in POLICY_NAMES]
    headline = [client for client in plan.clients if client.name in MODELS]
    others = [client for client in plan.clients if client not in headline]
    failed = _table(benchmark, FAILURE_RATE, headline)
    summary = Table(
        "Share of requests that fail during each fault (lower is better)",
        ("Client", "Description", *failed.header[1:]),
        [(row[0], MODELS[c.name], *row[1:]) for c, row in zip(headline, failed.rows, strict=True)],
        f"Medians of {runs}. The four policies have "
        f"{plan.describe_settings()}. A follower's fault lasts {SILENT_FAULT_SECONDS:g} s, and a "
        f"killed leader is measured for {MIN_WINDOW_SECONDS:g} s.",
    )
    tables = {
        "failover-summary": summary,
        "recovery": _table(benchmark, RECOVERY, headline),
        "latency": _table(benchmark, P99, policies),
        "outage": _table(benchmark, OUTAGE, policies),
        "clients": _table(benchmark, FAILURE_RATE, others),
    }
    draw_chart(replace(plan, clients=policies), results, folder / CHART_FILE)
    if any(client.command for client in others):
        _compare(results, others, folder)
    return pages.write_blocks("failover", {k: t.markdown() for k, t in tables.items()}, folder)


def _table(benchmark: Benchmark, measure: Measure, clients: Sequence[ClientSpec]) -> Table:
    scenarios, results = benchmark.plan.faults, benchmark.results
    rows = [
        (
            client.name if client.command else f"`{client.name}`",
            *(measure.median(measure.values(results.of(f.name, client.name))) for f in scenarios),
        )
        for client in clients
    ]
    return Table("", ("Client", *(scenario.title for scenario in scenarios)), rows)


def _compare(results: Results, others: Sequence[ClientSpec], folder: Path) -> None:
    def failed(client: str) -> float:
        return median(FAILURE_RATE.values(results.of(HANG.name, client)))

    peers = {client.name: failed(client.name) for client in others if client.command}
    figures = Figures(failed("health_aware"), failed(CLIENTV3), peers)
    pages.write_comparison("failover", figures, percent, folder)


def _claims(plan: Plan, results: Results) -> str:
    found = findings(plan, results)
    summary = claim_tables.summary_table(found)
    unmet = [f"- {each.explanation()}" for each in found if each.verdict is Verdict.NOT_MET]
    table = replace(summary, title="").markdown()
    return "\n\n".join([table, "Checks that did not pass:", "\n".join(unmet)]) if unmet else table
