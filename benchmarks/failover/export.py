"""The raw results as JSON, down to single requests. Scripts read it, so field names are stable."""

import json
import tempfile
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from math import inf
from pathlib import Path
from typing import Any, Final

from ...base import __version__
from ...client.config import without_secrets
from ..loadgen.stats import figures, percentile_ms
from ..reporting import hardware
from .audit import audit_events, audit_writes
from .comparison import measured
from .focus import focus_measures
from .measures import FAILURE_RATE, OUTAGE, P99, responses_by_member
from .plan import Plan
from .recording import GET, PUT
from .results import PHASES, Injection, Outcome, Results
from .thresholds import threshold_checks
from .verdicts import Finding

RESULTS_FILE: Final = "results.json"
CALL_COLUMNS: Final = ("operation", "due_ms", "took_ms", "error", "member")


def prepare_output(directory: Path) -> None:
    """Create the output directory. Raise OSError now, not after the run, if it is unwritable."""
    directory.mkdir(parents=True, exist_ok=True)
    tempfile.TemporaryFile(dir=directory).close()


def describe_machine() -> dict[str, str]:
    return {**hardware.machine(), "etcd-pinwheel": __version__}


def save_results(
    plan: Plan, results: Results, found: Sequence[Finding], machine: Mapping[str, str], path: Path
) -> Path:
    """Write the results to a file, and return its path."""
    content = as_json(plan, results, found, machine)
    path.write_text(json.dumps(content, default=str) + "\n")
    return path


def as_json(
    plan: Plan, results: Results, found: Sequence[Finding], machine: Mapping[str, str]
) -> dict[str, Any]:
    """Return everything that was recorded, as JSON-serializable data."""
    return {
        "machine": machine,
        "server": plan.server,
        "simulated": plan.is_simulated,
        "seed": plan.seed,
        "scenarios": [asdict(scenario) for scenario in plan.faults if not plan.is_external],
        "repeats": plan.repeats,
        "every_ms": plan.every_ms,
        "settings": plan.settings,
        "clients": {client.name: without_secrets(client.settings) for client in plan.clients},
        "comparison": [
            {
                "fault": fault.name,
                "policy": client.name,
                "failed_percent": FAILURE_RATE.values(outcomes),
                "p99_ms": P99.values(outcomes),
                "longest_outage_ms": OUTAGE.values(outcomes),
            }
            for fault, by_client in measured(plan, results)
            for client, outcomes in by_client.items()
            if fault.has_requests
        ],
        "focus": [
            {
                "fault": fault.name,
                "policy": client.name,
                "measure": measure.name,
                "unit": measure.unit,
                "values": [_finite(value) for value in measure.values(outcomes)],
            }
            for fault, by_client in measured(plan, results)
            for client, outcomes in by_client.items()
            for measure in focus_measures(fault)
        ],
        "claims": [_finding(each) for each in found],
        "missing": [
            {
                "fault": run.fault,
                "setting": run.client,
                "repeat": run.repeat,
                "reason": run.reason,
                "traceback": run.traceback,
            }
            for run in results.missing
        ],
        "invalid": [
            {"reason": reason, **_outcome(run, is_audited=not plan.is_external)}
            for run, reason in results.invalid
        ],
        "thresholds": [
            asdict(check) | {"observed": _finite(check.observed)}
            for check in threshold_checks(plan, results)
        ],
        "call_columns": CALL_COLUMNS,
        "runs": [_outcome(run, is_audited=not plan.is_external) for run in results.outcomes],
    }


def _finite(value: float) -> float | None:
    """Turn "never" into null, because JSON has no infinity."""
    return None if value == inf else value


def _finding(finding: Finding) -> dict[str, Any]:
    return {
        "claim": finding.claim.number,
        "text": finding.claim.text,
        "where": finding.check.scenario,
        "faults": [fault.name for fault in finding.check.faults],
        "measure": finding.check.measure.name,
        "unit": finding.check.measure.unit,
        "policy": finding.client.name,
        "expected": finding.expectation.text if finding.expectation else None,
        "values": finding.values,
        "verdict": finding.verdict.value,
    }


def _injection(fault: Injection) -> dict[str, Any]:
    return {
        "kind": fault.kind,
        "members": fault.members,
        "began": fault.began,
        "ended": fault.ended,
        "error": fault.error,
    }


def _outcome(outcome: Outcome, *, is_audited: bool) -> dict[str, Any]:
    recording = outcome.recording
    return {
        "fault": outcome.fault,
        "policy": outcome.client,
        "repeat": outcome.repeat,
        "struck": outcome.injected_at,
        "undone": outcome.recovered_at,
        "seconds": outcome.seconds,
        "victim": outcome.faulted,
        "faults": [_injection(each) for each in outcome.injections],
        "led_after": outcome.election_seconds,
        "leader_changes": outcome.leader_changes,
        "latest_start": recording.latest_start,
        "operations": {kind: _operation(outcome, kind) for kind in (PUT, GET)},
        "answered": {phase: responses_by_member(outcome, phase) for phase in PHASES},
        "audit": asdict(audit_writes(recording)) if is_audited else None,
        "events": asdict(audit_events(recording)) if is_audited else None,
        "watch_error": recording.watch_error,
        "lease": asdict(recording.lease),
        "sockets": [[round(each.at, 3), dict(each.counts)] for each in recording.sockets],
        "client_events": [
            [round(each.at, 4), each.name, each.endpoint] for each in recording.client_events
        ],
        "endpoint_states": [
            [round(each.at, 3), each.endpoint, each.pinned, each.eligible, each.reason]
            for each in recording.endpoint_states
        ],
        "calls": [
            [
                call.kind,
                round(call.due * 1000),
                round(call.seconds * 1000, 1),
                call.error,
                call.member,
            ]
            for call in recording.calls
        ],
        "watched": [round(event.at, 3) for event in recording.watched or ()],
        **_fleet(outcome),
    }


def _fleet(outcome: Outcome) -> dict[str, Any]:
    if (fleet := outcome.recording.fleet) is None:
        return {}
    return {"fleet": asdict(fleet) | {"served": [asdict(each) for each in outcome.served]}}


def _operation(outcome: Outcome, kind: str) -> dict[str, Any]:
    """Summarize the puts or the gets. These latencies are of successful requests only."""
    calls = outcome.calls(kind)
    latency = {}
    for phase in PHASES:
        took = [call.seconds for call in calls if not call.error and outcome.phase(call) == phase]
        percentiles = {"p50_ms": 50, "p99_ms": 99, "max_ms": 100}
        latency[phase] = {name: percentile_ms(took, rank) for name, rank in percentiles.items()}
    return {**asdict(figures(calls, outcome.seconds)), "latency": latency}
