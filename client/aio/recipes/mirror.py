"""A watch cache of the keys under a prefix."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import TypeVar

from ...recipes.mirroring.contents import MirroredKeys
from ...results import KeyValue
from .live_view import AsyncLiveView

V = TypeVar("V")


class AsyncMirror(AsyncLiveView[V]):
    """A read-only mapping of the keys under a prefix, kept up to date by a watch.

    Create it with :meth:`AsyncClient.mirror` and use it in ``async with``. The mapping's keys are
    strings that include the prefix, as the client's ``get`` accepts them.
    """

    _contents: MirroredKeys[V]

    @property
    def invalid(self) -> Mapping[str, Exception]:
        """The decoding error of each key with an invalid value. It keeps its last valid value."""
        return MappingProxyType(dict(self._contents.invalid))

    def kv(self, key: str) -> KeyValue | None:
        """Look up a key's metadata in the cache.

        Args:
            key: The key, including the prefix.

        Returns:
            The key with its revisions and lease, or None if it does not exist.
        """
        return self._contents.kvs.get(key)
