"""The code on the drivers' pages."""

from __future__ import annotations

import re
from collections.abc import Iterable

from tests.support.examples import INTEGRATION_DOCS
from tests.support.paths import ROOT

PAGES = ROOT / "docs" / "integrations"
ADDRESSES = "10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379"


def block(page: str, language: str, endpoints: Iterable[str]) -> str:
    """Return a page's only block in a language as it stands, but with these endpoints."""
    text = (INTEGRATION_DOCS / "integrations" / page).read_text()
    [code] = re.findall(rf"^```{language}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    code = code.replace(ADDRESSES, ",".join(endpoints))
    assert "10.0.0." not in code
    return code


def options(page: str) -> set[str]:
    """Return the names in the options table of the current page, never of an archived one."""
    table = (PAGES / page).read_text().partition("| Option |")[2].partition("\n\n")[0]
    first_cells = re.findall(r"^\| (.*?) \|", table, re.MULTILINE)
    return set(re.findall(r"`(\w+)`", "".join(first_cells)))
