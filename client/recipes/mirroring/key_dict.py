"""A dict of etcd keys that accepts a key as text or as bytes."""

from collections.abc import ItemsView, Iterator, KeysView
from typing import Any, TypeAlias

from ...keys import text_of

TextKey: TypeAlias = str | Any
"""The key type of a mapping that yields strings, and whose lookups also accept bytes.

``Mapping`` has one type for both, and ``Mapping[str | bytes, V]`` is not a ``Mapping[str, V]``.
"""


class KeyDict[V](dict[str, V]):
    """A dict with ``str`` keys, whose lookups also accept the bytes in results and events.

    ``copy()`` returns a plain dict, because applications reach it through a mapping proxy.
    """

    __slots__ = ()

    def __missing__(self, key: object) -> V:
        if isinstance(key, bytes) and (name := text_of(key)) in self:
            return self[name]
        raise KeyError(key)

    def __contains__(self, key: object) -> bool:
        return super().__contains__(_as_text(key))

    def get(self, key: object, default: Any = None, /) -> Any:
        return super().get(_as_text(key), default)

    def keys(self) -> KeysView[str]:  # type: ignore[override]
        return _Keys(self)

    def items(self) -> ItemsView[str, V]:  # type: ignore[override]
        return _Items(self)


class _Keys(KeysView[str]):
    """The keys of a KeyDict. A dict's own views bypass the lookup methods of a subclass."""

    __slots__ = ()
    _mapping: KeyDict[Any]

    def __iter__(self) -> Iterator[str]:
        return iter(self._mapping)

    def __reversed__(self) -> Iterator[str]:
        return reversed(self._mapping)

    def __repr__(self) -> str:
        return repr(dict.keys(self._mapping))


class _Items[V](ItemsView[str, V]):
    """The items of a KeyDict."""

    __slots__ = ()
    _mapping: KeyDict[V]

    def __contains__(self, item: object) -> bool:
        if isinstance(item, tuple) and len(item) == 2:
            return (_as_text(item[0]), item[1]) in dict.items(self._mapping)
        return False

    def __iter__(self) -> Iterator[tuple[str, V]]:
        return iter(dict.items(self._mapping))

    def __reversed__(self) -> Iterator[tuple[str, V]]:
        return reversed(dict.items(self._mapping))

    def __repr__(self) -> str:
        return repr(dict.items(self._mapping))


def _as_text(key: Any) -> Any:
    """Return a bytes key as the cache stores it. Any other object is returned as is."""
    return text_of(key) if isinstance(key, bytes) else key
