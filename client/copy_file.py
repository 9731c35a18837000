"""The file of a local copy, from which settings and services start while etcd is down."""

from __future__ import annotations

import json
import os
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any


def read_copy(path: Path) -> dict[str, Any]:
    """Return the JSON object of a file. Raises OSError, ValueError and TypeError."""
    return dict(json.loads(path.read_text(encoding="utf-8")))


def write_copy(path: Path, text: str) -> None:
    """Replace a file as a whole, unless it has this text. Raises OSError.

    A reader finds the old text or the new one, also after a crash, and however many processes
    write. Only its owner can read the file.
    """
    with suppress(OSError, ValueError):
        if path.read_text(encoding="utf-8") == text:
            return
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
