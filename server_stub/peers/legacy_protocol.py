"""Detection of members that use the legacy, pre-HTTP peer protocol of earlier versions.

Its connections start with a 48-byte greeting in each direction. A member that receives a greeting
with an unknown version logs it, and replies with its own greeting.
"""

import struct
from typing import Final

import google_crc32c

from .receiver import PeerUnreachable

MAGIC: Final = b"PINWHEEL"
GREETING_PREFIX: Final = MAGIC + b"\0\1"
"""The prefix of a pre-HTTP member's greeting. :func:`greeting` sends a different version."""
ADVICE: Final = (
    "the peer runs an earlier version of etcd-pinwheel with an incompatible peer protocol:"
    " stop all members, upgrade all of them to this version, and start them again"
)
_GREETING: Final = struct.Struct(">8sHB5xQQ12x")
_UNKNOWN_VERSION: Final = 2


class LegacyProtocol(PeerUnreachable):
    """The peer runs an earlier version that uses the legacy protocol."""


def greeting(cluster_id: int = 0, own_id: int = 0) -> bytes:
    """Return a greeting that makes a pre-HTTP member log the mismatch, whichever side dialed."""
    body = _GREETING.pack(MAGIC, _UNKNOWN_VERSION, 1, cluster_id, own_id)
    return body + struct.pack(">I", google_crc32c.value(body))
