"""The record of revision times and member roles."""

from random import Random

import pytest

from etcd_pinwheel.console.downsampling import ERROR_SECONDS, ERROR_SHARE
from etcd_pinwheel.console.notes import MAX_NOTES, Notes
from tests.support.virtual_time import ManualClock

CLUSTER = 0xC1
DAY = 86400


@pytest.fixture
def clock():
    return ManualClock(1_000_000.0)


def noted(clock, *steps, folder=None):
    """Return notes built from steps of (elapsed seconds, revision)."""
    notes = Notes(folder, clock)
    notes.open(CLUSTER)
    for seconds, revision in steps:
        clock.now += seconds
        notes.note(revision)
    return notes


def test_times_between_notes_are_interpolated(clock):
    notes = noted(clock, (0, 100), (10, 200))
    assert notes.time_of(150) == pytest.approx(clock.now - 5)
    assert notes.revision_at(clock.now - 5) == 150


def test_times_before_the_first_note_are_unknown(clock):
    notes = noted(clock, (0, 100), (10, 200))
    assert notes.time_of(100) is None  # it may have been the latest one for days
    assert notes.revision_at(clock.now - 11) is None


def test_an_unchanged_revision_keeps_its_first_time(clock):
    notes = noted(clock, (0, 1), *[(10, 2)] * 100, (10, 3))
    assert notes.time_of(2) == pytest.approx(clock.now - 1000)
    assert notes.revision_at(clock.now - 500) == 2


def test_a_release_supplies_the_time_of_its_revision(clock):
    notes = noted(clock, (0, 100), (10, 200))
    notes.learn(40, clock.now - DAY)
    notes.learn(20, clock.now - 2 * DAY)
    assert [notes.time_of(each) for each in (20, 40)] == [clock.now - 2 * DAY, clock.now - DAY]
    assert [notes.time_of(each) for each in (19, 21, 39, 41)] == [None] * 4


def test_times_are_unknown_while_no_console_ran(clock, tmp_path):
    noted(clock, (0, 100), (10, 200), folder=tmp_path).note_roles({"alder": "leads"})
    ended = clock.now
    noted(clock, (DAY, 900), (10, 1000), folder=tmp_path).note_roles({"alder": "leads"})
    notes = noted(clock, (10, 1100), folder=tmp_path)
    assert [notes.time_of(each) for each in (200, 201, 900)] == [ended, None, None]
    assert notes.earliest_time_of(500) == ended
    assert notes.revision_at(ended + 100) is None
    assert notes.observed_since(clock.now) == ended + DAY
    assert [notes.role_at("alder", each) for each in (ended + 100, clock.now)] == [None, "leads"]
    notes.learn(500, ended + 100)
    assert [notes.time_of(each) for each in (499, 500, 501)] == [None, ended + 100, None]


def test_a_pause_without_writes_is_not_a_gap(clock):
    notes = noted(clock, (0, 100), (10, 200), (DAY, 200))
    assert notes.revision_at(clock.now - 100) == 200


@pytest.mark.parametrize("seconds", [-5, 60])
def test_an_inconsistent_time_is_ignored(clock, seconds):
    """A publisher's clock may be wrong."""
    notes = noted(clock, (0, 100), (10, 200), (10, 300))
    notes.learn(150, clock.now + seconds)
    notes.learn(50, clock.now + seconds)
    assert (notes.time_of(50), notes.time_of(150)) == (None, pytest.approx(clock.now - 15))


def test_a_delayed_response_is_ignored(clock):
    notes = noted(clock, (0, 100), (10, 200), (1, 150))
    assert notes.revision_at(clock.now) == 200


def test_notes_survive_a_console_restart(clock, tmp_path):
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


def test_a_restore_discards_later_notes(clock, tmp_path):
    noted(clock, (0, 100), (10, 900), folder=tmp_path)
    noted(clock, (10, 50), (10, 60), folder=tmp_path)
    assert noted(clock, (10, 70), folder=tmp_path).time_of(55) == pytest.approx(clock.now - 15)


def test_invalid_lines_are_skipped(clock, tmp_path):
    noted(clock, (0, 100), (10, 200), folder=tmp_path)
    (file,) = tmp_path.iterdir()
    file.write_bytes(file.read_bytes() + b'\xff\0\n[]\n{"time": 1, "roles": 2}\n{"revision": 3')
    assert noted(clock, (10, 300), folder=tmp_path).time_of(250) == pytest.approx(clock.now - 5)


def test_an_unwritable_file_logs_one_warning(clock, tmp_path, caplog):
    occupied = tmp_path / "file"
    occupied.touch()
    notes = noted(clock, (0, 100), (10, 200), (10, 300), folder=occupied)
    assert notes.revision_at(clock.now) == 300
    assert [record.levelname for record in caplog.records] == ["WARNING"]


@pytest.mark.parametrize("busy_share", [0.001, 0.1, 1])
def test_thinning_preserves_times(clock, busy_share):
    """``busy_share`` is the fraction of ten-second intervals that contain writes."""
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


def test_watch_events_after_an_outage_get_no_time(clock):
    notes = noted(clock, (0, 90), (10, 100))
    clock.now += 3600
    for revision in range(101, 151):
        notes.note_event(revision)
    notes.note(150)
    clock.now += 1
    notes.note_event(151)
    assert [notes.time_of(each) for each in (101, 102, 150, 151)] == [None, None, None, clock.now]
