"""The extras and the constraints file agree, and list each requirement once."""

import re
from collections import Counter

import pytest
from packaging.requirements import Requirement

from tests.support.paths import ROOT
from tests.support.requirements import (
    EXTRAS,
    FEATURES,
    PROJECT,
    TOOLS,
    included_extras,
    own_requirements,
)


def test_each_requirement_is_listed_once():
    lists = [PROJECT["dependencies"], *map(own_requirements, EXTRAS)]
    counts = Counter(Requirement(each).name.lower() for listed in lists for each in listed)
    assert [name for name, count in counts.items() if count > 1] == []


@pytest.mark.parametrize(
    ("extra", "included"),
    [
        ("dev", EXTRAS.keys() - {"docs"}),
        ("test", FEATURES - {"bench"}),
        ("bench", {"cli", "server"}),
        ("console", {"cli", "settings"}),
    ],
)
def test_an_extra_includes_those_that_its_users_need(extra, included):
    assert included_extras(extra) >= included


def test_no_feature_installs_a_development_tool():
    assert set().union(*map(included_extras, FEATURES)) == FEATURES


def test_the_constraints_pin_every_tool_and_hold_nothing_else():
    lines = (ROOT / "constraints.txt").read_text().splitlines()
    assert [line for line in lines if not re.fullmatch(r"[a-z0-9-]+==[0-9a-z.]+", line)] == []
    pins = dict(line.split("==") for line in lines)
    tools = [Requirement(each) for extra in TOOLS for each in own_requirements(extra)]
    assert pins.keys() == {tool.name.lower() for tool in tools}
    for tool in tools:
        assert tool.specifier.contains(pins[tool.name.lower()], prereleases=True), tool
