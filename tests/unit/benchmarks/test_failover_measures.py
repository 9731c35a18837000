"""The failover benchmark's measures and audits, over synthetic recordings."""

from dataclasses import replace
from pathlib import Path

import pytest

from etcd_pinwheel.benchmarks.failover import measures
from etcd_pinwheel.benchmarks.failover.audit import audit_events, audit_writes
from etcd_pinwheel.benchmarks.failover.measures import Measure, responses_by_member
from etcd_pinwheel.benchmarks.failover.recording import (
    SERIALIZABLE_GET,
    ClientEvent,
    EndpointState,
    LeaseRecord,
    Recording,
    Sample,
    Stored,
    WatchEvent,
)
from etcd_pinwheel.benchmarks.failover.results import PHASES, Outcome
from etcd_pinwheel.benchmarks.loadgen.stats import figures, longest_gap, percentile_ms
from tests.support.benchmarks.failover_runs import get, outcome, put, steady


def test_the_comparison_counts_requests_in_flight_when_the_fault_begins() -> None:
    calls = [put(0, 1.0), put(1, 1.999, 3.0, "TimedOut"), put(2, 5.0), put(3, 9.0, error="x")]
    assert measures.FAILURE_RATE.of(outcome([*calls[:-1], put(3, 9.0)])) == 50
    with_late_failure = measures.FAILURE_RATE.of(outcome(calls))
    assert with_late_failure == pytest.approx(200 / 3), "a threshold must see a slow recovery"


def test_one_failure_in_a_brief_fault_is_not_a_high_rate() -> None:
    assert measures.FAILURE_RATE.of(outcome(steady(100, 1), recovered_at=2.1)) == 1


def test_a_policy_does_not_look_faster_by_failing() -> None:
    assert measures.P99.of(outcome(steady(300, 100))) == pytest.approx(3000)
    assert measures.P99.of(outcome(steady(300, 1))) == pytest.approx(2)


def test_an_outage_is_measured_from_the_fault_to_the_end_of_the_load() -> None:
    assert measures.OUTAGE.of(outcome([put(0, 0.0), put(1, 7.0, 9.0)])) == 8000
    calls = [put(0, 2.0, 0.5), put(1, 3.0, error="x"), put(2, 7.0, 0.0), put(3, 9.0)]
    assert measures.OUTAGE.of(outcome(calls)) == 4500


def test_a_gap_is_between_successes_in_order_of_time() -> None:
    assert longest_gap([3.0, 1.0, 1.5]) == 1.5
    assert longest_gap([1.0]) == 0.0
    failed_between = [put(0, 1.0), put(1, 2.0, error="TimedOut"), put(2, 4.0)]
    assert figures(failed_between, 5.0).longest_gap_ms == pytest.approx(3000.0)


def test_a_gap_may_last_to_the_end_of_the_load() -> None:
    assert figures([put(0, 1.0)], seconds=9.0).longest_gap_ms == pytest.approx(7998.0)
    assert figures([], seconds=9.0).longest_gap_ms == pytest.approx(9000.0)


def test_percentiles_are_values_that_occurred() -> None:
    seconds = [number / 1000 for number in range(1, 101)]
    assert percentile_ms(seconds, 50) == 50.0
    assert percentile_ms(seconds, 99) == 99.0
    assert percentile_ms([0.001], 99) == 1.0
    assert percentile_ms([], 99) is None


def test_the_audit_finds_lost_duplicated_and_missed_writes() -> None:
    calls = [
        put(0, 0.0),
        put(1, 0.1),
        put(2, 0.2, error="ConnectionLost"),
        put(3, 0.3, error="TimedOut"),
    ]
    stored = {0: Stored(2, 10), 2: Stored(1, 11)}
    found = audit_writes(Recording(calls, stored=stored, stale_reads=1))
    assert found.acknowledged == 2
    assert found.lost == 1
    assert found.twice == 1
    assert found.unacknowledged_applied == 1
    assert found.stale_reads == 1


def test_events_are_compared_with_the_store() -> None:
    stored = {number: Stored(1, 10 + number) for number in range(4)}
    delivered = [WatchEvent(1.0, 0, 10), WatchEvent(1.1, 2, 12), WatchEvent(1.2, 1, 11)]
    found = audit_events(Recording(stored=stored, watched=[*delivered, WatchEvent(1.3, 1, 11)]))
    assert (found.seen, found.lost, found.twice, found.reordered) == (4, 1, 1, 1)
    assert found.wrong == 3


def test_members_are_counted_by_the_calls_they_served() -> None:
    calls = [put(0, 1.0, member="a"), put(1, 6.0, member="b"), put(2, 6.0, error="x", member="a")]
    run = outcome(calls)
    assert [responses_by_member(run, phase) for phase in PHASES] == [{"a": 1}, {"b": 1}, {}]


