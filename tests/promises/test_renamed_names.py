"""The old names in the upgrade guide are aliases of the new ones."""

import re
from functools import reduce

import pytest

import etcd_pinwheel
from etcd_pinwheel import balancers
from etcd_pinwheel.client import balancing, generations
from tests.support.paths import ROOT

GUIDE = (ROOT / "docs/reference/upgrading.md").read_text("utf-8")
RENAMES = re.findall(r"^\| `([A-Z][\w.]*)` \| `([A-Z][\w.]*)` \|$", GUIDE, re.MULTILINE)


def find(name):
    first, *rest = name.split(".")
    home = next(m for m in (etcd_pinwheel, balancers, balancing, generations) if hasattr(m, first))
    return reduce(getattr, rest, getattr(home, first))


def test_the_guide_lists_renames():
    assert ("Need", "Consistency") in RENAMES


@pytest.mark.parametrize(("old", "new"), RENAMES)
def test_the_old_name_is_an_alias(old, new):
    assert find(old) is find(new)
