"""The examples and documentation code of earlier releases, which must keep running unchanged.

    python -m tests.support.promises.programs 68782b6    # writes programs-68782b6.tar.xz

Most of this code is still in the repository, where its own tests run it. An archived version runs
only if it differs from the current one, and only once if several releases share it. Versions are
compared by content, so moving a file or rewording its prose adds no test run.
"""

import ast
import io
import re
import subprocess
import sys
import tarfile
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from functools import cache
from pathlib import Path, PurePosixPath

from tests.support.paths import PROMISES, ROOT

RELEASES = ("2bf4425", "9e49142", "99e7d28", "68782b6", "acd6e9b")
"""Newest first. The programs of 15d47e6 are plain files in ``programs-15d47e6``, and always run."""
BLOCK = re.compile(r"^```\w+\n.*?^```$", re.MULTILINE | re.DOTALL)

WEB_TESTS = "tests/interop/frameworks/test_web_framework_pages.py"
INTEGRATION_TESTS = {
    "tests/interop/frameworks/test_celery_page.py": ["integrations/celery.md"],
    "tests/interop/frameworks/test_container_pages.py": [
        "integrations/docker.md",
        "integrations/kubernetes.md",
    ],
    "tests/interop/frameworks/test_jupyter_page.py": ["integrations/jupyter.md"],
    f"{WEB_TESTS} -k django": ["integrations/django.md"],
    f"{WEB_TESTS} -k fastapi": ["integrations/fastapi.md"],
    f"{WEB_TESTS} -k flask": ["integrations/flask.md", "client/web-servers.md"],
    "tests/interop/drivers/test_tooz_driver.py -k the_page": ["integrations/tooz.md"],
    "tests/interop/drivers/test_torchrun_agents.py": ["integrations/torchrun.md"],
}
"""The pytest arguments that run pages with their frameworks, and those pages' former paths."""
INTEGRATION_PAGES = sorted({page for pages in INTEGRATION_TESTS.values() for page in pages})
MERGED_PAGES = {
    "client/web-servers.md": ("client/processes.md", None),
    "integrations/celery.md": ("integrations/frameworks.md", "Celery"),
    "integrations/django.md": ("integrations/frameworks.md", "Django"),
    "integrations/docker.md": ("integrations/containers.md", "Docker and Compose"),
    "integrations/fastapi.md": ("integrations/frameworks.md", "FastAPI"),
    "integrations/flask.md": ("integrations/frameworks.md", "Flask"),
    "integrations/jupyter.md": ("integrations/frameworks.md", "Jupyter"),
    "integrations/kubernetes.md": ("integrations/containers.md", "Kubernetes"),
    "integrations/tooz.md": ("integrations/drivers.md", "tooz"),
    "integrations/torchrun.md": ("integrations/drivers.md", "torchrun"),
}
"""The page and section that now hold each of those pages. None stands for the whole page.

Tests use the former paths, so that the same test runs a current section or an archived page.
"""
_NEED_A_FRAMEWORK = {
    PurePosixPath(path).name
    for page in INTEGRATION_PAGES
    for path in (page, MERGED_PAGES[page][0])
    if path.startswith("integrations/")
}


def needs_a_framework(path: str) -> bool:
    """Return whether only the tests in tests/interop can run an archived page."""
    return PurePosixPath(path).name in _NEED_A_FRAMEWORK


def code_of(page: str) -> str:
    """Return the fenced code blocks of a page, including the fences."""
    return "\n\n".join(BLOCK.findall(page)) + "\n"


def commands_of(page: str) -> tuple[list[str], list[str]]:
    """Return the indented lines and the inline code spans outside a page's code blocks."""
    prose = BLOCK.sub("", page)
    return re.findall(r"^    (\S.*)$", prose, re.MULTILINE), re.findall(r"`([^`]+)`", prose)


@cache
def archived(release: str) -> dict[str, str]:
    """Return the text of each example and page of a release, by its path in that release."""
    with tarfile.open(PROMISES / f"programs-{release}.tar.xz") as archive:
        files = {each.name: archive.extractfile(each) for each in archive}
        return {path: file.read().decode() for path, file in files.items() if file}


def archived_pages() -> Iterator[tuple[str, str, str]]:
    """Yield the release, path and text of every archived page."""
    for release in RELEASES:
        for path, text in archived(release).items():
            if path.endswith(".md") and not path.startswith("examples/"):
                yield release, path, text


def untested[T](
    versions: Mapping[str, T], current: Iterable[T], code: Callable[[T], Hashable]
) -> dict[str, T]:
    """Return the versions whose code differs from all current ones, without duplicates.

    Args:
        versions: Archived versions by test ID. The first of several identical ones is kept.
        current: The versions that the test already runs.
        code: Extracts the part of a version that the test runs.
    """
    seen = set(map(code, current))
    found = {}
    for name, version in versions.items():
        if (key := code(version)) not in seen:
            seen.add(key)
            found[name] = version
    return found


