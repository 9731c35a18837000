"""The file of a local copy, from which settings and services start while etcd is down."""

from __future__ import annotations

import json
import os
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any


def read_cache_file(path: Path) -> dict[str, Any]:
    """Return the JSON object of a file. Raises OSError, ValueError and TypeError."""
    return dict(json.loads(_read(path)))  # json notices a byte-order mark, and UTF-16


def _read(path: Path) -> bytes:
    if path.exists() and not path.is_file():  # a pipe would block, and a device be replaced
        raise OSError(f"{path} is not a regular file")
    return path.read_bytes()


def write_cache_file(path: Path, text: str) -> None:
    """Replace a file as a whole, unless it has this text. Raises OSError.

    A reader finds the old text or the new one, also after a crash, and however many processes
    write. Only its owner can read the file.
    """
    with suppress(FileNotFoundError, PermissionError):
        if _read(path) == text.encode():
            return
    path = path.resolve()  # a link stays one
    path.parent.mkdir(parents=True, exist_ok=True)
    file, name = tempfile.mkstemp(dir=path.parent, prefix=f".{path.name}.")
    try:
        with os.fdopen(file, "w", encoding="utf-8") as opened:
            opened.write(text)
            opened.flush()
            os.fsync(opened.fileno())
        Path(name).replace(path)
    except BaseException:
        Path(name).unlink(missing_ok=True)
        raise
