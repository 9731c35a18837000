"""Line-based diffs."""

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
        ('{"a": 1}', '{"a": 1, "b": 2}', ['+"b": 2']),  # The new comma is ignored.
        ('{"a": {"b": 1, "c": 2}}', '{"a": {"b": 1, "c": 3}}', ['-"c": 2', '+"c": 3']),
        ('{"a": {"b": 1}}', '{"a": 1}', ['-"a": {"b": 1}', '+"a": 1']),
        ('{"a": 1, "b": 0}', '{"a": true, "b": 0}', ['-"a": 1', '+"a": true']),
        ('{"a": 1}', '{"a":1}', ['-{"a": 1}', '+{"a":1}']),  # Only the formatting differs.
        ("[1]", "[2]", ["-[1]", "+[2]"]),
    ],
)
def test_only_changed_lines_are_marked(before, after, found):
    assert changes(before, after) == found


@pytest.mark.parametrize(
    ("before", "after", "added"),
    [
        ("a", "a ", ["a "]),
        ("a\nb", "a\r\nb", ["a\r"]),
        ("a", "a\n", [""]),
        ('{"a": 1}', '{"a": 2}\n', ['{"a": 2}', ""]),
        ('{\n"a": 1\n}', '{\t\n"a": 2\n}', ["{\t", '"a": 2']),
        ('{"a": 1}\n', '{"a": 2}\n', ['  "a": 2']),
    ],
)
def test_changes_in_trailing_whitespace_are_kept(before, after, added):
    assert [line for sign, line in compare(before, after) if sign == "+"] == added


LINES = st.lists(st.sampled_from(["a", "b", "c", "{", "}"]), min_size=1, max_size=300)


@given(LINES, LINES)
def test_diff_contains_both_texts(before, after):
    found = compare("\n".join(before), "\n".join(after))
    assert [line for sign, line in found if sign != "+"] == before
    assert [line for sign, line in found if sign != "-"] == after


@pytest.mark.parametrize("lines", [["}"], ["a", "b"], ["}", "}", "},"]])
def test_many_identical_lines_are_compared(lines):
    # Comparing each line with every other would take minutes.
    before = lines * (2_000 // len(lines))
    after = ["x", *before[::2], "y", *before]
    found = compare("\n".join(before), "\n".join(after))
    assert [line for sign, line in found if sign != "-"] == after


def test_single_change_in_a_large_text_is_isolated():
    before = [f"line {n}" for n in range(50_000)]
    after = [*before[:30_000], "new", *before[30_000:]]
    assert changes("\n".join(before), "\n".join(after)) == ["+new"]


def test_long_runs_of_unchanged_lines_are_collapsed():
    before = {f"name-{n:03}": n for n in range(100)}
    found = around_changes(compare(json.dumps(before), json.dumps(before | {"name-050": 0})))
    assert [line.strip() for _, line in found] == [
        GAP,
        *(f'"name-{n:03}": {n}' for n in (47, 48, 49, 50)),
        '"name-050": 0',
        *(f'"name-{n:03}": {n}' for n in (51, 52, 53)),
        GAP,
    ]
