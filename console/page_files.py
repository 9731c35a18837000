"""The page's static files, loaded from the package."""

from collections.abc import Iterator, Mapping
from importlib.resources import files
from importlib.resources.abc import Traversable
from typing import Final

CONTENT_TYPES: Final = {
    "html": "text/html; charset=utf-8",
    "js": "text/javascript; charset=utf-8",
    "css": "text/css; charset=utf-8",
    "svg": "image/svg+xml",
}
"""Content types by extension. Browsers are strict about them, and the system's table varies."""


def page_files() -> Mapping[str, tuple[bytes, str]]:
    """Return the content and the type of each file by path. They are small enough to preload."""
    return {
        path: (found.read_bytes(), CONTENT_TYPES[path.rpartition(".")[2]])
        for path, found in _files_in(files(__name__.rpartition(".")[0]) / "page")
        if path.rpartition(".")[2] in CONTENT_TYPES
    }


def _files_in(directory: Traversable, prefix: str = "") -> Iterator[tuple[str, Traversable]]:
    for each in directory.iterdir():
        if each.is_dir():
            yield from _files_in(each, f"{prefix}{each.name}/")
        else:
            yield f"{prefix}{each.name}", each
