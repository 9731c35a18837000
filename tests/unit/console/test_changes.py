"""The screen of changes, without a browser."""

from __future__ import annotations

import pytest

from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.screens.changes import known_span, lines_of
from etcd_pinwheel.console.sources.bursts import Bursts, Point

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


def test_each_line_leads_to_what_is_worth_a_look(bursts):
    lines = lines_of(bursts)
    assert [(each.folder + each.name, each.happened, each.moment) for each in lines] == [
        ("note\\xff", ("created", 1, 1), 60),
        ("shop/banner", ("changed", 1, 2), 52),
        ("shop/winter/", ("deleted", 7, 7), 0),  # now: there it can be brought back
    ]
    assert [each.top for each in lines] == ["", "shop/", "shop/"]


@pytest.mark.parametrize(
    ("wanted", "found"), [("WINTER", 1), ("shop/", 2), ("banner", 1), ("summer", 0)]
)
def test_only_some_names(bursts, wanted, found):
    assert len(lines_of(bursts, wanted)) == found


def test_the_past_ends_at_the_moment_that_is_looked_at(bursts):
    assert [each.revision for each in lines_of(bursts, revision=51)] == [51, 16]
    assert [each.revision for each in lines_of(bursts, revision=9)] == []


class Clock:
    now = 1_000_000.0

    def __call__(self):
        return self.now


@pytest.mark.parametrize(
    ("noted_seconds", "since", "span"),
    [
        (100, 20, None),  # nobody knows when that was
        (100, 60, 50),
        (2 * HOUR, 20, HOUR),
        (2 * HOUR, 60, HOUR),
        (2 * HOUR, 80, HOUR / 2),
    ],
)
def test_how_long_the_changes_are_known(noted_seconds, since, span):
    """``noted_seconds``: since when revisions were noted, from 20 on; 100 is the present one."""
    clock = Clock()
    notes = Notes(clock=clock)
    notes.note(20)
    for step in range(1, 161):
        clock.now += noted_seconds / 160
        notes.note(20 + step // 2)
    assert known_span(notes, since, clock.now) == (span and pytest.approx(span, abs=0.01))


def test_without_a_time_nobody_knows_what_was_lately():
    assert known_span(Notes(), 1, None) is None


def test_after_a_time_without_a_console_nobody_knows_what_was_lately():
    clock = Clock()
    notes = Notes(clock=clock)
    for seconds, revision in ((0, 1), (10, 5), (2 * HOUR, 50), (10, 60)):
        clock.now += seconds
        notes.note(revision)
    assert known_span(notes, 1, clock.now) is None
    assert known_span(notes, 1, clock.now - 2 * HOUR - 10) == pytest.approx(8, abs=1)
