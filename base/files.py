"""Atomic and durable file operations on Linux, macOS and Windows."""

import os
import sys
import time
from contextlib import suppress
from typing import Final
lazy from pathlib import Path

from . import environment

_MOVE_RETRIES: Final = 40 if sys.platform == "win32" else 0
_MOVE_DELAY_SECONDS: Final = 0.05


def write_atomically(path: Path, data: bytes) -> None:
    """Create or replace a file with mode 0600. Raises OSError, and leaves the old file unchanged.

    Readers see either the old or the new data, even after a crash or with concurrent writers. A
    crash can leave a file named ``.*.<name>.tmp``, and can undo the replacement until
    :func:`sync_directory` is called.

    Args:
        path: The file. A symlink is replaced, not followed.
        data: The new contents.
    """
    temporary = path.with_name(f".{os.urandom(4).hex()}.{path.name}.tmp")
    file = open(temporary, "xb", opener=create_private)  # noqa: SIM115
    try:
        with file:
            file.write(data)
            file.flush()
            environment.current().fsync(file.fileno())
        move(temporary, path)
    except BaseException:
        with suppress(OSError):
            temporary.unlink()
        raise


def create_private(path: str, flags: int) -> int:
    """Open a file, which only its owner can read if it is new. An ``opener`` for :func:`open`."""
    return os.open(path, flags, 0o600)


def write_private(path: Path, data: bytes) -> None:
    """Write a file, which only its owner can read if it is new. It is not atomic or durable."""
    with open(path, "wb", opener=create_private) as file:
        file.write(data)


def overwrite(path: Path, data: bytes) -> None:
    """Write a file that the user named, like :func:`write_private`. Raises OSError.

    The file stays the same one, so it may be a link, a mount or a pipe, and keeps its mode and
    owner. It is left unchanged if the data does not fit. Standard output is never truncated.
    """
    if path.exists() and (_is_output(path) or not path.is_file()):
        with path.open("ab") as stream:
            stream.write(data)
        return
    old_size = path.stat().st_size if path.exists() else None
    try:
        # Padding shows that there is room before the old contents are given up.
        with open(path, "ab", opener=create_private) as file:
            file.write(bytes(max(len(data) - (old_size or 0), 0)))
    except BaseException:
        with suppress(OSError):
            if old_size is None:
                path.resolve().unlink()
            else:
                os.truncate(path, old_size)
        raise
    write_private(path, data)


def _is_output(path: Path) -> bool:
    """Return whether this process's standard output or standard error is redirected to a file."""
    for descriptor in (1, 2):
        with suppress(OSError):
            if os.path.samestat(path.stat(), os.fstat(descriptor)):
                return True
    return False


def move(source: Path, target: Path) -> None:
    """Rename ``source`` over ``target`` atomically.

    Windows cannot rename an open file, so readers and virus scanners get 2 s to close both.
    """
    for _ in range(_MOVE_RETRIES):
        with suppress(PermissionError):
            os.replace(source, target)
            return
        time.sleep(_MOVE_DELAY_SECONDS)
    os.replace(source, target)


def sync_directory(directory: Path) -> None:
    """Fsync a directory, which makes its entries durable. Windows relies on the NTFS journal."""
    if sys.platform != "win32":
        descriptor = os.open(directory, os.O_RDONLY)
        try:
            environment.current().fsync(descriptor)
        finally:
            os.close(descriptor)
