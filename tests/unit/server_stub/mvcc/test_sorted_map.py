"""The sorted mapping behaves as a dictionary that is sorted whenever it is read."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.server_stub.mvcc.sorted_map import SortedMap

KEYS = st.binary(min_size=1, max_size=2)
STEPS = st.lists(st.tuples(st.sampled_from(["set", "add", "delete"]), KEYS), max_size=200)


def filled(steps: list[tuple[str, bytes]]) -> tuple[SortedMap[int], dict[bytes, int]]:
    """Apply the steps to a mapping with small leaves, and to a dictionary."""
    made: SortedMap[int] = SortedMap(max_leaf_keys=4)
    model: dict[bytes, int] = {}
    for number, (step, key) in enumerate(steps):
        if step == "set":
            made[key] = model[key] = number
        elif step == "add":
            assert made.add(key, number) == model.get(key)
            model.setdefault(key, number)
        elif key in model:
            del made[key], model[key]
        else:
            with pytest.raises(KeyError):
                del made[key]
        made._check()
    return made, model


@given(STEPS, KEYS)
def test_single_keys(steps: list[tuple[str, bytes]], key: bytes) -> None:
    made, model = filled(steps)
    assert len(made) == len(model)
    assert list(made) == sorted(model)
    assert (key in made) == (key in model)
    assert made.get(key) == model.get(key)
    if key in model:
        assert made[key] == model[key]
    else:
        with pytest.raises(KeyError):
            made[key]


@given(STEPS, st.binary(max_size=2), st.none() | st.binary(max_size=2))
def test_ranges(steps: list[tuple[str, bytes]], first: bytes, end: bytes | None) -> None:
    made, model = filled(steps)
    expected = [
        (key, model[key]) for key in sorted(model) if first <= key and (end is None or key < end)
    ]
    assert list(made.items(first, end)) == expected
    assert list(made.values(first, end)) == [value for _, value in expected]
    assert list(made.reversed_items(first, end)) == expected[::-1]
    assert made.count(first, end) == len(expected)
    assert [made.key_at(position) for position in range(len(made))] == sorted(model)


def test_counts_over_many_leaves_follow_changes() -> None:
    made: SortedMap[int] = SortedMap(max_leaf_keys=4)
    for number in range(200):
        made[b"%03d" % number] = 0
        assert made.count(b"007") == max(number - 6, 0)
    for number in range(10, 100):
        del made[b"%03d" % number]
        assert made.count(b"007", b"190") == 183 - (number - 9)


def test_leaves_merge_when_keys_are_deleted() -> None:
    made: SortedMap[int] = SortedMap(max_leaf_keys=8)
    keys = [b"%04d" % number for number in range(1000)]
    for key in keys:
        made[key] = 0
    for key in keys[:-1]:
        del made[key]
    made._check()
    assert len(made._keys) <= 2


def test_descending_keys_leave_no_empty_leaf() -> None:
    made: SortedMap[int] = SortedMap(max_leaf_keys=8)
    for number in range(1000, 0, -1):
        made[b"%04d" % number] = 0
        if number <= 980:
            del made[b"%04d" % (number + 20)]
    made._check()
    assert len(made._keys) <= 20
