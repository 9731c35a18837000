"""The code in the drivers' sections of the docs, or of the archived release."""

import re
from collections.abc import Iterable

from tests.support.examples import INTEGRATION_DOCS
from tests.support.paths import ROOT
from tests.support.promises.programs import read_section

ADDRESSES = "10.0.0.1:2379,10.0.0.2:2379,10.0.0.3:2379"


def block(name: str, language: str, endpoints: Iterable[str]) -> str:
    """Return a section's only block in a language, with these endpoints substituted."""
    text = read_section(INTEGRATION_DOCS, name)
    [code] = re.findall(rf"^```{language}\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    code = code.replace(ADDRESSES, ",".join(endpoints))
    assert "10.0.0." not in code
    return code


def options(name: str) -> set[str]:
    """Return the names in the options table of the current page, never of an archived one."""
    text = read_section(ROOT / "docs", name)
    table = text.partition("| Option |")[2].partition("\n\n")[0]
    first_cells = re.findall(r"^\| (.*?) \|", table, re.MULTILINE)
    return set(re.findall(r"`(\w+)`", "".join(first_cells)))
