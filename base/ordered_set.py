"""A set with a reproducible iteration order."""

from typing import TYPE_CHECKING


class OrderedSet[T](dict[T, None]):
    """A set that iterates in insertion order. Use it where the order has an effect.

    The order of a ``set`` depends on memory addresses and on ``PYTHONHASHSEED``, so a simulation
    could not be replayed. As with a ``set``, each change is atomic.
    """

    __slots__ = ()

    if TYPE_CHECKING:

        def add(self, item: T, /) -> None: ...

    else:
        add = dict.setdefault  # saves a Python call per request

    def discard(self, item: T, /) -> None:
        self.pop(item, None)
