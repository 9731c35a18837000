"""A dict of etcd keys that accepts a key as text or as bytes."""

from __future__ import annotations

from typing import Any, Self, TypeVar

from ...keys import text_of

V = TypeVar("V")


class KeyDict(dict[str, V]):
    """A dict with ``str`` keys, whose lookups also accept the bytes in results and events."""

    __slots__ = ()

    def __missing__(self, key: object) -> V:
        if isinstance(key, bytes) and (name := text_of(key)) in self:
            return self[name]
        raise KeyError(key)

    def __contains__(self, key: object) -> bool:
        return super().__contains__(_as_text(key))

    def get(self, key: object, default: Any = None, /) -> Any:
        return super().get(_as_text(key), default)

    def copy(self) -> Self:
        return type(self)(self)


def _as_text(key: Any) -> Any:
    """Return a bytes key as the cache stores it. Any other object is returned as is."""
    return text_of(key) if isinstance(key, bytes) else key
