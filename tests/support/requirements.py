"""The requirements in pyproject.toml. This module needs only the standard library."""

import tomllib

from .paths import ROOT

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
EXTRAS = PROJECT["optional-dependencies"]
TOOLS = {"dev", "docs", "interop", "lint", "test", "types"}
FEATURES = EXTRAS.keys() - TOOLS
SELF = f"{PROJECT['name']}["


def own_requirements(extra):
    """Return an extra's requirements, without the extras that it includes."""
    return [each for each in EXTRAS[extra] if not each.startswith(SELF)]


def included_extras(extra):
    """Return an extra's name, and the names of all extras that it includes."""
    lists = (each.removeprefix(SELF)[:-1] for each in EXTRAS[extra] if each.startswith(SELF))
    names = (name for each in lists for name in each.split(","))
    return {extra}.union(*map(included_extras, names))
