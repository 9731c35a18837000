"""Finds out which member has opened a connection to another member."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable
from pathlib import Path
from typing import Final

UNKNOWN: Final = 0
"""A caller that does not send its id, such as etcd's probes of its connections."""
_HEAD_END: Final = b"\r\n\r\n"
_LEAST_BYTES: Final = 16
_MAX_HEAD_BYTES: Final = 1 << 14
_SERVER_FROM: Final = re.compile(rb"\r\nX-Server-From: ([0-9a-fA-F]+)\r\n", re.IGNORECASE)
_HTTP: Final = re.compile(rb"[A-Z]{3,7} /")
_TCP_TABLE: Final = Path("/proc/net/tcp")


def caller_id(first: bytes) -> int | None:
    """Return the caller's member id, as the head of its first request says.

    ``UNKNOWN`` if it does not, as with TLS; None: more bytes are needed.
    """
    if len(first) < _LEAST_BYTES:
        return None
    if not _HTTP.match(first):
        return UNKNOWN
    if _HEAD_END not in first:
        return None if len(first) < _MAX_HEAD_BYTES else UNKNOWN
    said = _SERVER_FROM.search(first)
    return int(said[1], 16) if said else UNKNOWN


def owner_of_port(port: int, pids: Iterable[int]) -> int | None:
    """Return which process has a connection from this port; None if unknown, or not on Linux."""
    try:
        rows = _TCP_TABLE.read_text().splitlines()[1:]
    except OSError:
        return None
    ending = f":{port:04X}"
    inodes = {row.split()[9] for row in rows if row.split()[1].endswith(ending)}
    wanted = {f"socket:[{inode}]" for inode in inodes - {"0"}}
    for pid in pids:
        if wanted & set(_open_files(pid)):
            return pid
    return None


def _open_files(pid: int) -> Iterable[str]:
    folder = f"/proc/{pid}/fd"
    try:
        names = os.listdir(folder)
    except OSError:
        return
    for name in names:
        try:
            yield os.readlink(f"{folder}/{name}")
        except OSError:  # closed in the meantime
            continue
