"""Resolution of the paths in a client's settings.

A client reopens its files and sockets long after it was created, when the application may have
changed its working directory or its user. So each path is resolved once, when the client gets it.
"""

import os
import re
from contextlib import suppress
from typing import Final, TypeAlias

PathLike: TypeAlias = str | os.PathLike[str]

_MAX_SOCKET_BYTES: Final = 103
"""The limit of a Unix socket's path on macOS. Linux allows 107."""
_KEY_MATERIAL: Final = r"\n|PRIVATE KEY|^[A-Za-z\d][A-Za-z\d+/= ]{63,}$"


def full_path(path: PathLike) -> str:
    """Return an absolute path, with ``~`` expanded.

    Symbolic links stay, because Kubernetes renews a secret by replacing one. So does ``..``, whose
    meaning depends on the links before it.
    """
    name = os.path.expanduser(os.fsdecode(path))
    if not os.path.isabs(name):
        with suppress(OSError):  # the working directory is gone, which opening the file reports
            return os.path.join(os.getcwd(), name.removeprefix("./"))
    return name


def usable_path(path: PathLike) -> str:
    """Return a full path, or its relative form if only that can be opened at the moment.

    After ``sudo -u``, for example, the process may use its working directory, but may not search
    the directories above it. Both forms name the same file, also after a ``chdir``.
    """
    name = os.fsdecode(path)
    try:
        directory = os.getcwd()
    except OSError:
        return name
    prefix = os.path.join(directory, "")
    if name.startswith(prefix) and not os.path.isdir(directory):
        return name.removeprefix(prefix).lstrip(os.sep)
    return name


def socket_address(path: str) -> str:
    """Return a Unix socket's full path, or its relative one if the system would reject that."""
    path = usable_path(path)
    if len(os.fsencode(path)) > _MAX_SOCKET_BYTES:
        with suppress(OSError, ValueError):
            return min(path, os.path.relpath(path), key=len)
    return path


def is_pem_text(source: object) -> bool:
    """Return whether a TLS setting is text with a certificate or key, even a damaged one.

    An error shows a path, but must not show a key that has lost its first line or is in base64.
    """
    if not isinstance(source, str):
        return False
    return "-----BEGIN " in source or bool(
        re.search(_KEY_MATERIAL, source.strip()) and not os.path.exists(source)
    )
