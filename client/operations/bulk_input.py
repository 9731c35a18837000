"""Validation and lazy consumption of the input of a bulk operation."""

from collections.abc import AsyncIterable, Callable, Iterator, Mapping, Set, Sized
from reprlib import repr as brief
from typing import Any, Final, NoReturn

from ..errors import InvalidArgument
from ..keys import to_bytes
from .batching import BatchQueue, Item

_END: Final = object()
_STRINGS: Final = (str, bytes, bytearray, memoryview)


class BulkInput:
    """The keys or key-value pairs that the application passed.

    A collection, which is any iterable with a length, is validated and queued at once. An invalid
    item is therefore rejected before anything is sent, and an error report lists every item. Any
    other iterable is consumed one batch at a time.
    """

    def __init__(self, given: Any, queue: BatchQueue, *, has_values: bool) -> None:
        self.is_async = False
        """Whether the input must be consumed with :meth:`fill_async`."""
        self._given = given
        self._queue = queue
        self._has_values = has_values
        self._name = "items" if has_values else "keys"
        self._convert: Callable[[Any], Item] = _pair if has_values else _key
        self._iterator: Any = None

    @property
    def unread(self) -> Any:
        """The iterator of the items that were not consumed, or an empty tuple after the last."""
        return () if self._queue.is_closed else self._iterator

    def open(self, *, allow_async: bool) -> None:
        """Start iterating. Some objects, such as Django's querysets, support both protocols.

        Raises:
            InvalidArgument: The input is not a suitable iterable, or is a collection with an
                invalid item.
        """
        given = self._given
        if isinstance(given, _STRINGS):
            self._reject("" if self._has_values else " (wrap a single key in a list)")
        source: Any = given.items() if self._has_values and isinstance(given, Mapping) else given
        is_async = issubclass(type(source), AsyncIterable)
        self.is_async = allow_async and is_async
        try:
            self._iterator = aiter(source) if self.is_async else iter(source)
        except TypeError:
            self._reject(" (an async iterable requires AsyncClient)" if is_async else "")
        if isinstance(given, Sized) and not isinstance(given, Iterator) and not self.is_async:
            for each in self._iterator:
                self._add(each)
            self._queue.is_closed = True

    def fill(self) -> None:
        """Consume items until the next batch is full or the input ends."""
        while self._queue.has_room:
            if (each := next(self._iterator, _END)) is _END:
                self._queue.is_closed = True
            else:
                self._add(each)

    async def fill_async(self) -> None:
        """Do what :meth:`fill` does, for an async iterable."""
        while self._queue.has_room:
            if (each := await anext(self._iterator, _END)) is _END:
                self._queue.is_closed = True
            else:
                self._add(each)

    def _reject(self, hint: str) -> NoReturn:
        pairs = "a mapping or an iterable of (key, value) pairs"
        expected = pairs if self._has_values else "an iterable of keys"
        got = f"{type(self._given).__name__}: {brief(self._given)}"
        raise InvalidArgument(f"{self._name} must be {expected}; got {got}{hint}")

    def _add(self, given: Any) -> None:
        try:
            item = self._convert(given)
        except InvalidArgument as error:
            raise InvalidArgument(f"{self._name}[{self._queue.consumed}]: {error}") from None
        self._queue.add(item)


def _key(key: Any, value: bytes = b"") -> Item:
    if not (converted := to_bytes(key)):
        raise InvalidArgument("key must not be empty")
    return converted, value


def _pair(pair: Any) -> Item:
    # A two-character string, or a dict with two fields, would unpack without an error
    if type(pair) is not tuple and isinstance(pair, (*_STRINGS, Mapping, Set)):
        _reject_pair(pair)
    try:
        key, value = pair
    except TypeError, ValueError:
        _reject_pair(pair)
    return _key(key, to_bytes(value, "value"))


def _reject_pair(pair: Any) -> NoReturn:
    raise InvalidArgument(f"item must be a (key, value) pair; got {brief(pair)}")
