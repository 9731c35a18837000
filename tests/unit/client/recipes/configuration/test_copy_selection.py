"""The choice of settings to copy between environments."""

import pytest

from etcd_pinwheel import InvalidArgument
from etcd_pinwheel.client.recipes.configuration.selection import Selection


@pytest.mark.parametrize(
    ("source", "target", "only", "exclude", "expected"),
    [
        ({"a": 1, "ab": 1}, {"ab": 2}, "a", (), {"a": 1, "ab": 2}),
        ({"a": None}, {"b": 2, "c": 2}, None, "b", {"a": None, "b": 2}),
        ({"a": {"b": 1}}, {}, None, "a.b", {}),
        ({}, {"a": {"b": 2}, "c": {}}, "a.b", (), {"c": {}}),
        ({"a": {}}, {"a": {"b": 2, "c": 2}}, "a", "a.b", {"a": {"b": 2}}),
        ({"a": {"b": 1}}, {"a": 2}, "a", (), {"a": {"b": 1}}),
        ({"a": {"b": 1}}, {"a": 2}, "a.b", "a", {"a": 2}),
        ({"a.b": 1, "a": {"b": 1}}, {}, '"a.b"', (), {"a.b": 1}),
        ({"a": [1, 1]}, {"a": [2, 2, 2]}, "a[1]", (), {"a": [2, 1, 2]}),
        ({"a": [1, 1]}, {"a": [2]}, "a[1]", (), {"a": [2, 1]}),
        ({"a": []}, {"a": [2]}, "a[0]", (), {"a": []}),
        ({"a": [{"b": 1, "c": 1}]}, {"a": [{"b": 2}]}, None, "a[0].b", {"a": [{"b": 2, "c": 1}]}),
        ({"a": [{"b": 1}, 1]}, {}, None, "a[0].b", {"a": [{}, 1]}),
        ({"a": [1]}, {}, None, "a[0]", {"a": []}),
    ],
)
def test_selection(source, target, only, exclude, expected):
    assert Selection.of(only, exclude).apply(source, target) == expected


@pytest.mark.parametrize(
    ("only", "exclude", "message"),
    [
        ("x", (), "neither environment defines 'x'"),
        (None, "list[2]", "neither environment defines"),
        ("list[1]", (), "'list' would have a gap"),
        ("", (), "only must be a path"),
        ("a.b", (), "'a' is a section in only one environment"),
        (None, [{}], "exclude must be a path"),
        (5, (), "only must be a path"),
    ],
)
def test_invalid_selection(only, exclude, message):
    with pytest.raises(InvalidArgument, match=message):
        Selection.of(only, exclude).apply({"a": {"b": 1}, "list": [1, 1]}, {"a": 2})
