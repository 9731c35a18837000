"""Export of recordings as unit tests of the alert rules, for ``promtool test rules``."""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby
from pathlib import Path
from typing import Final

from benchmarks.operations.health.incidents import Incident
from benchmarks.operations.health.scrape import Recording
from benchmarks.support.report import ROOT

RULES: Final = ROOT / "examples" / "monitoring" / "alerts.yml"
LOAD_INDEPENDENT_ALERTS: Final = (
    "EtcdDatabaseNearQuota",
    "EtcdFileDescriptorsRunOut",
    "EtcdLeaderChangesOften",
    "EtcdMemberDown",
    "EtcdMemberWithoutLeader",
    "EtcdQuorumLost",
)
"""Alerts that a busy machine cannot raise by accident."""
METRIC: Final = re.compile(r"\b(?:etcd|os_fd)_[a-z_]+\b")


def metrics_in(text: str) -> set[str]:
    """Return the names of the metrics that rules or a dashboard use."""
    return set(METRIC.findall(text))


def input_series(record: Recording, names: set[str]) -> Iterator[tuple[str, str]]:
    """Yield each series of these metrics, with its values in promtool's notation."""
    for member, scrapes in record.scrapes.items():
        labels = f'job="etcd",instance="{member}"'
        yield f"up{{{labels}}}", notation([float(each.values is not None) for each in scrapes])
        responses: list[Mapping[str, float]] = [each.values or {} for each in scrapes]
        series = {series for response in responses for series in response}
        for name in sorted(each for each in series if each.partition("{")[0] in names):
            metric, _, series_labels = name.rstrip("}").partition("{")
            selector = f"{metric}{{{labels}{',' if series_labels else ''}{series_labels}}}"
            yield selector, notation([response.get(name) for response in responses])


def notation(values: Sequence[float | None]) -> str:
    """Format values for promtool: ``1+0x3`` is four 1s, and ``_x2`` is two missing values.

    A series that ends is marked stale, as Prometheus does after a failed scrape.
    """
    parts: list[str] = []
    for value, run in groupby(values):
        count = len(list(run))
        if value is not None:
            parts.append(f"{value:.10g}" + (f"+0x{count - 1}" if count > 1 else ""))
            continue
        if parts:
            parts.append("stale")
            count -= 1
        if count:
            parts.append(f"_x{count}")
    return " ".join(parts)


def write(path: Path, fault: Incident, record: Recording, server: str) -> Path:
    """Write a unit test of the alert rules, with the recorded series and the expected alerts."""
    path.parent.mkdir(exist_ok=True)
    names = metrics_in(RULES.read_text())
    rules = os.path.relpath(RULES, path.parent)
    watched = sorted({*LOAD_INDEPENDENT_ALERTS, *fault.alerts})
    lines = [
        f"# Recorded from {server} by benchmarks/operations/health: {fault.heading}",
        f"# from {record.injected_at:.0f} s to {record.recovered_at:.0f} s.",
        f"rule_files: [{rules}]",
        f"evaluation_interval: {record.every_seconds:g}s",
        "tests:",
        f"  - interval: {record.every_seconds:g}s",
        "    promql_expr_test:",
        *_expected(watched, record.injected_at, []),
        *_expected(watched, record.recovered_at - 2 * record.every_seconds, fault.alerts),
        "    input_series:",
    ]
    for series, values in input_series(record, names):
        lines.append(f"      - series: '{series}'")
        lines.append(f"        values: '{values}'")
    path.write_text("\n".join(lines) + "\n")
    return path


def _expected(watched: Sequence[str], at_seconds: float, alerts: Sequence[str]) -> Iterator[str]:
    """Yield a check that exactly ``alerts``, among the watched ones, fire at ``at_seconds``."""
    firing = f"ALERTS{{alertstate='firing',alertname=~'{'|'.join(watched)}'}}"
    yield f"      - expr: count by (alertname) ({firing}) > bool 0"
    yield f"        eval_time: {at_seconds:.0f}s"
    yield f"        exp_samples:{'' if alerts else ' []'}"
    for alert in sorted(alerts):
        yield f"          - {{labels: '{{alertname=\"{alert}\"}}', value: 1}}"
