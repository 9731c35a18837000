"""Paths for data in memory, because the ``ssl`` module loads keys only from a path.

Linux has memory files, but not every build of Python offers them. macOS has pipes that can be
opened by path. Windows has neither, and nor has a chroot without ``/proc`` and ``/dev``.
"""

import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

_DESCRIPTOR_DIRECTORIES: Final = ("/proc/self/fd", "/dev/fd")

_filling_pipe: Final = threading.RLock()
"""Delays a fork. A child that inherited a pipe's write end would keep the reader waiting."""
if sys.platform != "win32":
    os.register_at_fork(
        before=_filling_pipe.acquire,
        after_in_parent=_filling_pipe.release,
        after_in_child=_filling_pipe.release,
    )


@contextmanager
def memory_file(data: bytes) -> Iterator[str | None]:
    """Yield the path of a memory file with the data, or None if the system offers none."""
    try:
        descriptor = os.memfd_create("pem") if hasattr(os, "memfd_create") else None
    except OSError:  # a sandbox forbids it
        descriptor = None
    if descriptor is None:
        yield None
        return
    with open(descriptor, "wb") as file:
        file.write(data)
        file.flush()
        yield _path_of(descriptor)


@contextmanager
def pipe_file(data: bytes) -> Iterator[str | None]:
    """Yield a path from which the data can be read once, or None if no pipe can hold it."""
    if sys.platform == "win32":
        yield None
        return
    with _filling_pipe:
        reader, writer = os.pipe()
        try:
            os.set_blocking(writer, False)
            is_complete = os.write(writer, data) == len(data)
        except BaseException:
            os.close(reader)
            raise
        finally:
            os.close(writer)
    try:
        yield _path_of(reader) if is_complete else None
    finally:
        os.close(reader)


def _path_of(descriptor: int) -> str | None:
    paths = (f"{directory}/{descriptor}" for directory in _DESCRIPTOR_DIRECTORIES)
    return next(filter(os.path.exists, paths), None)
