"""The times of revisions, and the roles of members."""

from __future__ import annotations

from random import Random

import pytest

from etcd_pinwheel.console.notes import MAX_NOTES, Notes
from etcd_pinwheel.console.thinning import ERROR_SECONDS, ERROR_SHARE

CLUSTER = 0xC1
DAY = 86400


class Clock:
    now = 1_000_000.0

    def __call__(self):
        return self.now


@pytest.fixture
def clock():
    return Clock()


def noted(clock, *steps, folder=None):
    """Return notes: each step is (seconds later, revision)."""
    notes = Notes(folder, clock)
    notes.open(CLUSTER)
    for seconds, revision in steps:
        clock.now += seconds
        notes.note(revision)
    return notes


def test_between_two_notes_times_are_estimated(clock):
    notes = noted(clock, (0, 100), (10, 200))
    assert notes.time_of(150) == pytest.approx(clock.now - 5)
    assert notes.revision_at(clock.now - 5) == 150


def test_nobody_knows_what_was_before_the_first_note(clock):
    notes = noted(clock, (0, 100), (10, 200))
    assert notes.time_of(100) is None  # it may have been the latest one for days
    assert notes.revision_at(clock.now - 11) is None


def test_a_revision_that_stays_was_made_when_it_was_first_seen(clock):
    notes = noted(clock, (0, 1), *[(10, 2)] * 100, (10, 3))
    assert notes.time_of(2) == pytest.approx(clock.now - 1000)
    assert notes.revision_at(clock.now - 500) == 2


def test_a_release_tells_when_it_was_made(clock):
    notes = noted(clock, (0, 100), (10, 200))
    notes.learn(40, clock.now - DAY)
    notes.learn(20, clock.now - 2 * DAY)
    assert [notes.time_of(each) for each in (20, 40)] == [clock.now - 2 * DAY, clock.now - DAY]
    assert [notes.time_of(each) for each in (19, 21, 39, 41)] == [None] * 4


def test_nobody_knows_what_was_while_no_console_ran(clock, tmp_path):
    noted(clock, (0, 100), (10, 200), folder=tmp_path).note_roles({"alder": "leads"})
    ended = clock.now
    noted(clock, (DAY, 900), (10, 1000), folder=tmp_path).note_roles({"alder": "leads"})
    notes = noted(clock, (10, 1100), folder=tmp_path)
    assert [notes.time_of(each) for each in (200, 201, 900)] == [ended, None, None]
    assert notes.earliest_time_of(500) == ended
    assert notes.revision_at(ended + 100) is None
    assert notes.looked_since(clock.now) == ended + DAY
    assert [notes.role_at("alder", each) for each in (ended + 100, clock.now)] == [None, "leads"]
    notes.learn(500, ended + 100)
    assert [notes.time_of(each) for each in (499, 500, 501)] == [None, ended + 100, None]


def test_if_nothing_has_changed_meanwhile_nothing_was_missed(clock):
    notes = noted(clock, (0, 100), (10, 200), (DAY, 200))
    assert notes.revision_at(clock.now - 100) == 200


@pytest.mark.parametrize("seconds", [-5, 60])
def test_a_time_that_does_not_fit_is_left_out(clock, seconds):
    """Publishers have clocks of their own."""
    notes = noted(clock, (0, 100), (10, 200), (10, 300))
    notes.learn(150, clock.now + seconds)
    notes.learn(50, clock.now + seconds)
    assert (notes.time_of(50), notes.time_of(150)) == (None, pytest.approx(clock.now - 15))


def test_a_slower_answer_changes_nothing(clock):
    notes = noted(clock, (0, 100), (10, 200), (1, 150))
    assert notes.revision_at(clock.now) == 200


