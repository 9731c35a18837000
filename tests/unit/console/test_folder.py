"""Grouping of deletions into waves."""

import pytest

from etcd_pinwheel.console.screens.keys.folder import latest_wave


def unknown(revision):
    return None


@pytest.mark.parametrize(
    ("deleted", "time_of", "wave"),
    [
        ({}, unknown, []),
        ({"a": 5}, unknown, ["a"]),
        ({"a": 5, "b": 5, "c": 400, "d": 1_300}, unknown, ["a", "b", "c", "d"]),
        ({"a": 5, "b": 5_000, "c": 5_001}, unknown, ["b", "c"]),
        ({"a": 5, "b": 10, "c": 11}, {5: 0, 10: 3600, 11: 3601}.get, ["b", "c"]),
    ],
)
def test_deletions_in_quick_succession_form_one_wave(deleted, time_of, wave):
    assert sorted(latest_wave(deleted, time_of)) == wave
