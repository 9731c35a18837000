"""Immutable results of bulk operations."""

from collections.abc import Container, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, overload

from .keys import KeyLike, to_bytes
from .results import KeyValue


class _KeyContainer(Container[KeyLike]):
    """A base that makes mypy accept ``"key" in result``, although the keys are bytes."""

    __slots__ = ()


@dataclass(frozen=True, slots=True, eq=False)
class GetManyResult(_KeyContainer, Mapping[bytes, KeyValue]):
    """The result of ``get_many``: a read-only mapping of the keys that exist, in input order.

    Lookups accept ``str`` and bytes. Iteration yields bytes. Each value's ``revision`` is the
    revision that was read, even if the store had moved on.
    """

    revision: int
    """The revision at which all keys were read, or 0 if no key was requested."""
    missing: tuple[bytes, ...]
    """The requested keys that do not exist, in input order."""
    _found: dict[bytes, KeyValue] = field(repr=False)

    def __getitem__(self, key: KeyLike) -> KeyValue:
        try:
            return self._found[to_bytes(key)]
        except ValueError:  # no key has this type
            raise KeyError(key) from None

    @overload
    def get(self, key: KeyLike, /) -> KeyValue | None: ...
    @overload
    def get(self, key: KeyLike, /, default: KeyValue) -> KeyValue: ...
    @overload
    def get[T](self, key: KeyLike, /, default: T) -> KeyValue | T: ...
    def get(self, key: KeyLike, /, default: Any = None) -> Any:
        """Look up a key that may be missing.

        Args:
            key: The key. A ``str`` is encoded as UTF-8.
            default: The result for a key that was not found.

        Returns:
            The key with its value and metadata, or ``default``.
        """
        try:
            return self[key]
        except KeyError:
            return default

    def __iter__(self) -> Iterator[bytes]:
        return iter(self._found)

    def __len__(self) -> int:
        return len(self._found)

    def __repr__(self) -> str:
        counts = f"{len(self)} found, {len(self.missing)} missing"
        return f"<GetManyResult at revision {self.revision}: {counts}>"


@dataclass(frozen=True, slots=True)
class PutManyResult:
    """The result of ``put_many``."""

    revision: int
    """The revision of the last batch that was applied, or 0 if the input was empty."""
    count: int
    """The number of items written, including repeated keys."""


@dataclass(frozen=True, slots=True)
class DeleteManyResult:
    """The result of ``delete_many``. It is truthy only if a key was deleted."""

    revision: int
    """The store's revision after the last batch, or 0 if the input was empty."""
    deleted: int
    """The number of keys that existed and were deleted."""

    def __bool__(self) -> bool:
        return self.deleted > 0
