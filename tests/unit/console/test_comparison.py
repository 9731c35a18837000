"""What differs between two texts."""

from __future__ import annotations

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcd_pinwheel.console.comparison import GAP, around_changes, compare


def changes(before, after):
    return [f"{sign}{line.strip()}" for sign, line in compare(before, after) if sign != " "]


@pytest.mark.parametrize(
    ("before", "after", "found"),
    [
        ("a\nb\nc", "a\nx\nc", ["-b", "+x"]),
        ("", "a\nb", ["+a", "+b"]),
        ("a", "", ["-a"]),
        ("a", "a", []),
        ('{"a": 1, "b": 2}', '{"b": 3, "a": 1}', ['-"b": 2', '+"b": 3']),
        ('{"a": 1}', '{"a": 1, "b": 2}', ['+"b": 2']),  # and no comma after "a"
        ('{"a": {"b": 1, "c": 2}}', '{"a": {"b": 1, "c": 3}}', ['-"c": 2', '+"c": 3']),
        ('{"a": {"b": 1}}', '{"a": 1}', ['-"a": {"b": 1}', '+"a": 1']),
        ('{"a": 1, "b": 0}', '{"a": true, "b": 0}', ['-"a": 1', '+"a": true']),
        ('{"a": 1}', '{"a":1}', ['-{"a": 1}', '+{"a":1}']),  # nothing else differs
        ("[1]", "[2]", ["-[1]", "+[2]"]),
    ],
)
def test_only_what_differs_has_a_sign(before, after, found):
    assert changes(before, after) == found


LINES = st.lists(st.sampled_from(["a", "b", "c", "{", "}"]), min_size=1, max_size=300)


@given(LINES, LINES)
def test_both_texts_are_in_their_comparison(before, after):
    found = compare("\n".join(before), "\n".join(after))
    assert [line for sign, line in found if sign != "+"] == before
    assert [line for sign, line in found if sign != "-"] == after


@pytest.mark.parametrize("lines", [["}"], ["a", "b"], ["}", "}", "},"]])
def test_many_lines_that_are_alike_are_compared(lines):
    # If each were compared with every other one, this would take minutes
    before = lines * (2_000 // len(lines))
    after = ["x", *before[::2], "y", *before]
    found = compare("\n".join(before), "\n".join(after))
    assert [line for sign, line in found if sign != "-"] == after


def test_a_change_in_a_large_text_stands_alone():
    before = [f"line {n}" for n in range(50_000)]
    after = [*before[:30_000], "new", *before[30_000:]]
    assert changes("\n".join(before), "\n".join(after)) == ["+new"]


def test_long_runs_of_equal_lines_are_left_out():
    before = {f"name-{n:03}": n for n in range(100)}
    found = around_changes(compare(json.dumps(before), json.dumps(before | {"name-050": 0})))
    assert [line.strip() for _, line in found] == [
        GAP,
        *(f'"name-{n:03}": {n}' for n in (47, 48, 49, 50)),
        '"name-050": 0',
        *(f'"name-{n:03}": {n}' for n in (51, 52, 53)),
        GAP,
    ]
