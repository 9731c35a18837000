"""The commands that install the package work where their pages and messages say."""

import re
import shlex
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.paths import ROOT
from tests.support.requirements import EXTRAS

ROOMS = ("base", "cli", "client", "console", "server_stub", "src")
PACKAGE = re.compile(r".*/etcd-pinwheel")
"""The argument that the docs give pip, until the package is on an index.

A bare ``.`` would install the reader's application when run in its directory.
"""
SOURCES = [path for room in ROOMS for path in (ROOT / room).rglob("*.py")]
PAGES = [
    path for place in ("*.md", "docs/**/*.md", "examples/**/*.py") for path in ROOT.glob(place)
]
COMMAND = re.compile(r"""pip install((?:\s+(?:'[^']+'|"[^"\n]+"|[\w./,=<>\[\]-]+))+)""")
OURS = re.compile(r"(\./?|(?:[\w./-]*/)?etcd-pinwheel)(?:\[([\w,]+)\])?")


def installed(text: str) -> Iterator[tuple[str, list[str]]]:
    """Yield how each command in a text names this package, and the extras."""
    for command in COMMAND.findall(text):
        for word in shlex.split(command):
            if ours := OURS.fullmatch(word):  # not "name @ URL", which needs no index
                yield ours[1], ours[2].split(",") if ours[2] else []


def is_valid(text: str) -> bool:
    """Return whether every command names the clone by its path, with extras that exist."""
    return all(
        PACKAGE.fullmatch(package) and set(extras) <= EXTRAS.keys()
        for package, extras in installed(text)
    )


def test_documented_install_commands_are_valid() -> None:
    texts = {str(path.relative_to(ROOT)): path.read_text("utf-8") for path in (*PAGES, *SOURCES)}
    invalid = [name for name, text in texts.items() if not is_valid(text)]
    assert not invalid, f"write pip install './etcd-pinwheel[extra]' in {invalid}"
    for name in ("README.md", "docs/getting-started/installation.md"):
        assert any(installed(texts[name])), name


@pytest.mark.parametrize(
    "arguments",
    [".", "./", "'.[cli]'", '".[cli]"', "-e .[cli]", "etcd-pinwheel", "'./etcd-pinwheel[typo]'"],
)
def test_wrong_commands_are_rejected(arguments: str) -> None:
    assert not is_valid(f"pip install {arguments}")


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("    pip install 'etcd-pinwheel[cli,srv]'\n", [("etcd-pinwheel", ["cli", "srv"])]),
        ("Both need `pip install\n'etcd-pinwheel[srv]'`.", [("etcd-pinwheel", ["srv"])]),
        ("pip install --editable . kazoo # and more", [(".", [])]),
        ('pip install "./etcd-pinwheel[cli]"', [("./etcd-pinwheel", ["cli"])]),
        ("`pip install etcd3`", []),
        ("pip install 'etcd-pinwheel[cli] @ git+https://example.org/p.git'", []),
    ],
)
def test_commands_are_found(text: str, found: list[tuple[str, list[str]]]) -> None:
    assert list(installed(text)) == found


def test_messages_name_extras_that_exist() -> None:
    named = re.findall(r"""\binstall\(["'](\w+)["']\)""", "".join(map(Path.read_text, SOURCES)))
    assert set(named) == {"bench", "console", "keys", "server", "settings", "srv", "yaml"}
    assert set(named) <= EXTRAS.keys()
