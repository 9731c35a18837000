"""The API reference has every public name."""

from __future__ import annotations

import re
from types import ModuleType

import pytest

import etcd_pinwheel
from etcd_pinwheel.server_stub import local
from tests.support.paths import ROOT

PAGES = (ROOT / "docs" / "reference").glob("*.md")
SHOWN = {name for page in PAGES for name in re.findall(r"^::: (\S+)", page.read_text(), re.M)}


@pytest.mark.parametrize("package", [etcd_pinwheel, local], ids=lambda package: package.__name__)
def test_every_public_name_is_in_the_reference(package: ModuleType) -> None:
    missing = [
        name
        for name, home in package._HOMES.items()
        if not {f"{package.__name__}.{name}", f"etcd_pinwheel{home}"} & SHOWN
    ]
    assert not missing
