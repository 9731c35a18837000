"""The Overview screen's recent events."""

import json

import pytest

from etcd_pinwheel.client.recipes.configuration.release import Canary, Pointer
from etcd_pinwheel.client.recipes.discovery.instance import Instance
from etcd_pinwheel.client.recipes.discovery.layouts import OwnLayout
from etcd_pinwheel.console.notes import Notes
from etcd_pinwheel.console.screens.overview.recent_events import (
    deleted_prefixes,
    expired_instances,
    latest,
    new_leaders,
    releases,
)
from etcd_pinwheel.console.sources.versions import Version, Versions

NO_NOTES = Notes()


def versions(changes):
    """Return versions from ``{key: [(revision, value), ...]}``. The first one creates its key."""
    found = Versions()
    for key, values in changes.items():
        created = values[0][0]
        for revision, value in values:
            found.add(key, Version(revision, value, created=created))
    return found


def summaries(events):
    return [(each.revision, *each.text) for each in events]


def test_releases_and_canaries():
    pointers = (
        Pointer(1, 1),
        Pointer(1, 2, (Canary(2, {}, 10),)),
        Pointer(1, 2, (Canary(2, {}, 50),)),
        Pointer(2, 2),
    )
    values = [(10 * n, each.to_json().encode()) for n, each in enumerate(pointers, 1)]
    values.insert(1, (15, b"no pointer"))
    found = list(releases(versions({b"settings/checkout/prod/current": values}), NO_NOTES))
    assert summaries(found) == [
        (10, "overview.released", "checkout", 1),
        (20, "overview.tries", "checkout", 2),
        (40, "overview.released", "checkout", 2),
    ]
    assert (found[0].screen, found[0].thing) == ("settings", "checkout/prod")


def test_a_release_from_before_the_history_is_not_an_event():
    """The oldest retained version may have changed only a canary."""
    later = Versions()
    later.add(b"settings/a/prod/current", Version(9, Pointer(3, 3).to_json().encode(), created=2))
    assert list(releases(later, NO_NOTES)) == []


def registration(name, *, leaving=False):
    instance = Instance(name, "10.0.0.1:80")
    ((key, value),) = OwnLayout().write("billing", instance, 0xABC, leaving=leaving).items()
    return key.encode(), value.encode()


def test_instances_that_deregistered_have_not_expired():
    (left, goodbye), (gone, last) = registration("1", leaving=True), registration("2")
    found = versions({left: [(1, goodbye), (5, None)], gone: [(2, last), (6, None)]})
    assert summaries(expired_instances(found, NO_NOTES)) == [
        (6, "overview.vanished", "billing", "2", 1)
    ]


def test_instances_that_expire_together_are_one_event():
    gone = dict(registration(str(n)) for n in range(5))
    found = versions(
        {key: [(1, value), (50 + n, None)] for n, (key, value) in enumerate(gone.items())}
    )
    assert summaries(expired_instances(found, NO_NOTES)) == [
        (54, "overview.vanished", "billing", "4", 5)
    ]


@pytest.mark.parametrize("value", [b"", b"[]", json.dumps({"Op": 0}).encode(), b"\xff"])
def test_keys_that_are_not_registrations_are_ignored(value):
    found = versions({b"services/billing/1/abc": [(1, value), (5, None)]})
    assert list(expired_instances(found, NO_NOTES)) == []


@pytest.mark.parametrize(
    ("keys", "prefix"),
    [
        (("shop/winter/1", "shop/winter/2"), "shop/winter/"),
        (("shop/winter/1", "shop/winters"), "shop/"),
        (("shop/winter/1", "stock/1"), ""),
        (("shop/winter/", "shop/winter/2"), "shop/winter/"),
    ],
)
def test_a_deleted_prefix(keys, prefix):
    found = versions({key.encode(): [(1, b"x"), (7, None)] for key in keys})
    (event,) = deleted_prefixes(found, NO_NOTES)
    assert event.text == ["overview.deleted", 2, prefix]
    assert event.position == 6  # the last revision at which the keys existed


def test_single_key_deletes_are_not_events():
    found = versions({f"jobs/{n}".encode(): [(1, b"x"), (7 + n, None)] for n in range(5)})
    assert list(deleted_prefixes(found, NO_NOTES)) == []


def test_the_three_most_recent_events_up_to_a_moment():
    now = [1000.0]
    notes = Notes(clock=lambda: now[0])
    for leader, other in (("alder", "birch"), ("birch", "alder"), ("alder", "birch")):
        for _ in range(10):
            notes.note(int(now[0]))
            notes.note_roles({leader: "leads", other: "follows"})
            now[0] += 10
    gone = {f"{at}/{n}".encode(): [(1, b"x"), (at, None)] for at in (1050, 1150) for n in (1, 2)}
    events = [*new_leaders(notes), *deleted_prefixes(versions(gone), notes)]
    assert [each.text for each in latest(events, 0, None)] == [
        ["overview.took-over", "alder"],
        ["overview.deleted", 2, "1150/"],
        ["overview.took-over", "birch"],
    ]
    assert [each.text for each in latest(events, 1120, 1120.0)] == [
        ["overview.took-over", "birch"],
        ["overview.deleted", 2, "1050/"],
    ]


def test_a_new_leader_is_an_event_only_if_the_console_observed_the_change():
    """The console cannot observe followers that are not among its endpoints."""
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
