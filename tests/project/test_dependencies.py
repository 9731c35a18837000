"""The dependency groups, the extras that repeat them, and the constraints file agree."""

import re
import tomllib

import pytest
from packaging.requirements import Requirement

from tests.support.paths import ROOT

PYPROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))
GROUPS = PYPROJECT["dependency-groups"]
EXTRAS = PYPROJECT["project"]["optional-dependencies"]


def test_the_dev_extra_has_every_feature_and_the_tools_of_three_groups():
    features = ",".join(sorted(EXTRAS.keys() - {"dev", "docs"}))
    tools = {*GROUPS["test"], *GROUPS["lint"], *GROUPS["interop"]}
    assert set(EXTRAS["dev"]) == {f"etcd-pinwheel[{features}]", *tools}


@pytest.mark.parametrize(
    ("path", "omitted"), [("Makefile", {"bench"}), (".github/workflows/test.yml", set())]
)
def test_the_test_environments_have_every_feature(path, omitted):
    features = ",".join(sorted(EXTRAS.keys() - {"dev", "docs"} - omitted))
    assert features in re.findall(r"[a-z,]+", (ROOT / path).read_text("utf-8"))


def test_the_docs_extra_equals_its_group():
    assert EXTRAS["docs"] == GROUPS["docs"]


def test_the_constraints_pin_every_tool_and_hold_nothing_else():
    lines = (ROOT / "constraints.txt").read_text().splitlines()
    assert [line for line in lines if not re.fullmatch(r"[a-z0-9-]+==[0-9a-z.]+", line)] == []
    pins = dict(line.split("==") for line in lines)
    tools = [Requirement(each) for group in GROUPS.values() for each in group]
    assert pins.keys() == {tool.name.lower() for tool in tools}
    for tool in tools:
        assert tool.specifier.contains(pins[tool.name.lower()], prereleases=True), tool
