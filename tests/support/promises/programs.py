"""The examples and manual code of the last release, which must keep running unchanged.

    python -m tests.support.promises.programs <commit>    # replaces tests/promises/programs.tar.xz

Most of this code is still in the repository, where its own tests run it. An archived version runs
only if it differs from the current one. Versions are compared by content, so moving a file or
rewording its prose adds no test run.
"""

import ast
import io
import re
import subprocess
import sys
import tarfile
from collections.abc import Iterable
from functools import cache
from pathlib import Path

from tests.support.paths import PROMISES, ROOT

ARCHIVE = PROMISES / "programs.tar.xz"
BLOCK = re.compile(r"^```\w+\n.*?^```$", re.MULTILINE | re.DOTALL)

SECTIONS = {
    "celery": ("integrations/frameworks.md", "Celery"),
    "django": ("integrations/frameworks.md", "Django"),
    "docker": ("integrations/containers.md", "Docker and Compose"),
    "fastapi": ("integrations/frameworks.md", "FastAPI"),
    "flask": ("integrations/frameworks.md", "Flask"),
    "gunicorn": ("client/processes.md", None),
    "jupyter": ("integrations/frameworks.md", "Jupyter"),
    "kubernetes": ("integrations/containers.md", "Kubernetes"),
    "tooz": ("integrations/drivers.md", "tooz"),
    "torchrun": ("integrations/drivers.md", "torchrun"),
}
"""The page and heading of each integration. None stands for the whole page."""
FRAMEWORK_PAGES = {f"docs/{page}" for page, heading in SECTIONS.values() if heading}
"""The pages whose code only the tests in tests/interop can run."""


def code_of(page: str) -> str:
    """Return the fenced code blocks of a page, including the fences."""
    return "\n\n".join(BLOCK.findall(page)) + "\n"


def commands_of(page: str) -> tuple[list[str], list[str]]:
    """Return the indented lines and the inline code spans outside a page's code blocks."""
    prose = BLOCK.sub("", page)
    return re.findall(r"^    (\S.*)$", prose, re.MULTILINE), re.findall(r"`([^`]+)`", prose)


@cache
def archived() -> dict[str, str]:
    """Return the text of each archived example and page, by its path in the release."""
    with tarfile.open(ARCHIVE) as archive:
        return {each.name: archive.extractfile(each).read().decode() for each in archive}


def unpack(directory: Path) -> Path:
    """Extract the archived ``docs`` and ``examples`` into a directory, and return the directory."""
    with tarfile.open(ARCHIVE) as archive:
        archive.extractall(directory, filter="data")
    return directory


def examples_changed(prefixes: Iterable[str]) -> bool:
    """Return whether the repository no longer has the code of some archived examples.

    Args:
        prefixes: Path prefixes within examples/, such as ``demo`` or ``recipes/leader.py``.
    """
    paths = tuple(f"examples/{prefix}" for prefix in prefixes)
    return any(
        _without_prose(path, text) not in _current_examples()
        for path, text in archived().items()
        if path.startswith(paths)
    )


@cache
def _current_examples() -> set[str]:
    files = (path for path in (ROOT / "examples").rglob("*") if "__pycache__" not in path.parts)
    return {
        _without_prose(path.name, path.read_text("utf-8", errors="replace"))
        for path in files
        if path.is_file()
    }


@cache
def _without_prose(path: str, example: str) -> str:
    """Remove comments, docstrings, help and labels, which do not affect how an example works."""
    if not path.endswith(".py"):
        return re.sub(r'(?m)^ *(#|//|summary:|"title":|"description":) .*\n', "", example)
    tree = ast.parse(example)
    for node in ast.walk(tree):
        if (isinstance(node, ast.Expr) and isinstance(node.value, ast.Constant)) or (
            isinstance(node, ast.keyword) and node.arg == "help"
        ):
            node.value = ast.Constant("")
    return ast.unparse(tree)


def read_section(docs: Path, name: str) -> str:
    """Return the section about an integration from the manual in ``docs``."""
    page, heading = SECTIONS[name]
    return _section((docs / page).read_text("utf-8"), heading)


def _section(page: str, heading: str | None) -> str:
    """Return a second-level section with its subsections, or the whole page for None."""
    if heading is None:
        return page
    (section,) = (each for each in page.split("\n## ") if each.startswith(f"{heading}\n"))
    return section


def section_changed(name: str) -> bool:
    """Return whether an integration's section no longer has the archived code and commands."""
    page, heading = SECTIONS[name]
    released = _section(archived()[f"docs/{page}"], heading)
    current = read_section(ROOT / "docs", name)
    return code_of(released) != code_of(current) or not _commands(released) <= _commands(current)


def _commands(page: str) -> set[str]:
    """Return the commands in a page's prose. A code span of one word is not a command."""
    indented, inline = commands_of(page)
    return {*indented, *(span for span in inline if " " in span)}


def freeze(commit: str) -> None:
    """Replace the archive with the programs of a commit.

    Pages are reduced to their code blocks. Framework pages are kept whole, because their tests
    also run commands from the prose.
    """
    command = ["git", "archive", commit, "README.md", "docs", "examples"]
    release = subprocess.run(command, cwd=ROOT, check=True, capture_output=True).stdout
    with (
        tarfile.open(fileobj=io.BytesIO(release)) as given,
        tarfile.open(ARCHIVE, "w:xz", preset=9) as written,
    ):
        for each in given:
            is_page = each.name.endswith(".md")
            file = given.extractfile(each) if each.isfile() else None
            if file is None or not (is_page or each.name.startswith("examples/")):
                continue
            text = file.read().decode()
            if is_page and each.name not in FRAMEWORK_PAGES:
                text = code_of(text)
            if text.strip():
                each.size = len(text.encode())
                written.addfile(each, io.BytesIO(text.encode()))


if __name__ == "__main__":
    freeze(*sys.argv[1:])
