"""A compact record of the claims that a client made on one lease (sans-I/O)."""

from collections.abc import Iterable
from struct import Struct
from typing import Final

from ..results import KeyValue

MAX_CLAIMS: Final = 500_000
"""The number of most recent claims to remember, which takes 6 MB."""

_ENTRY: Final = Struct("=Iq")
"""A short hash of the key, and a hash of the key, value and create revision."""
_WORDS: Final = _ENTRY.size // 4


class ClaimLog:
    """The fingerprints of past claims, to recognize one that a snapshot restore brings back.

    A lease also has keys that the application or another process attached, so a key's name does not
    show who owns it. A worker can make millions of claims, so only their hashes are kept.
    """

    def __init__(self, max_claims: int = MAX_CLAIMS) -> None:
        self._entries = bytearray()
        self._max_claims = max_claims

    def add(self, key: bytes, value: bytes, create_revision: int = 0) -> None:
        """Record a claim. Omit ``create_revision`` only if the value is unique to the claim."""
        self._entries.extend(_entry(key, value, create_revision))
        excess = len(self._entries) // _ENTRY.size - self._max_claims
        if excess > 0:
            del self._entries[: excess * _ENTRY.size]

    def __contains__(self, kv: KeyValue) -> bool:
        revisions = (kv.create_revision, 0)
        return any(_entry(kv.key, kv.value, each) in self._entries for each in revisions)

    def candidates(self, keys: Iterable[bytes]) -> list[bytes]:
        """Return the keys that may be recorded claims, so that the others need not be read."""
        hashes = [(_short_hash(key), key) for key in keys]
        words = memoryview(bytes(self._entries)).cast("I")  # a copy, because threads may append
        recorded = {short for short, _ in hashes}.intersection(words[::_WORDS])
        return [key for short, key in hashes if short in recorded]


def _entry(key: bytes, value: bytes, create_revision: int) -> bytes:
    return _ENTRY.pack(_short_hash(key), hash((key, value, create_revision)))


def _short_hash(key: bytes) -> int:
    return hash(key) & 0xFFFFFFFF
