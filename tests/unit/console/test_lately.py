"""What has happened lately."""

from __future__ import annotations

import json

import pytest

from etcd_pinwheel.client.recipes.configuration.release import Canary, Pointer
from etcd_pinwheel.client.recipes.discovery.instance import Instance
from etcd_pinwheel.client.recipes.discovery.layouts import OwnLayout
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.screens.overview.lately import (
    deleted_folders,
    departures,
    latest,
    new_leaders,
    releases,
)
from etcd_pinwheel.console.sources.versions import Version, Versions

NOBODY = Notes()


def versions(changes):
    """Return versions from ``{key: [(revision, value), ...]}``; the first one creates its key."""
    found = Versions()
    for key, values in changes.items():
        created = values[0][0]
        for revision, value in values:
            found.add(key, Version(revision, value, created=created))
    return found


def told(events):
    return [(each.revision, *each.text) for each in events]


def test_releases_and_trials():
    pointers = (
        Pointer(1, 1),
        Pointer(1, 2, (Canary(2, {}, 10),)),
        Pointer(1, 2, (Canary(2, {}, 50),)),
        Pointer(2, 2),
    )
    values = [(10 * n, each.to_json().encode()) for n, each in enumerate(pointers, 1)]
    values.insert(1, (15, b"no pointer"))
    found = list(releases(versions({b"settings/checkout/prod/current": values}), NOBODY))
    assert told(found) == [
        (10, "overview.released", "checkout", 1),
        (20, "overview.tries", "checkout", 2),
        (40, "overview.released", "checkout", 2),
    ]
    assert (found[0].screen, found[0].thing) == ("settings", "checkout/prod")


def test_a_release_from_before_the_history_is_no_event():
    """The first value that is left may have changed something else."""
    later = Versions()
    later.add(b"settings/a/prod/current", Version(9, Pointer(3, 3).to_json().encode(), created=2))
    assert list(releases(later, NOBODY)) == []


def registration(name, *, leaving=False):
    instance = Instance(name, "10.0.0.1:80")
    ((key, value),) = OwnLayout().write("billing", instance, 0xABC, leaving=leaving).items()
    return key.encode(), value.encode()


def test_instances_that_said_goodbye_have_not_vanished():
    (left, goodbye), (gone, last) = registration("1", leaving=True), registration("2")
    found = versions({left: [(1, goodbye), (5, None)], gone: [(2, last), (6, None)]})
    assert told(departures(found, NOBODY)) == [(6, "overview.vanished", "billing", "2", 1)]


def test_many_instances_that_vanish_together_are_one_event():
    gone = dict(registration(str(n)) for n in range(5))
    found = versions(
        {key: [(1, value), (50 + n, None)] for n, (key, value) in enumerate(gone.items())}
    )
    assert told(departures(found, NOBODY)) == [(54, "overview.vanished", "billing", "4", 5)]


@pytest.mark.parametrize("value", [b"", b"[]", json.dumps({"Op": 0}).encode(), b"\xff"])
def test_keys_that_are_no_instances_are_left_out(value):
    found = versions({b"services/billing/1/abc": [(1, value), (5, None)]})
    assert list(departures(found, NOBODY)) == []


@pytest.mark.parametrize(
    ("keys", "folder"),
    [
        (("shop/winter/1", "shop/winter/2"), "shop/winter/"),
        (("shop/winter/1", "shop/winters"), "shop/"),
        (("shop/winter/1", "stock/1"), ""),
        (("shop/winter/", "shop/winter/2"), "shop/winter/"),
    ],
)
def test_a_deleted_folder(keys, folder):
    found = versions({key.encode(): [(1, b"x"), (7, None)] for key in keys})
    (event,) = deleted_folders(found, NOBODY)
    assert event.text == ["overview.deleted", 2, folder]
    assert event.position == 6  # then it was still there


def test_keys_that_programs_delete_one_by_one_are_no_folder():
    found = versions({f"jobs/{n}".encode(): [(1, b"x"), (7 + n, None)] for n in range(5)})
    assert list(deleted_folders(found, NOBODY)) == []


def test_the_latest_three_until_a_moment():
    now = [1000.0]
    notes = Notes(clock=lambda: now[0])
    for leader, other in (("alder", "birch"), ("birch", "alder"), ("alder", "birch")):
        for _ in range(10):
            notes.note(int(now[0]))
            notes.note_roles({leader: "leads", other: "follows"})
            now[0] += 10
    gone = {f"{at}/{n}".encode(): [(1, b"x"), (at, None)] for at in (1050, 1150) for n in (1, 2)}
    events = [*new_leaders(notes), *deleted_folders(versions(gone), notes)]
    assert [each.text for each in latest(events, 0, None)] == [
        ["overview.took-over", "alder"],
        ["overview.deleted", 2, "1150/"],
        ["overview.took-over", "birch"],
    ]
    assert [each.text for each in latest(events, 1120, 1120.0)] == [
        ["overview.took-over", "birch"],
        ["overview.deleted", 2, "1050/"],
    ]


def test_a_new_leader_is_an_event_only_if_the_console_saw_it_come():
    """Followers that are no endpoints are not seen."""
    now = [1000.0]
    notes = Notes(clock=lambda: now[0])
    for seconds, alder, birch in (
        (0, "leads", "unseen"),
        (2, "unseen", "leads"),
        (999, "leads", "unseen"),
    ):
        now[0] += seconds
        notes.note_roles({"alder": alder, "birch": birch})
    assert [each.text for each in new_leaders(notes)] == [["overview.took-over", "birch"]]
