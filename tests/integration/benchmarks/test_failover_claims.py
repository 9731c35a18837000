"""The failover benchmark's claims: what is expected of each policy, and the verdicts."""

import pytest

from etcd_pinwheel.benchmarks.failover import claim_tables, faults, measures
from etcd_pinwheel.benchmarks.failover.claims import CLAIMS, NEVER, Check, Claim, exactly
from etcd_pinwheel.benchmarks.failover.clients import (
    EXACTLY_ONCE,
    HEALTH_AWARE,
    PINNED_MULTI,
    PINNED_SINGLE,
    PRESETS,
    ROUND_ROBIN,
)
from etcd_pinwheel.benchmarks.failover.plan import make_plan
from etcd_pinwheel.benchmarks.failover.recording import ClientEvent
from etcd_pinwheel.benchmarks.failover.results import Results
from etcd_pinwheel.benchmarks.failover.verdicts import Finding, Verdict, findings
from tests.support.benchmarks.failover_runs import outcome, steady


def finding(*failures, expected=None, client=ROUND_ROBIN, **recorded):
    """Return a finding with this many failed requests in each repeat."""
    check = Check((faults.HANG,), measures.FAILED, {ROUND_ROBIN: expected or exactly(1)})
    runs = [outcome(steady(60, bad), repeat=n, **recorded) for n, bad in enumerate(failures)]
    return Finding(Claim(1, "a claim", (check,)), check, client, runs)


def test_a_verdict_uses_the_median_unless_every_repetition_counts():
    assert finding(1, 1, 7).verdict is Verdict.MET
    assert finding(1, 7, 7).verdict is Verdict.NOT_MET
    assert finding(0, 0, 7, expected=NEVER).verdict is Verdict.NOT_MET
    assert finding(0, 0, 0, expected=NEVER).verdict is Verdict.MET


def test_an_unmeasured_claim_has_no_verdict():
    assert (finding().verdict, finding().observed) == (Verdict.NOT_MEASURED, "-")
    assert claim_tables.summary_table([finding()]).rows == [("1. a claim", "not measured")]
    assert finding(7, client=HEALTH_AWARE).verdict is Verdict.NO_CLAIM


def test_values_are_summed_over_a_checks_faults_in_each_repeat():
    check = Check((faults.HANG, faults.PARTITION), measures.FAILED, {})
    runs = [
        outcome(steady(10, 1), fault="hang", repeat=0),
        outcome(steady(10, 5), fault="hang", repeat=1),
        outcome(steady(10, 2), fault="partition", repeat=0),
    ]
    assert Finding(CLAIMS[0], check, ROUND_ROBIN, runs).values == [3, 5]


def test_the_fourteen_claims_cover_every_client_and_fault():
    checks = [check for claim in CLAIMS for check in claim.checks]
    assert [claim.number for claim in CLAIMS] == list(range(1, 15))
    assert all(check.expected for check in checks)
    assert {client for check in checks for client in check.expected} == set(PRESETS)
    assert {fault for check in checks for fault in check.faults} == set(faults.WITH_CLAIMS)


