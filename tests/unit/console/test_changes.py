"""The rows and the headline of the Changes screen."""

import pytest

from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.screens.changes import known_span, lines_of
from etcd_pinwheel.console.sources.bursts import Bursts, Point
from tests.support.virtual_time import ManualClock

HOUR = 3600.0


@pytest.fixture
def bursts():
    found = Bursts()
    for n in range(7):
        found.add(b"shop/winter/%d" % n, "deleted", Point(10 + n, 100.0))
    found.add(b"shop/banner", "changed", Point(50, 200.0))
    found.add(b"shop/banner", "changed", Point(52, 201.0))
    found.add(b"note\xff", "created", Point(60, 300.0))
    return found


def test_each_row_links_to_a_useful_revision(bursts):
    lines = lines_of(bursts)
    assert [(each.folder + each.name, each.happened, each.moment) for each in lines] == [
        ("note\\xff", ("created", 1, 1), 60),
        ("shop/banner", ("changed", 1, 2), 52),
        ("shop/winter/", ("deleted", 7, 7), 0),  # the present, where it can be restored
    ]
    assert [each.top for each in lines] == ["", "shop/", "shop/"]


@pytest.mark.parametrize(
    ("wanted", "found"), [("WINTER", 1), ("shop/", 2), ("banner", 1), ("summer", 0)]
)
def test_the_filter_matches_part_of_a_name(bursts, wanted, found):
    assert len(lines_of(bursts, wanted)) == found


def test_changes_after_the_selected_revision_are_left_out(bursts):
    assert [each.revision for each in lines_of(bursts, revision=51)] == [51, 16]
    assert [each.revision for each in lines_of(bursts, revision=9)] == []


@pytest.mark.parametrize(
    ("noted_seconds", "since", "span"),
    [
        (100, 20, None),  # its time is unknown
        (100, 60, 50),
        (2 * HOUR, 20, HOUR),
        (2 * HOUR, 60, HOUR),
        (2 * HOUR, 80, HOUR / 2),
    ],
)
def test_the_known_span_of_changes_is_reported(noted_seconds, since, span):
    """Revisions 20 to 100, the latest, have been timed for ``noted_seconds``."""
    clock = ManualClock(1_000_000.0)
    notes = Notes(clock=clock)
    notes.note(20)
    for step in range(1, 161):
        clock.now += noted_seconds / 160
        notes.note(20 + step // 2)
    assert known_span(notes, since, clock.now) == (span and pytest.approx(span, abs=0.01))


def test_the_span_is_unknown_without_a_time():
    assert known_span(Notes(), 1, None) is None


def test_the_span_is_unknown_after_a_gap_in_the_recording():
    clock = ManualClock(1_000_000.0)
    notes = Notes(clock=clock)
    for seconds, revision in ((0, 1), (10, 5), (2 * HOUR, 50), (10, 60)):
        clock.now += seconds
        notes.note(revision)
    assert known_span(notes, 1, clock.now) is None
    assert known_span(notes, 1, clock.now - 2 * HOUR - 10) == pytest.approx(8, abs=1)
