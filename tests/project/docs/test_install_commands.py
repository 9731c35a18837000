"""The commands that install the package work where their pages and messages say."""

from __future__ import annotations

import re
import shlex
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.paths import ROOT

EXTRAS = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]
ROOMS = ("cli", "client", "console", "server_stub")
PACKAGE = "."
"""What the docs tell pip to install, until the package is on an index."""
SOURCES = [path for room in ROOMS for path in (ROOT / room).rglob("*.py")]
PAGES = [
    path for place in ("*.md", "docs/**/*.md", "examples/**/*.py") for path in ROOT.glob(place)
]
COMMAND = re.compile(r"pip install((?:\s+(?:'[^']+'|[\w.,=<>\[\]-]+))+)")
OURS = re.compile(r"(\.|etcd-pinwheel)(?:\[([\w,]+)\])?")


def installed(text: str) -> Iterator[tuple[str, list[str]]]:
    """Yield how each command in a text names this package, and the extras."""
    for command in COMMAND.findall(text):
        for word in shlex.split(command):
            if ours := OURS.fullmatch(word):  # not "name @ URL", which needs no index
                yield ours[1], ours[2].split(",") if ours[2] else []


def test_commands_work_as_they_stand() -> None:
    found = 0
    for path in (*PAGES, *SOURCES):
        for package, extras in installed(path.read_text("utf-8")):
            assert package == PACKAGE, f"{path}: pip finds nothing called {package}"
            assert set(extras) <= EXTRAS.keys(), path
            found += 1
    assert found > 10


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("    pip install 'etcd-pinwheel[cli,srv]'\n", [("etcd-pinwheel", ["cli", "srv"])]),
        ("Both need `pip install\n'etcd-pinwheel[srv]'`.", [("etcd-pinwheel", ["srv"])]),
        ("pip install --editable . kazoo # and more", [(".", [])]),
        ("`pip install etcd3`", []),
        ("pip install 'etcd-pinwheel[cli] @ git+https://example.org/p.git'", []),
    ],
)
def test_commands_are_found(text: str, found: list[tuple[str, list[str]]]) -> None:
    assert list(installed(text)) == found


def test_messages_name_extras_that_exist() -> None:
    named = re.findall(r"""\binstall\(["'](\w+)["']\)""", "".join(map(Path.read_text, SOURCES)))
    assert set(named) == {"bench", "console", "server", "settings", "srv"}
    assert set(named) <= EXTRAS.keys()


def test_the_bench_extra_is_the_server_the_cli_and_two_libraries() -> None:
    own = set(EXTRAS["bench"]) - {*EXTRAS["server"], *EXTRAS["cli"]}
    assert {*EXTRAS["server"], *EXTRAS["cli"]} <= set(EXTRAS["bench"])
    assert {requirement.partition(">")[0] for requirement in own} == {"matplotlib", "rich"}
