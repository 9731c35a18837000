"""Random field values: mostly from small pools, so that requests collide, and sometimes unusual."""

from collections.abc import Collection
from random import Random
from typing import Any

from .messages import ROOT

FEATURES = (
    "alarms",
    "concurrency",
    "deep-txns",
    "downgrades",
    "inverted-ranges",
    "lease-checkpoints",
    "long-names",
    "members",
    "non-utf8-names",
    "outages",
    "quota",
    "repeated-permissions",
    "txn-reads",
    "unknown-enums",
    "unknown-fields",
)
"""Kinds of input that can be left out, to narrow down a failure or to look past it."""

USERS = (b"alice", b"bob", b"carol", b"dave")
ROLES = (b"r0", b"r1", b"r2", b"r3", b"r4")
PREFIXES = (b"/a/", b"/b/", b"/c/", b"/d/", b"/e/")
ALL_KEYS = b"\0"
"""As a range end: every key from the start of the range."""
LEASE_IDS = tuple(range(1, 9))
INVALID_URLS = (b"", b"127.0.0.1", b"ftp://127.0.0.1:1", b"http://\xff")

_MAX_INT64 = 2**63 - 1
_NUMBERS = (-1, -2, -(2**63), _MAX_INT64, _MAX_INT64 - 1, 2**31, 2**32, 9_000_000_001)
_KEYS = (b"", b"\0", b"\0\0", b"/", b"/a/\0", b"/a/\xff", b"\xff", b"\xff\xff", b"/b/" + b"k" * 600)
_NAMES = (b"", ROOT, b" ", b"a\0b", b"Alice", "名前".encode(), b"guest")
# LMDB's keys have at most 511 bytes, and bbolt's 32,768.
_LONG_NAMES = (*(b"n" * size for size in (511, 512, 600, 32_768, 32_769)), b"n" * 599 + b"m")
_NON_UTF8_NAMES = (b"j\xf6rg", b"\xff", b"\xed\xa0\x80", b"\xc3")
_GROUP_START, _GROUP_END = b"\x9b\x06", b"\x9c\x06"
_UNKNOWN_FIELDS = (
    b"\x98\x06\x01",  # Field 99 as a varint, as bytes, as a fixed64 and as a group.
    b"\x9a\x06\x02hi",
    b"\x99\x06" + bytes(8),
    _GROUP_START + _GROUP_END,
    b"\x0d" + bytes(4),  # Fields 1 and 2 as a fixed32, which is the wrong wire type.
    b"\x15" + bytes(4),
)


def prefix_end(prefix: bytes) -> bytes:
    return prefix[:-1] + bytes([prefix[-1] + 1])


class Values(Random):
    """A random number generator that also draws the values of etcd's fields."""

    def __init__(self, seed: int, without: Collection[str] = ()) -> None:
        super().__init__(seed)
        self.without = frozenset(without)

    def chance(self, probability: float, feature: str = "") -> bool:
        """Return True with the given probability, unless ``feature`` is left out."""
        assert not feature or feature in FEATURES, feature
        return self.random() < probability and feature not in self.without

    def number(self, usual: int) -> int:
        return self.choice(_NUMBERS) if self.chance(0.03) else usual

    def enum(self, count: int) -> int:
        if self.chance(0.03, "unknown-enums"):
            return self.choice((count, 99, -1, 2**31 - 1))
        return self.randrange(count)

    def key(self) -> bytes:
        if self.chance(0.02):
            return self.choice(_KEYS)
        return b"%s%d" % (self.choice(PREFIXES), self.randrange(6))

    def value(self) -> bytes:
        return self.choice((b"", b"a", b"b", b"\xff\0", b"v" * self.randrange(300)))

    def key_range(self) -> dict[str, bytes]:
        key, prefix = self.key(), self.choice(PREFIXES)
        low, high = sorted((key, self.key()))
        if self.chance(0.06, "inverted-ranges"):
            key, end = self.choice(((high, low), (key, key), (key, b"/")))
        else:
            shapes = {
                (key, b""): 10,
                (prefix, prefix_end(prefix)): 4,
                (low, high + b"\0"): 3,
                (key, ALL_KEYS): 1,
                (b"\0", ALL_KEYS): 0.5,
            }
            key, end = self.weighted(shapes)
        return {"key": key, "range_end": end}

    def lease_id(self) -> int:
        return self.number(self.choice(LEASE_IDS))

    def user(self) -> bytes:
        return self.unusual_name() if self.chance(0.15) else self.choice(USERS)

    def role(self) -> bytes:
        return self.unusual_name() if self.chance(0.15) else self.choice(ROLES)

    def weighted(self, weights: dict[Any, float]) -> Any:
        return self.choices(list(weights), list(weights.values()))[0]

    def add_unknown_fields(self, message: Any) -> None:
        """Add a field that no release knows to a message, or to a message inside it."""
        children = [
            child
            for field, value in message.ListFields()
            if field.message_type is not None
            for child in ([value] if hasattr(value, "ListFields") else value)
        ]
        if children and self.chance(0.6):
            self.add_unknown_fields(self.choice(children))
        else:
            message.MergeFromString(self.choice(_UNKNOWN_FIELDS))

    def nested_groups(self) -> bytes:
        """Return an unknown field that may be nested more deeply than a parser allows."""
        depth = self.choice((98, 99, 100, 101, 1000))
        return _GROUP_START * depth + _GROUP_END * depth

    def unusual_name(self) -> bytes:
        if self.chance(0.3, "long-names"):
            return self.choice(_LONG_NAMES)
        return self.choice(_NON_UTF8_NAMES if self.chance(0.4, "non-utf8-names") else _NAMES)