def test_notes_outlive_the_console(clock, tmp_path):
    notes = noted(clock, (0, 100), (10, 200), folder=tmp_path)
    clock.now += 10
    notes.note_roles({"alder": "leads", "birch": "follows"})
    clock.now += 1
    notes.note_roles({"alder": "down", "birch": "leads"})
    clock.now += 100
    later = noted(clock, (0, 900), folder=tmp_path)
    assert later.time_of(200) == notes.time_of(200)
    assert later.role_at("alder", clock.now - 101) == "leads"
    assert later.role_at("alder", clock.now) == "down"
    assert later.role_at("cedar", clock.now) is None


def test_another_cluster_has_its_own_notes(clock, tmp_path):
    noted(clock, (0, 100), (10, 200), folder=tmp_path)
    other = Notes(tmp_path, clock)
    other.open(CLUSTER + 1)
    assert other.revision_at(clock.now) is None


def test_a_cluster_that_was_restored_begins_anew(clock, tmp_path):
    noted(clock, (0, 100), (10, 900), folder=tmp_path)
    noted(clock, (10, 50), (10, 60), folder=tmp_path)
    assert noted(clock, (10, 70), folder=tmp_path).time_of(55) == pytest.approx(clock.now - 15)


def test_a_line_that_a_crash_has_cut_off_is_left_out(clock, tmp_path):
    noted(clock, (0, 100), (10, 200), folder=tmp_path)
    (file,) = tmp_path.iterdir()
    file.write_bytes(file.read_bytes() + b'\xff\0\n[]\n{"time": 1, "roles": 2}\n{"revision": 3')
    assert noted(clock, (10, 300), folder=tmp_path).time_of(250) == pytest.approx(clock.now - 5)


def test_without_a_place_to_write_the_console_goes_on(clock, tmp_path, caplog):
    occupied = tmp_path / "file"
    occupied.touch()
    notes = noted(clock, (0, 100), (10, 200), (10, 300), folder=occupied)
    assert notes.revision_at(clock.now) == 300
    assert [record.levelname for record in caplog.records] == ["WARNING"]


@pytest.mark.parametrize("busy_share", [0.001, 0.1, 1])
def test_the_page_gets_few_notes_that_tell_the_same_times(clock, busy_share):
    """``busy_share``: of the ten seconds between two notes, in how many something is written."""
    random, revision, steps = Random(busy_share), 1, []
    for n in range(MAX_NOTES // 2):
        revision += random.randrange(1, 1000) if random.random() < busy_share else 0
        steps.append((3600 if n == 5000 else 10, revision := revision + (n == 5000)))
    notes = noted(clock, *steps)
    page = Notes(clock=clock)
    page._notes = list(notes.shown())
    assert len(page._notes) < len(steps) / 5
    for each in range(2, revision, max(1, revision // 2000)):
        if (exact := notes.time_of(each)) is None:
            assert page.time_of(each) is None
        else:
            error = max(ERROR_SECONDS, ERROR_SHARE * (clock.now - exact + 10))
            assert page.time_of(each) == pytest.approx(exact, abs=error, rel=0)


def test_the_file_stays_small_while_the_console_runs(clock, tmp_path, monkeypatch):
    monkeypatch.setattr("etcd_pinwheel.console.notes.MAX_NOTES", 500)
    noted(clock, folder=tmp_path).note_roles({"alder": "leads"})
    began = clock.now
    noted(clock, *[(10, 7 * n) for n in range(1, 2001)], folder=tmp_path)
    (file,) = tmp_path.iterdir()
    assert len(file.read_text().splitlines()) <= 500
    later = noted(clock, folder=tmp_path)
    assert later.time_of(7 * 100) == pytest.approx(began + 1000, abs=1, rel=0)
    assert later.role_at("alder", began) == "leads"


def test_what_a_watch_tells_after_an_outage_has_not_just_happened(clock):
    notes = noted(clock, (0, 90), (10, 100))
    clock.now += 3600
    for revision in range(101, 151):
        notes.note_event(revision)
    notes.note(150)
    clock.now += 1
    notes.note_event(151)
    assert [notes.time_of(each) for each in (101, 102, 150, 151)] == [None, None, None, clock.now]