def test_a_request_in_flight_at_the_fault_is_not_part_of_the_baseline() -> None:
    retried, served = put(1, 1.999, seconds=0.5, member="m3"), put(2, 1.999, member="m1")
    run = outcome([put(0, 1.0, member="m1"), retried, served, put(3, 3.0, member="m1")])
    expected = [{"m1": 1}, {"m1": 2, "m3": 1}, {}]
    assert [responses_by_member(run, phase) for phase in PHASES] == expected
    assert measures.SERVED_BY_FAULTED.of(run) == 1


def test_a_recording_round_trips_through_its_file(tmp_path: Path) -> None:
    recording = Recording(
        [put(0, 0.0), put(1, 0.1, error="TimedOut")],
        12.5,
        {0: Stored(1, 7)},
        [WatchEvent(0.1, 0, 7)],
        "gone",
        LeaseRecord(5, 3.0, "expired"),
        [Sample(0.0, {"m1": 1})],
        [ClientEvent(0.2, "call_retried", "m1")],
        [EndpointState(0.3, "m1", True, False, "unhealthy")],
        1,
        [2.5],
        [get(0, 0.0)],
        0.25,
    )
    recording.save(tmp_path / "recording.json")
    assert Recording.load(tmp_path / "recording.json") == recording


def test_members_are_labeled_with_their_names() -> None:
    recording = Recording(
        [put(0, 0.0, member="cafe")],
        sockets=[Sample(0.0, {"127.0.0.1:1": 1})],
        client_events=[ClientEvent(0.0, "endpoint_connected", "http://127.0.0.1:1")],
    )
    names = {"cafe": "m1", "127.0.0.1:1": "m1", "http://127.0.0.1:1": "m1"}
    renamed = recording.renamed(lambda alias: names[alias])
    assert renamed.calls[0].member == "m1"
    assert renamed.sockets[0].counts == {"m1": 1}
    assert renamed.client_events[0].endpoint == "m1"


STATES = [
    EndpointState(1.0, "m1", True, True, ""),
    EndpointState(2.1, "m1", False, False, "unhealthy"),
    EndpointState(2.1, "m2", True, True, "x"),
    EndpointState(9.0, "m1", False, False, ""),
]
SWITCH = [
    ClientEvent(-1.0, "endpoint_connected", "m3"),
    ClientEvent(2.2, "endpoint_disconnected", "m1"),
    ClientEvent(2.2, "pin_changed", ""),
    ClientEvent(2.3, "endpoint_connected", "m2"),
    ClientEvent(2.3, "endpoint_connected", "m3"),
    ClientEvent(2.45, "pin_changed", "m3"),
    ClientEvent(7.0, "endpoint_connected", "m1"),
]


@pytest.mark.parametrize(
    ("measure", "run", "value"),
    [
        (measures.FAILED, outcome([put(0, 1.0), get(0, 3.0, error="x")]), 1),
        (measures.FAILED_PUTS, outcome([put(0, 1.0), get(0, 3.0, error="x")]), 0),
        (measures.FAILED_GETS, outcome([put(0, 1.0), get(0, 3.0, error="x")]), 1),
        (measures.DEGRADED, outcome([put(0, 1.0, 0.3), put(1, 1.0), put(2, 3.0)]), 100 / 3),
        (measures.DEGRADED_DURING, outcome([put(0, 1.0, 0.3), put(1, 3.0)]), 0),
        (measures.DEGRADED_DURING, outcome(steady(100, 33)), 33),
        (measures.DEGRADED_AFTER_DETECTION, outcome([put(0, 3.9, error="x")]), 0),
        (measures.DEGRADED_AFTER_DETECTION, outcome([put(0, 4.1, error="x"), put(1, 5.0, 0.3)]), 2),
        (measures.BEYOND_ELECTION, outcome([put(0, 5.0, 0.0)], election_seconds=1.5), 3500),
        (measures.BEYOND_ELECTION, outcome([put(0, 5.0)]), None),
        (
            measures.FIRST_ELSEWHERE,
            outcome([put(0, 2.3, 0.1, member="m2")], client_events=SWITCH),
            100,
        ),
        (
            measures.FIRST_ELSEWHERE,
            outcome([put(0, 2.1, 0.2, member="m2")], client_events=SWITCH),
            100,
        ),
        (
            measures.FIRST_ELSEWHERE,
            outcome([put(0, 2.3, 0.1, member="m1")], client_events=SWITCH),
            None,
        ),
        (measures.NEW_PIN, outcome(client_events=SWITCH), 250),
        (measures.NEW_PIN, outcome(client_events=SWITCH[:3]), None),
        (measures.DIALED, outcome(client_events=SWITCH), 2),
        (measures.CONNECTIONS_BEFORE, outcome(sockets=[Sample(0, {"m1": 1}), Sample(3, {})]), 1),
        (measures.CONNECTIONS_AFTER, outcome(sockets=[Sample(0, {"m1": 1}), Sample(3, {})]), 0),
        (measures.CONNECTIONS_BEFORE, outcome(), None),
        (measures.AVOIDED, outcome(endpoint_states=STATES), 1.0),
        (measures.AVOIDED, outcome(endpoint_states=STATES[:2]), 2.0),
        (measures.AVOIDED, outcome(endpoint_states=STATES[:1]), 0.0),
        (measures.WATCH_SILENCE, outcome(watched=[]), 8.0),
        (
            measures.WATCH_SILENCE,
            outcome(stored={0: Stored(1, 1)}, watched=[WatchEvent(8.5, 0, 1)]),
            6.5,
        ),
        (measures.WRONG_EVENTS, outcome(), None),
        (measures.LEASES_LOST, outcome(lease=LeaseRecord(5, 7.0, "unanswered")), 1),
        (measures.LEASES_LOST, outcome(lease=LeaseRecord(5)), 0),
        (measures.LEASES_LOST, outcome(lease=LeaseRecord()), None),
        (measures.RETRIES, outcome(client_events=[ClientEvent(1, "call_retried", "m1")] * 3), 3),
        (
            measures.SENT_TO_FAULTED,
            outcome(
                [put(0, 1.0, member="m1")], client_events=[ClientEvent(1, "call_retried", "m1")]
            ),
            2,
        ),
    ],
)
def test_each_measure_is_computed_from_a_run(
    measure: Measure, run: Outcome, value: float | None
) -> None:
    assert measure.of(run) == (None if value is None else pytest.approx(value))


