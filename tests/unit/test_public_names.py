"""The names of the package itself, which are loaded on first use."""

import ast
import re
from importlib.metadata import version
from pathlib import Path
from typing import Any

import etcd_pinwheel
from tests.support.paths import ROOT


def test_a_star_import_gives_all_public_names() -> None:
    """The same names that type checkers see."""
    tree = ast.parse(Path(etcd_pinwheel.__file__).read_text())
    imports = [node for node in ast.walk(tree) if isinstance(node, ast.ImportFrom) and node.level]
    typed = {alias.asname for node in imports for alias in node.names if alias.asname}
    given: dict[str, Any] = {}
    exec("from etcd_pinwheel import *", given)
    assert given.keys() - {"__builtins__"} == typed - {"__version__"}
    assert given["Client"] is etcd_pinwheel.Client


def test_the_version_matches_the_package_metadata() -> None:
    assert etcd_pinwheel.__version__ == version("etcd-pinwheel")


def test_the_changelog_starts_with_this_version_and_repeats_none():
    versions = re.findall(r"^## (\S+)", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)
    assert versions[0] == etcd_pinwheel.__version__.partition(".dev")[0]
    assert len(versions) == len(set(versions))
