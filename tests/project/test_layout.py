"""The layout of the repository. ``.importlinter`` has the rules for imports between packages."""

import ast
import re
from pathlib import Path

import pytest

from tests.support.paths import ROOT
from tests.support.wheels import SOURCE_DIRECTORIES, installed_files

CODE_DIRECTORIES = sorted(
    {*(each.split("/")[0] for each in SOURCE_DIRECTORIES), "examples", "tests"}
)
NAMED_BY_PYTHON_ETCD3 = ROOT / "compat" / "etcd3" / "utils.py"
TESTS = ROOT / "tests"


@pytest.mark.parametrize("directory", SOURCE_DIRECTORIES)
def test_type_checkers_find_each_directory_through_a_link(directory):
    assert (ROOT / "src" / "etcd_pinwheel" / directory).resolve() == ROOT / directory


def test_installed_modules_use_relative_imports():
    for path in installed_files().values():
        if path.suffix == ".py" and not path.is_relative_to(ROOT / "src"):
            for node in ast.walk(ast.parse(path.read_text("utf-8"))):
                if isinstance(node, ast.Import | ast.ImportFrom):
                    assert not re.match(r"\w+ etcd_pinwheel\b", ast.unparse(node)), path


@pytest.mark.parametrize("directory", CODE_DIRECTORIES)
def test_modules_are_named_for_their_subject(directory):
    for path in set((ROOT / directory).rglob("*.py")) - {NAMED_BY_PYTHON_ETCD3}:
        assert not re.fullmatch(r"(utils?|helpers?|common|misc|managers?)\.py", path.name), path


@pytest.mark.parametrize("tier", ["unit", "simulated", "integration"])
def test_a_tier_mirrors_the_source_tree(tier):
    folders = {path.parent.relative_to(TESTS / tier) for path in (TESTS / tier).rglob("*.py")}
    assert [folder for folder in folders if not (ROOT / folder).is_dir()] == []


def test_no_test_edits_the_import_path():
    edit = re.compile(r"sys\.path(\.insert|\.append|\.extend|\[| \+=)")
    others = set(TESTS.rglob("*.py")) - {Path(__file__)}
    assert [path for path in others if edit.search(path.read_text("utf-8"))] == []