def releases_with_changed_examples(prefixes: Iterable[str]) -> list[str]:
    """Return one release for each version of some examples that the repository no longer has.

    Args:
        prefixes: Path prefixes within examples/, such as ``demo`` or ``recipes/leader.py``.
    """
    paths = tuple(f"examples/{prefix}" for prefix in prefixes)
    versions = {
        release: frozenset(
            _without_prose(path, text)
            for path, text in archived(release).items()
            if path.startswith(paths)
        )
        for release in RELEASES
    }
    changed = {name: texts for name, texts in versions.items() if not texts <= _current_examples()}
    return list(untested(changed, (), lambda texts: texts))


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


def integration_pages(release: str) -> dict[str, str]:
    """Return the pages in ``INTEGRATION_PAGES`` as a release had them, as pages or sections."""
    files = archived(release)
    by_name = {PurePosixPath(path).name: text for path, text in files.items()}
    found = {}
    for page in INTEGRATION_PAGES:
        merged, heading = MERGED_PAGES[page]
        if (name := PurePosixPath(page).name) in by_name:
            found[page] = by_name[name]
        elif f"docs/{merged}" in files:
            found[page] = _section(files[f"docs/{merged}"], heading)
    return found


def read_page(docs: Path, page: str) -> str:
    """Return the text of a page in ``docs``, or that of the section it was merged into."""
    if (docs / page).exists():
        return (docs / page).read_text("utf-8")
    merged, heading = MERGED_PAGES[page]
    return _section((docs / merged).read_text("utf-8"), heading)


def _section(page: str, heading: str | None) -> str:
    """Return a second-level section with its subsections, or the whole page for None."""
    if heading is None:
        return page
    (section,) = (each for each in page.split("\n## ") if each.startswith(f"{heading}\n"))
    return section


def releases_with_changed_pages(pages: list[str], docs: Path = ROOT / "docs") -> list[str]:
    """Return one release for each version of some integration pages that ``docs`` no longer has."""
    current = [read_page(docs, page) for page in pages]
    changed = {}
    for release in RELEASES:
        former = integration_pages(release)
        if former.keys() >= set(pages):
            texts = [former[page] for page in pages]
            if not all(map(_is_covered_by, texts, current, strict=False)):
                changed[release] = tuple(map(_runnable_parts, texts))
    return list(untested(changed, (), lambda parts: parts))


def _runnable_parts(page: str) -> tuple[str, frozenset[str]]:
    """Return a page's code blocks and its commands. A code span of one word is not a command."""
    indented, inline = commands_of(page)
    return code_of(page), frozenset({*indented, *(span for span in inline if " " in span)})


def _is_covered_by(former: str, current: str) -> bool:
    (old_code, old_commands), (code, commands) = _runnable_parts(former), _runnable_parts(current)
    return old_code == code and old_commands <= commands


def write_files(files: Mapping[str, str], directory: Path) -> Path:
    """Write texts to their relative paths in a directory, and return the directory."""
    for path, text in files.items():
        (directory / path).parent.mkdir(parents=True, exist_ok=True)
        (directory / path).write_text(text, "utf-8")
    return directory


def unpack_examples(release: str, directory: Path) -> Path:
    """Extract a release's examples, and return the directory that contains them."""
    with tarfile.open(PROMISES / f"programs-{release}.tar.xz") as archive:
        archive.extractall(directory, filter="data")
    return directory / "examples"


def freeze(revision: str) -> None:
    """Write the archive of a revision. Add the revision to ``RELEASES`` afterwards.

    Pages are reduced to their code blocks. Integration pages are kept whole, because their tests
    also run commands from the prose.
    """
    command = ["git", "archive", revision, "README.md", "docs", "examples"]
    release = subprocess.run(command, cwd=ROOT, check=True, capture_output=True).stdout
    with (
        tarfile.open(fileobj=io.BytesIO(release)) as given,
        tarfile.open(PROMISES / f"programs-{revision}.tar.xz", "w:xz", preset=9) as written,
    ):
        for each in given:
            is_page = each.name.endswith(".md")
            file = given.extractfile(each) if each.isfile() else None
            if file is None or not (is_page or each.name.startswith("examples/")):
                continue
            text = file.read().decode()
            if is_page and not needs_a_framework(each.name):
                text = code_of(text)
            if text.strip():
                each.size = len(text.encode())
                written.addfile(each, io.BytesIO(text.encode()))


if __name__ == "__main__":
    freeze(*sys.argv[1:])
