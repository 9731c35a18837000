"""Recognizes members of earlier versions, which spoke a protocol of their own.

Its connections began with a greeting of 48 bytes each way. A member that is greeted in a version
that it does not know logs that, and answers with its own greeting.
"""

from __future__ import annotations

import struct
from typing import Final

import google_crc32c

from .receiver import PeerUnreachable

MAGIC: Final = b"PINWHEEL"
BEGINNING: Final = MAGIC + b"\0\1"
"""Of the greeting of such a member; that of :func:`greeting` has another version."""
ADVICE: Final = (
    "it runs an earlier version of etcd-pinwheel, whose members speak another protocol:"
    " stop all members, install this version for all, and start them"
)
_GREETING: Final = struct.Struct(">8sHB5xQQ12x")
_UNKNOWN_VERSION: Final = 2


class FormerProtocol(PeerUnreachable):
    """The member called is of an earlier version."""


def greeting(cluster_id: int = 0, own_id: int = 0) -> bytes:
    """Return what makes such a member log that this one is newer, whichever of them has called."""
    body = _GREETING.pack(MAGIC, _UNKNOWN_VERSION, 1, cluster_id, own_id)
    return body + struct.pack(">I", google_crc32c.value(body))
