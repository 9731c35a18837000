"""Atomic I/O for cache files, which let settings and service discovery start while etcd is down."""

import json
from contextlib import suppress
from pathlib import Path
from typing import Any

from ...base.files import write_atomically
from ..endpoints import PathLike
from ..paths import usable_path


def cache_path(cache_file: PathLike | None, *, is_isolated: bool) -> PathLike | None:
    """Return the cache file's path, or None if the client must not use one."""
    # Test data must reach neither the next test nor the application's file
    return None if is_isolated else cache_file


def read_cache_file(path: Path) -> dict[str, Any]:
    """Return the JSON object in a file. Raises OSError, ValueError or TypeError."""
    return dict(json.loads(_read(path)))  # Given bytes, json detects a byte-order mark and UTF-16.


def _read(path: Path) -> bytes:
    path = Path(usable_path(path))
    # Reading a pipe would block, and writing would replace a device.
    if path.exists() and not path.is_file():
        raise OSError(f"{path} is not a regular file")
    return path.read_bytes()


def write_cache_file(path: Path, text: str) -> None:
    """Atomically replace a file, unless it already contains this text. Raises OSError.

    Readers see either the old or the new text, even after a crash or with concurrent writers. Only
    the file's owner can read it.
    """
    with suppress(FileNotFoundError, PermissionError):
        if _read(path) == text.encode():
            return
    path = Path(usable_path(path))
    if path.is_symlink():  # Replace its target, not the symlink.
        path = Path(usable_path(path.resolve()))
    path.parent.mkdir(parents=True, exist_ok=True)
    write_atomically(path, text.encode())
