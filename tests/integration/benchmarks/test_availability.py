"""The rules by which the availability benchmark judges requests."""

import pytest

from benchmarks.client.availability.__main__ import overview
from benchmarks.client.availability.application import Request
from benchmarks.client.availability.scenarios import event_spans, resume_seconds, was_in_flight
from etcd_pinwheel import NotSent, TimedOut
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.protos.errors import Code


@pytest.mark.parametrize(
    ("spans", "seconds"),
    [([(11, 11.1)], 0), ([(11, 11.1), (14, None)], 4), ([(10, 12), (11, None), (13, 13.1)], 2)],
)
def test_service_resumes_after_the_last_failed_or_late_request(spans, seconds):
    assert resume_seconds(spans, fault_at=10) == seconds


def test_a_watch_without_events_has_not_resumed():
    events = [(9.8, 9.9), (11.9, 12), (12, 12.1)]
    assert resume_seconds(event_spans(events), fault_at=10) == 2


@pytest.mark.parametrize(
    ("method", "start", "error_type", "attempts", "expected"),
    [
        ("put", 10, TimedOut, 1, True),
        ("put", 12, TimedOut, 1, False),
        ("put", 10, TimedOut, 2, False),
        ("put", 10, NotSent, 1, False),
        ("get", 10, TimedOut, 1, False),
    ],
)
def test_only_a_write_in_flight_is_excused(method, start, error_type, attempts, expected):
    error = error_type("failed", code=Code.UNAVAILABLE, rpc="rpc", attempts=attempts)
    assert was_in_flight(Request(method, start, start + 5, error), [(10, 11)]) is expected


def test_the_overview_shows_the_worst_result_and_any_missed_target():
    rows = [
        ("Hung leader, DNS name", "1.1 / 0", "1.5 / 0", "met"),
        ("Hung follower, DNS name", "0.2 / 0", "10.5 / 0", "missed"),
    ]
    assert overview({"member-faults": Table("", (), rows)}).rows == [
        ("Member faults: DNS name", "0.2\N{EN DASH}10.5 / 0", "missed")
    ]
