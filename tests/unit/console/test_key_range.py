"""Ranges of keys."""

import itertools

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.console.key_range import ALL_KEYS, KeyRange, merged

KEYS = st.binary(min_size=1, max_size=2).filter(lambda key: key != b"\0")
RANGES = st.one_of(
    st.builds(KeyRange.one, KEYS),
    st.builds(KeyRange.prefix, st.binary(max_size=2)),
    st.builds(lambda a, b: KeyRange(min(a, b), max(a, b) + b"\0"), KEYS, KEYS),
)


@given(RANGES, RANGES, KEYS)
def test_an_intersection_has_the_keys_that_are_in_both(one, other, key):
    part = one.part(other)
    assert (part is not None and key in part) == (key in one and key in other)


@given(st.lists(RANGES), KEYS)
def test_merged_ranges_have_the_same_keys_and_do_not_touch(ranges, key):
    found = merged(ranges)
    assert any(key in each for each in found) == any(key in each for each in ranges)
    assert all(not a.reaches(b.start) for a, b in itertools.pairwise(found))


@pytest.mark.parametrize(
    ("key", "is_in"), [(b"shop/", True), (b"shop/a", True), (b"shop", False), (b"shop0", False)]
)
def test_the_bounds_of_a_prefix(key, is_in):
    assert (key in KeyRange.prefix(b"shop/")) == is_in


def test_all_keys_are_a_range():
    assert b"\xff\xff" in ALL_KEYS
    assert b"\xff\xff" in KeyRange.prefix(b"\xff")
    assert ALL_KEYS.part(KeyRange.one(b"a")) == KeyRange.one(b"a")
    assert KeyRange.one(b"a").part(KeyRange.one(b"b")) is None


def test_a_range_relative_to_a_namespace():
    assert KeyRange.prefix(b"b/x/").relative_to(b"b/") == KeyRange.prefix(b"x/")
    assert KeyRange.prefix(b"b/x/").relative_to(b"") == KeyRange.prefix(b"b/x/")
    assert KeyRange.prefix(b"a/").relative_to(b"b/") is None
    for outer in (b"", b"b", b"b/"):
        assert KeyRange.prefix(outer).relative_to(b"b/") == KeyRange.prefix(b"")