def test_load_is_even_if_all_members_serve_as_many_calls() -> None:
    calls = [put(number, 0.5, member=f"m{number % 3 + 1}") for number in range(30)]
    assert measures.IMBALANCE.of(outcome(calls)) == 1.0
    more = [put(number, 0.5, member="m2") for number in range(10)]
    assert measures.IMBALANCE.of(outcome([*calls, *more])) == 2.0
    assert measures.IMBALANCE.of(outcome(more)) is None


@pytest.mark.parametrize(
    ("measure", "value", "text"),
    [
        (measures.FAILED, 3.0, "3"),
        (measures.DEGRADED, 33.4, "33%"),
        (measures.DEGRADED, 0.25, "0.2%"),
        (measures.DEGRADED, 0.01, "<0.1%"),
        (measures.DEGRADED, 99.7, "99.7%"),
        (measures.OUTAGE, 1234.0, "1.2 s"),
        (measures.OUTAGE, 20.0, "20 ms"),
        (measures.AVOIDED, 1.24, "1.2 s"),
    ],
)
def test_values_are_written_in_their_unit(measure: Measure, value: float, text: str) -> None:
    assert measure.text(value) == text


@pytest.mark.parametrize(
    ("values", "text"),
    [
        ([], "-"),
        ([5, 5], "5 ms"),
        ([3, 4, 12], "4 ms (3–12 ms)"),
        ([3, 4, 1200], "4 ms (3 ms–1.2 s)"),
    ],
)
def test_a_range_is_shown_if_the_repeats_differ(values: list[float], text: str) -> None:
    assert measures.P99.median_and_range(values) == text


def test_latency_is_relative_to_the_best_member_during_the_measurement():
    reference = [put(0, 3.0, 0.004), put(1, 3.1, 0.03, member="m2"), put(2, 0.1, 0.001)]
    run = outcome(
        [put(0, 1.0, 9.0), put(1, 3.0, 0.004), put(2, 4.0, 0.008)], reference_calls=reference
    )
    assert [each.of(run) for each in measures.RELATIVE_LATENCIES] == [
        pytest.approx(1.5),
        None,
        None,
    ]


def test_backward_reads_are_a_share_of_the_serializable_gets_since_the_fault():
    reads = [replace(get(n, 1.0 + n), kind=SERIALIZABLE_GET) for n in range(5)]
    assert measures.BACKWARD_READS.of(outcome(reads, backward_reads=[1.0, 3.0])) == 25


def test_an_event_is_late_from_the_acknowledgment_of_its_put():
    run = outcome(watched=[WatchEvent(2.1, 0, 2), WatchEvent(4.5, 1, 3)])
    run = replace(run, watched_puts=[put(0, 2.0), put(1, 2.9, 0.1)])
    assert measures.WORST_EVENT_DELAY.of(run) == pytest.approx(1.5)
