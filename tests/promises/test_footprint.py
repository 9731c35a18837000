"""Everyday applications cause exactly the work that footprint.toml records."""

import tomllib
from collections import Counter

import pytest

from tests.support.paths import PROMISES
from tests.support.promises.footprint.applications import NAMES
from tests.support.promises.footprint.measure import in_real_processes, in_virtual_time

RECORDED = tomllib.loads((PROMISES / "footprint.toml").read_text())


@pytest.mark.parametrize("name", NAMES)
def test_the_footprint_in_virtual_time(name):
    assert in_virtual_time(name) == RECORDED[name]["virtual"]


@pytest.mark.process
@pytest.mark.parametrize("name", NAMES)
def test_the_footprint_of_each_client_and_transport(name):
    recorded = RECORDED[name]["live"]
    for variant, found in in_real_processes(name).items():
        print(variant, found)
        column = RECORDED["variants"].index(variant)
        assert found["server"] <= Counter(recorded["max_server"])
        assert found["threads"] <= recorded["max_threads"][column]
        assert found["modules"] == recorded["modules"][column]
        assert found["libraries"] == RECORDED["libraries"][variant.split()[1]]
        for row in ("interceptors", "metrics", "warnings"):
            assert found[row] == recorded[row], row
