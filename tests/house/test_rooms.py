"""The structure of the code: which imports are allowed, and how long files may be."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from functools import cache
from pathlib import Path

import pytest
from wheels import SOURCE_DIRECTORIES, installed_files

ROOT = Path(__file__).parents[2]
MAY_IMPORT: dict[str, set[str]] = {
    "cli": {"benchmarks", "client", "console", "loadgen", "protos", "server_stub"},
    "benchmarks": {"client", "loadgen", "server_stub"},
    "compat": {"balancers", "client", "protos"},
    "console": {"client"},
    "client": {"balancers", "protos"},
    "balancers": set(),
    "loadgen": set(),
    "protos": set(),
    "server_stub": {"protos"},
}
ROOMS = tuple(MAY_IMPORT)
SOURCES = sorted(
    path
    for path in installed_files().values()
    if path.suffix == ".py" and not path.is_relative_to(ROOT / "src")
)


@cache
def nodes_of(path: Path) -> list[ast.AST]:
    """Return all nodes of a module's syntax tree, which many tests look at."""
    return list(ast.walk(ast.parse(path.read_text())))


def imports_of(path: Path) -> Iterator[tuple[str, ...]]:
    """Yield the imports of a module, as paths from the root of the package."""
    here = path.relative_to(ROOT).parent.parts
    for node in nodes_of(path):
        if isinstance(node, ast.ImportFrom) and node.level:
            base = here[: len(here) - node.level + 1]
            stem = (*base, *(node.module.split(".") if node.module else ()))
            for name in node.names:
                yield (*stem, name.name)
        elif isinstance(node, ast.ImportFrom) and node.module:
            for name in node.names:
                yield (*node.module.split("."), name.name)
        elif isinstance(node, ast.Import):
            for name in node.names:
                yield tuple(name.name.split("."))


@pytest.mark.parametrize("room", ROOMS)
def test_a_room_imports_only_what_it_may(room: str) -> None:
    for path in SOURCES:
        if path.relative_to(ROOT).parts[0] != room:
            continue
        for target in imports_of(path):
            assert target[0] != "etcd_pinwheel", f"{path} imports the package by its absolute name"
            assert target[0] not in {"tests", "examples"}, f"{path} imports {target}"
            if target[0] == "benchmarks":
                assert "/".join(target[:2]) in SOURCE_DIRECTORIES, f"{target} is not installed"
            if target[0] in ROOMS and target[0] != room:
                assert target[0] in MAY_IMPORT[room], f"{path} imports {'.'.join(target)}"


def test_no_benchmark_imports_the_cli() -> None:
    for path in (ROOT / "benchmarks").rglob("*.py"):
        assert ("etcd_pinwheel", "cli") not in {target[:2] for target in imports_of(path)}, path


def test_balancers_import_neither_grpc_nor_protobuf() -> None:
    for path in (ROOT / "balancers").rglob("*.py"):
        named = {target[0] for target in imports_of(path)}
        assert not named & {"grpc", "google", "asyncio", "threading", "time", "socket"}, path


def imports_within(folder: Path) -> dict[str, set[str]]:
    """Return the imports between the parts of a folder, which are modules and folders."""
    inside = folder.relative_to(ROOT).parts
    parts: dict[str, set[str]] = {}
    for path in folder.rglob("*.py"):
        part = path.relative_to(folder).with_suffix("").parts[0]
        targets = (target[: len(inside) + 1] for target in imports_of(path))
        named = {target[-1] for target in targets if target[:-1] == inside}
        parts.setdefault(part, set()).update(named - {part})
    return {part: named & parts.keys() for part, named in parts.items()}


def cycle_in(imports: dict[str, set[str]]) -> list[str]:
    """Return the parts that import each other in a circle, or depend on such parts."""
    left = {part: set(named) for part, named in imports.items()}
    while lowest := {part for part, named in left.items() if not named & left.keys()}:
        for part in lowest:
            del left[part]
    return sorted(left)


FOLDERS = sorted({str(path.parent.relative_to(ROOT)) for path in SOURCES})
BENCHMARKS = sorted(
    {str(path.parent.relative_to(ROOT)) for path in ROOT.glob("benchmarks/**/*.py")} - {*FOLDERS}
)


@pytest.mark.parametrize(
    "folder", [*FOLDERS, *(pytest.param(each, marks=pytest.mark.slow) for each in BENCHMARKS)]
)
def test_imports_go_one_way(folder: str) -> None:
    """Imports under TYPE_CHECKING count, too, since a reader follows them."""
    assert cycle_in(imports_within(ROOT / folder)) == []


@pytest.mark.parametrize("directory", SOURCE_DIRECTORIES)
def test_type_checkers_find_each_directory_through_a_link(directory: str) -> None:
    assert (ROOT / "src" / "etcd_pinwheel" / directory).resolve() == ROOT / directory


OUTSIDE = ("tests", "examples")
NAMED_BY_OTHERS = ROOT / "compat" / "etcd3" / "utils.py"
FOLDERS_OF_CODE = (*ROOMS, *OUTSIDE)


@pytest.mark.parametrize(
    "folder", [*ROOMS, *(pytest.param(each, marks=pytest.mark.slow) for each in OUTSIDE)]
)
def test_files_and_functions_stay_readable(folder: str) -> None:
    for path in (ROOT / folder).rglob("*.py"):
        if path == ROOT / "protos" / "rpcs.py":  # a table, written by regenerate.py
            continue
        text = path.read_text()
        assert text.count("\n") <= 650, f"is {path} still one job? Split it by subject"
        for node in nodes_of(path):
            if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
                docstring = (ast.get_docstring(node) or "").count("\n")
                length = (node.end_lineno or 0) - node.lineno + 1 - docstring
                assert length <= 80, f"{node.name} in {path} has {length} lines"


@pytest.mark.parametrize("folder", FOLDERS_OF_CODE)
def test_modules_are_named_for_their_noun(folder: str) -> None:
    for path in set((ROOT / folder).rglob("*.py")) - {NAMED_BY_OTHERS}:
        assert not re.fullmatch(r"(utils?|helpers?|common|misc|managers?)\.py", path.name), path


def test_test_files_have_unique_names() -> None:
    names = [path.name for path in (ROOT / "tests").rglob("test_*.py")]
    assert len(names) == len(set(names)), "importlib mode needs it"