@pytest.mark.parametrize(
    ("number", "measure", "client", "good", "bad"),
    [
        (1, measures.CONNECTIONS_BEFORE, PINNED_MULTI, 3, 1),
        (1, measures.NEW_PIN, PINNED_MULTI, 8, 40),
        (2, measures.DEGRADED_DURING, PINNED_MULTI, 98, 33),
        (3, measures.CONNECTIONS_BEFORE, PINNED_SINGLE, 1, 3),
        (3, measures.DIALED, PINNED_SINGLE, 2, 0),
        (4, measures.WATCH_SILENCE, PINNED_SINGLE, 7.5, 12),
        (5, measures.WATCH_SILENCE, PINNED_SINGLE, 8, 0.1),
        (6, measures.AVOIDED, PINNED_SINGLE, 2.5, 0),
        (6, measures.AVOIDED, HEALTH_AWARE, 0.3, 3),
        (7, measures.IMBALANCE, ROUND_ROBIN, 1.01, 2),
        (7, measures.FAILED_GETS, ROUND_ROBIN, 0, 1),
        (8, measures.DEGRADED_DURING, ROUND_ROBIN, 33, 1),
        (9, measures.DUPLICATED_WRITES, EXACTLY_ONCE, 0, 1),
        (9, measures.LOST_WRITES, PINNED_MULTI, 0, 1),
        (10, measures.DEGRADED, HEALTH_AWARE, 0.7, 1.2),
        (10, measures.FAILED_PUTS, HEALTH_AWARE, 0, 2),
        (10, measures.DEGRADED_AFTER_DETECTION, HEALTH_AWARE, 0, 2),
        (11, measures.WRONG_EVENTS, ROUND_ROBIN, 0, 1),
        (11, measures.LEASES_LOST, HEALTH_AWARE, 0, 1),
        (11, measures.LEASES_LOST, ROUND_ROBIN, 0, 1),
        (11, measures.LEASES_LOST, PINNED_MULTI, 1, 0),
        (11, measures.LEASES_LOST, PINNED_SINGLE, 1, 0),
        (12, measures.FAILED, HEALTH_AWARE, 0, 1),
        (12, measures.FAILED, ROUND_ROBIN, 0, 25),
        (12, measures.SENT_TO_FAULTED, ROUND_ROBIN, 60, 0),
        (12, measures.SENT_TO_FAULTED, HEALTH_AWARE, 0, 5),
        (13, measures.BEYOND_ELECTION, ROUND_ROBIN, 100, 1500),
        (13, measures.FAILED_PUTS, EXACTLY_ONCE, 0, 1),
        (13, measures.STALE_READS, PINNED_SINGLE, 0, 1),
        (14, measures.FAILED_GETS, HEALTH_AWARE, 0, 1),
        (14, measures.PUTS_BEYOND_TRANSFERS, HEALTH_AWARE, 0, 1),
        (14, measures.FAILED_PUTS, EXACTLY_ONCE, 0, 1),
    ],
)
def test_claims_have_their_expected_values(number, measure, client, good, bad):
    checks = CLAIMS[number - 1].checks
    check = next(each for each in checks if each.measure is measure and client in each.expected)
    assert check.expected[client].is_met_by([good])
    assert not check.expected[client].is_met_by([bad])


def test_only_claims_about_the_planned_faults_are_judged():
    plan = make_plan(faults=["hang"], claims=True)
    results = Results([outcome(steady(100, 33), client=each.name) for each in PRESETS])
    results.outcomes.append(outcome(steady(100, 100), fault="kill-leader"))
    found = findings(plan, results)
    assert {each.claim.number for each in found} == {2, 8, 9, 10, 11}
    met = [each.client for each in found if each.claim.number == 8 and each.verdict is Verdict.MET]
    assert met == [ROUND_ROBIN]
    row = "| round_robin: 25–45% | 33% | 33% | 33% ✓ | 33% | 33% |"
    assert row in claim_tables.details(plan, results, found)


def test_an_explanation_describes_the_runs_that_missed_the_expectation():
    retried = [ClientEvent(2.1, "call_retried", "m1")] * 2
    assert finding(4, client_events=retried).explanation() == (
        "Claim 1, round_robin, hung follower, failed requests: expected 1, observed 4. In these "
        "runs: 4 TimedOut on the faulted member in the first 0.3 s; 2 retried after an attempt on "
        "the faulted member."
    )
    assert "requests started up to 0.7 s late" in finding(9, latest_start=0.7).explanation()


def test_rolling_maintenance_may_cost_one_put_per_leader_change():
    two_terms = {2: (0.0, 3.0), 3: (3.1, 8.0)}
    runs = [outcome(steady(60, failed), terms=two_terms) for failed in (0, 1, 2)]
    assert measures.PUTS_BEYOND_TRANSFERS.values(runs) == [0, 0, 1]
