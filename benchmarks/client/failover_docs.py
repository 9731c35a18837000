"""Write the results of the failover benchmark into its pages in docs/benchmarks/."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Final

from benchmarks.client.failover_targets import CLIENTS as TARGET_CLIENTS
from benchmarks.client.failover_targets import measurements_table
from benchmarks.client.other_clients.comparison import OWN
from benchmarks.support import pages
from etcd_pinwheel.benchmarks.failover import claim_tables, observations
from etcd_pinwheel.benchmarks.failover.benchmark import CHART_FILE, Benchmark
from etcd_pinwheel.benchmarks.failover.chart import draw_chart
from etcd_pinwheel.benchmarks.failover.comparison import MEASURES, measured
from etcd_pinwheel.benchmarks.failover.faults import HANG
from etcd_pinwheel.benchmarks.failover.measures import FAILURE_RATE
from etcd_pinwheel.benchmarks.failover.plan import Plan
from etcd_pinwheel.benchmarks.failover.results import Results
from etcd_pinwheel.benchmarks.failover.verdicts import Verdict, findings
from etcd_pinwheel.benchmarks.reporting import hardware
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
    server = "bundled" if plan.binary is None else "etcd"
    page = "failover"
    if plan.checks_claims:
        texts = {"claims": _claims(plan, results)}
    elif plan.clients == TARGET_CLIENTS:
        page = "routing"
        texts = {f"targets-{server}": measurements_table(results).markdown()}
    elif not plan.clients[0].reads:
        texts = {"clients": _clients(plan, results), "clients-summary": _sentence(plan, results)}
    else:
        texts = {f"policies-{server}": _policies(plan, results)}
        if server == "etcd":
            texts["failover-summary"] = _summary(plan, results)
            draw_chart(plan, results, folder / CHART_FILE)
    facts = {**benchmark.machine, "server": plan.server, "repeats": str(plan.repeats)}
    audited = [each for each in results.outcomes if each.client in _own_names(plan)]
    topic = next(iter(texts))
    texts[topic] += f"\n\n{observations.audit_summary(audited)}"
    texts[f"{topic}-environment"] = hardware.facts_in_words(facts)
    return pages.write_blocks(page, texts, folder)


def _own_names(plan: Plan) -> set[str]:
    return {client.name for client in plan.clients if not client.command}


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
        f"Failed requests during each fault, as the range of {plan.repeats} runs on {plan.server}. "
        "The first three policies use the keepalive settings of the clients that they model."
    )
    return f"{table}\n\n{caption}"


def _failed(results: Results, fault: str, client: str) -> str:
    return FAILURE_RATE.range(FAILURE_RATE.values(results.of(fault, client)))


def _policies(plan: Plan, results: Results) -> str:
    rows = [
        (
            "" if index else fault.title,
            f"`{client.name}`",
            *(measure.median_and_range(measure.values(outcomes)) for measure in MEASURES),
        )
        for fault, by_client in measured(plan, results)
        for index, (client, outcomes) in enumerate(by_client.items())
    ]
    table = _markdown(("Fault", "Policy", *(measure.name for measure in MEASURES)), rows)
    election = observations.election(results.outcomes)
    return table + (f"\n\nWhen the leader was killed, there was a {election}." if election else "")


def _clients(plan: Plan, results: Results) -> str:
    rows = [
        (
            client.name if client.command else f"etcd-pinwheel, `{client.name}`",
            *(
                FAILURE_RATE.median_and_range(FAILURE_RATE.values(results.of(f.name, client.name)))
                for f in plan.faults
            ),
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
    return f"While a follower hangs, {default} of puts fail with this client, {others}."


def _claims(plan: Plan, results: Results) -> str:
    found = findings(plan, results)
    summary = claim_tables.summary_table(found)
    unmet = [f"- {each.explanation()}" for each in found if each.verdict is Verdict.NOT_MET]
    table = _markdown(summary.header, summary.rows)
    return "\n\n".join([table, "Checks that did not pass:", "\n".join(unmet)]) if unmet else table
