"""The API reference has every public name."""

import re
import runpy
from importlib import import_module
from types import ModuleType

import pytest

import etcd_pinwheel
from etcd_pinwheel import testing
from etcd_pinwheel.client import interceptors
from tests.support.paths import ROOT

REFERENCE = ROOT / "docs" / "reference"
PAGES = sorted(REFERENCE.glob("*.md"))
SHOWN = {name for page in PAGES for name in re.findall(r"^::: (\S+)", page.read_text(), re.M)}
INDEX = (REFERENCE / "api.md").read_text()
GENERATOR = runpy.run_path(str(REFERENCE / "api_index.py"))


@pytest.mark.parametrize("package", [etcd_pinwheel, testing], ids=lambda package: package.__name__)
def test_every_public_name_is_in_the_reference(package: ModuleType) -> None:
    missing = [
        name
        for name in package.__all__
        if not {f"{package.__name__}.{name}", GENERATOR["home"](package.__name__, name)} & SHOWN
    ]
    assert not missing


def test_every_interceptor_name_is_in_the_reference() -> None:
    for name in interceptors.__all__:
        assert {f"etcd_pinwheel.{name}", f"{interceptors.__name__}.{name}"} & SHOWN, name


def test_the_index_is_up_to_date() -> None:
    assert GENERATOR["render"]() == INDEX, "run python docs/reference/api_index.py"


@pytest.mark.parametrize("module", sorted(set(GENERATOR["PAGES"].values())))
def test_every_public_name_is_in_the_index(module: str) -> None:
    linked = re.findall(r"(?:^- |, )\[\**`(\w+)", INDEX, re.M)
    assert not set(import_module(module).__all__) - set(linked)


def test_every_page_of_directives_leads_to_the_index() -> None:
    for page in PAGES:
        introduction, directive, _ = page.read_text().partition("\n::: ")
        assert not directive or "](api.md#" in introduction, page.name
