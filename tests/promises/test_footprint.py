"""Everyday applications cause exactly the work that footprint.toml records."""

import tomllib
from collections import Counter
from contextlib import nullcontext

import pytest

from tests.support.paths import PROMISES
from tests.support.promises.footprint.applications import NAMES
from tests.support.promises.footprint.measure import in_virtual_time, live_member

RECORDED = tomllib.loads((PROMISES / "footprint.toml").read_text())


@pytest.mark.parametrize("name", NAMES)
def test_the_footprint_in_virtual_time(name):
    assert in_virtual_time(name) == RECORDED[name]["virtual"]


@pytest.fixture(scope="module")
def shared_member():
    with live_member() as measure:
        yield measure


@pytest.fixture
def measure(name, shared_member):
    """Measure on the shared member, unless the application enables authentication."""
    with live_member() if name == "login" else nullcontext(shared_member) as measure:
        yield measure


@pytest.mark.sampled
@pytest.mark.parametrize("variant", RECORDED["variants"])
@pytest.mark.parametrize("name", NAMES)
def test_the_footprint_of_each_client_and_transport(measure, name, variant):
    recorded, found = RECORDED[name]["live"], measure(name, variant)
    column = RECORDED["variants"].index(variant)
    assert found["server"] <= Counter(recorded["max_server"])
    assert found["threads"] <= recorded["max_threads"][column]
    assert found["modules"] == recorded["modules"][column]
    assert found["libraries"] == RECORDED["libraries"][variant.split()[1]]
    for row in ("interceptors", "metrics", "warnings"):
        assert found[row] == recorded[row], row
