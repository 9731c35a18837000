"""Write the results of the failover benchmark into its pages in docs/benchmarks/."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from benchmarks.client.failover_targets import CLIENTS as TARGET_CLIENTS
from benchmarks.client.failover_targets import measurements_table
from benchmarks.client.other_clients.comparison import OWN
from benchmarks.support import pages
from benchmarks.support.report import counted
from etcd_pinwheel.benchmarks.failover import claim_tables
from etcd_pinwheel.benchmarks.failover.benchmark import Benchmark
from etcd_pinwheel.benchmarks.failover.chart import CHART_FILE, draw_chart
from etcd_pinwheel.benchmarks.failover.faults import HANG
from etcd_pinwheel.benchmarks.failover.measures import FAILURE_RATE, OUTAGE, P99
from etcd_pinwheel.benchmarks.failover.plan import Plan
from etcd_pinwheel.benchmarks.failover.results import Results
from etcd_pinwheel.benchmarks.failover.verdicts import Verdict, findings
from etcd_pinwheel.benchmarks.reporting.tables import Table

MODELS: Final = {
    "pinned_multi": "clientv3-grpc1.0 (etcd 3.1): pinned, a connection to every member",
    "pinned_single": "clientv3-grpc1.7 (etcd 3.2–3.3): pinned, one connection with pings",
    "round_robin": "clientv3-grpc1.23 (etcd 3.4+): round robin with retries",
    "health_aware": "No etcd client. The default; leader-aware, avoids unhealthy members",
}


def write_docs(benchmark: Benchmark, folder: Path = pages.PAGES) -> Path:
    """Replace the part of the page that this benchmark measured, and return the page's path."""
    plan, results = benchmark.plan, benchmark.results
    page = "failover"
    if plan.checks_claims:
        texts = {"claims": _claims(plan, results)}
    elif plan.clients == TARGET_CLIENTS:
        page, texts = "routing", {"targets-etcd": measurements_table(results).markdown()}
    elif plan.faults[0].workload.write_ratio == 1:
        texts = {"clients": _clients(plan, results), "clients-summary": _sentence(plan, results)}
    else:
        texts = {"latency": _latency(plan, results), "failover-summary": _summary(plan, results)}
        draw_chart(plan, results, folder / CHART_FILE)
    texts[next(iter(texts))] += f"\n\n{counted(plan.repeats, 'run')} on {plan.server}."
    return pages.write_blocks(page, texts, folder)


def _markdown(header: Sequence[str], rows: Sequence[Sequence[str]]) -> str:
    return Table("", header, rows).markdown()


def _summary(plan: Plan, results: Results) -> str:
    rows = [
        (
            f"`{client.name}`",
            MODELS.get(client.name, ""),
            *(_failed(results, fault.name, client.name) for fault in plan.faults),
        )
        for client in plan.clients
    ]
    table = _markdown(("Policy", "Models", *(fault.title for fault in plan.faults)), rows)
    caption = (
        f"Failed requests during a six-second fault, as the range of {plan.repeats} runs on "
        f"{plan.server}. "
        "The first three policies use the keepalive settings of the clients that they model."
    )
    return f"{table}\n\n{caption}"


def _failed(results: Results, fault: str, client: str) -> str:
    return FAILURE_RATE.range(FAILURE_RATE.values(results.of(fault, client)))


def _latency(plan: Plan, results: Results) -> str:
    def cell(fault: str, client: str) -> str:
        runs = results.of(fault, client)
        return " / ".join(measure.range(measure.values(runs)) for measure in (P99, OUTAGE))

    rows = [
        (f"`{client.name}`", *(cell(fault.name, client.name) for fault in plan.faults))
        for client in plan.clients
    ]
    return _markdown(("Policy", *(fault.title for fault in plan.faults)), rows)


def _clients(plan: Plan, results: Results) -> str:
    rows = [
        (
            client.name if client.command else f"etcd-pinwheel, `{client.name}`",
            *(_failed(results, f.name, client.name) for f in plan.faults),
        )
        for client in plan.clients
    ]
    return _markdown(("Client", *(fault.title for fault in plan.faults)), rows)


def _sentence(plan: Plan, results: Results) -> str:
    default = _failed(results, HANG.name, OWN[0].name)
    others = ", ".join(
        f"{_failed(results, HANG.name, client.name)} with `{client.name}`"
        for client in plan.clients
        if client.command
    )
    return (
        f"While a follower hangs for six seconds, {default} of puts fail with this client, "
        f"{others}. The others have their default keepalive settings."
    )


def _claims(plan: Plan, results: Results) -> str:
    found = findings(plan, results)
    summary = claim_tables.summary_table(found)
    unmet = [f"- {each.explanation()}" for each in found if each.verdict is Verdict.NOT_MET]
    table = _markdown(summary.header, summary.rows)
    return "\n\n".join([table, "Checks that did not pass:", "\n".join(unmet)]) if unmet else table
