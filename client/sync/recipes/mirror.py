# Generated from client/aio/recipes/mirror.py by client/regenerate.py: edit that file.
"""A watch cache of the keys under a prefix."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, overload

from ...keys import KeyLike, text_of, to_bytes
from ...recipes.mirroring.contents import MirroredKeys
from ...recipes.mirroring.decoding import As, decoder
from ...recipes.mirroring.key_dict import KeyDict, TextKey
from ...results import KeyValue
from ...runtime.waiting import shielded
from ..recipe_core import RecipeCore
from .live_view import LiveView


class Mirror[V](LiveView[V]):
    """A read-only mapping of the keys under a prefix, kept up to date by a watch.

    Create it with :meth:`Client.mirror` and use it in ``with``. The mapping's keys are
    strings that include the prefix, as the client's ``get`` accepts them. Lookups also accept
    bytes, as in ``event.key in mirror``.

    So do lookups in ``keys()``, ``items()``, ``snapshot()`` and ``invalid``. A copy, such as
    ``dict(mirror)``, is a plain dict that accepts only strings.
    """

    _contents: MirroredKeys[V]

    if TYPE_CHECKING:  # the inherited methods accept bytes, because the contents do

        def __getitem__(self, key: str | bytes) -> V: ...

        @overload
        def get(self, key: str | bytes, /) -> V | None: ...
        @overload
        def get[T](self, key: str | bytes, /, default: V | T) -> V | T: ...
        def get(self, key: str | bytes, /, default: Any = None) -> Any: ...

    @property
    def invalid(self) -> Mapping[TextKey, Exception]:
        """The decoding error of each key with an invalid value. It keeps its last valid value."""
        return MappingProxyType(KeyDict(self._contents.invalid))

    def kv(self, key: str | bytes) -> KeyValue | None:
        """Look up a key's metadata in the cache.

        To guard a write, use :meth:`entry`, because a change can arrive between two lookups.

        Args:
            key: The key, including the prefix.

        Returns:
            The version of the key that the cached value was decoded from, with its revisions and
            lease. None if the cache has no value for the key.
        """
        return self._contents.kv_of_value(key)

    @shielded
    def entry(self, key: str | bytes) -> tuple[V, KeyValue]:
        """Look up a key's value and metadata at once, so that no change can arrive in between.

        Use it to guard a write that depends on the value.

        Args:
            key: The key, including the prefix.

        Returns:
            The value, and the version of the key that it was decoded from.

        Raises:
            KeyError: The cache has no value for the key.
            InvalidArgument: The cache has not been opened.
        """
        self._opened()
        with self._condition:
            kv = self._contents.kv_of_value(key)
            if kv is None:
                raise KeyError(key)
            return self._contents.values[text_of(kv.key)], kv


def new_mirror[V](core: RecipeCore, prefix: KeyLike, values: As[V]) -> Mirror[V]:
    """Implement :meth:`Client.mirror`."""
    return Mirror(core, to_bytes(prefix, "prefix"), MirroredKeys(decoder(values)))


__generated__ = True  # for process/reentrancy.py
