"""The keys of a prefix, as a mapping that stays current."""

from __future__ import annotations

from collections.abc import Mapping
from types import MappingProxyType
from typing import TypeVar

from ...recipes.mirroring.contents import MirroredKeys
from ...results import KeyValue
from .live_view import AsyncLiveView

V = TypeVar("V")


class AsyncMirror(AsyncLiveView[V]):
    """The values under a prefix, made with :meth:`AsyncClient.mirror`; use it in ``async with``.

    Its keys are those that ``get`` takes, as text.
    """

    _contents: MirroredKeys[V]

    @property
    def invalid(self) -> Mapping[str, Exception]:
        """Keys whose present value could not be decoded, and why. They keep the last good value."""
        return MappingProxyType(dict(self._contents.invalid))

    def kv(self, key: str) -> KeyValue | None:
        """Return a key with its revisions and lease; None: it does not exist."""
        return self._contents.kvs.get(key)
