"""File modes, directory locks and directory fsync."""

from __future__ import annotations

import fcntl
import os
from pathlib import Path
from typing import Final

FILE_MODE: Final = 0o600
DIRECTORY_MODE: Final = 0o700


def sync_directory(directory: Path) -> None:
    """Fsync a directory, which makes its entries durable."""
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def lock_directory(directory: Path) -> int:
    """Lock a directory against other processes, and return the descriptor that holds the lock.

    The lock leaves no file behind and ends with the process.

    Raises:
        BlockingIOError: Another process holds the lock.
        OSError: The directory cannot be opened or locked.
    """
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BaseException:
        os.close(descriptor)
        raise
    return descriptor
