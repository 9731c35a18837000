"""The in-memory history of keys."""

from itertools import permutations

import pytest

from etcd_pinwheel.client.results import KeyValue
from etcd_pinwheel.client.watch.watch import EventType, WatchEvent
from etcd_pinwheel.console.key_range import KeyRange
from etcd_pinwheel.console.sources.versions import KEPT_BYTES, Version, Versions


def kv(revision, value=b"v", key=b"a", created=1):
    return KeyValue(key, value, created, revision, revision - created + 1, 0)


def put(revision, before=None, **more):
    return WatchEvent(EventType.PUT, kv(revision, **more), before)


def delete(revision, before=None, key=b"a"):
    return WatchEvent(EventType.DELETE, KeyValue(key, b"", 0, revision, 0, 0), before)


@pytest.mark.parametrize("order", list(permutations(range(3))))
def test_changes_may_arrive_in_any_order(order):
    events = [put(1), put(5, kv(1), value=b"w"), delete(9, kv(5, b"w"))]
    versions = Versions()
    for position in order:
        versions.add_event(events[position])
    assert [(each.revision, each.value) for each in versions.of(b"a")] == [
        (1, b"v"),
        (5, b"w"),
        (9, None),
    ]
    assert versions.count == 3


def test_a_key_has_a_version_at_each_revision():
    versions = Versions()
    for event in [put(3, created=3), delete(7)]:
        versions.add_event(event)
    assert versions.at(b"a", 2) is None
    assert versions.at(b"a", 6).is_new
    assert versions.at(b"a").value is None
    assert versions.existing(6).keys() == {b"a"}
    assert versions.existing() == {}


def test_only_the_beginning_of_a_value_is_kept():
    version = Version.of(kv(1, b"x" * 10_000))
    assert (len(version.value), version.size) == (KEPT_BYTES, 10_000)


def test_the_keys_of_a_range_are_in_order():
    versions = Versions()
    for key in (b"b/2", b"c", b"b/1", b"a"):
        versions.add(key, Version(1, b""))
    assert versions.within(KeyRange.prefix(b"b/")) == [b"b/1", b"b/2"]
    versions.add(b"b/0", Version(2, b""))
    assert list(versions) == [b"a", b"b/0", b"b/1", b"b/2", b"c"]
    assert versions.within(KeyRange.prefix(b"")) == list(versions)


def test_the_oldest_versions_are_dropped_except_for_current_ones():
    versions = Versions()
    versions.add(b"old", Version(1, b"current"))
    versions.add(b"deleted", Version(2, None))
    for revision in range(3, 23):
        versions.add(b"busy", Version(revision, b""))
    assert versions.keep(100) == 0
    assert versions.keep(10) == 13
    assert [each.revision for each in versions.of(b"busy")] == list(range(13, 23))
    assert versions.at(b"old").value == b"current"
    assert list(versions) == [b"busy", b"old"]
    assert versions.count == 11
