"""How operations become methods of the blocking and of the asyncio client.

Each method has its operation's name, docstring and signature, for ``help()`` and type checkers.
"""

from __future__ import annotations

import inspect
from _thread import get_ident
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator
from functools import partial, update_wrapper
from sys import _getframe
from typing import Any, Concatenate, ParamSpec, Protocol, TypeVar

from .arguments import raise_misuse
from .errors import raise_as_misuse
from .interceptors.caller import Caller
from .runtime import reentrancy
from .runtime.flow import Flow, Series

T = TypeVar("T")
P = ParamSpec("P")
X = TypeVar("X")
M = TypeVar("M")
Method = TypeVar("Method", bound=Callable[..., Any])


class BlockingOwner(Protocol):
    """An object with blocking methods."""

    _call: Caller

    def _run(self, flow: Flow[T]) -> T: ...

    def _beside(self, depth: int) -> BlockingOwner:
        """Return the same, over connections that no other call of this thread is using."""
        ...


class AsyncOwner(Protocol):
    """An object with coroutine methods."""

    _call: Caller

    async def _run(self, flow: Flow[T]) -> T: ...


def blocking(
    operation: Callable[Concatenate[Caller, P], Flow[T]],
) -> Callable[Concatenate[Any, P], T]:
    """Make a method that runs the operation and blocks until it is done."""

    def method(self: BlockingOwner, /, *args: P.args, **kwargs: P.kwargs) -> T:
        if reentrancy.is_reentrant(get_ident(), _getframe().f_back):
            return reentrancy.call_reentrantly(
                lambda depth: method(self._beside(depth), *args, **kwargs)
            )
        try:
            flow = operation(self._call, *args, **kwargs)
        except (TypeError, ValueError) as error:
            raise_misuse(error)
        return self._run(flow)

    return copy_signature(method, operation)


def awaiting(
    operation: Callable[Concatenate[Caller, P], Flow[T]],
) -> Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]:
    """Make a coroutine method that runs the operation."""
    name = _public_name(operation)

    def method(self: AsyncOwner, /, *args: P.args, **kwargs: P.kwargs) -> Coroutine[Any, Any, T]:
        try:
            flow = operation(self._call, *args, **kwargs)
        except (TypeError, ValueError) as error:
            raise_misuse(error)
        coroutine: Any = self._run(flow)
        # Python's warning about a coroutine that was never awaited shows this name
        coroutine.__qualname__ = f"{type(self).__name__}.{name}"
        return coroutine  # type: ignore[no-any-return]

    return copy_signature(method, operation)


def iterating(
    series: Callable[Concatenate[Caller, P], Series[T]],
) -> Callable[Concatenate[Any, P], Iterator[T]]:
    """Make a method that iterates over the results of a series, blocking for each."""

    def method(self: BlockingOwner, /, *args: P.args, **kwargs: P.kwargs) -> Iterator[T]:
        steps = series(self._call, *args, **kwargs)
        flow = _first(steps)
        while flow is not None:
            result = self._run(flow)
            yield result
            flow = _next(steps, result)

    return copy_signature(method, series, "Iterator[{}]")


def async_iterating(
    series: Callable[Concatenate[Caller, P], Series[T]],
) -> Callable[Concatenate[Any, P], AsyncIterator[T]]:
    """Make a method that iterates asynchronously over the results of a series."""

    async def method(self: AsyncOwner, /, *args: P.args, **kwargs: P.kwargs) -> AsyncIterator[T]:
        steps = series(self._call, *args, **kwargs)
        flow = _first(steps)
        while flow is not None:
            result = await self._run(flow)
            yield result
            flow = _next(steps, result)

    return copy_signature(method, series, "AsyncIterator[{}]")


def streaming(
    operation: Callable[Concatenate[Caller, P], X], make: Callable[[Any, X], M]
) -> Callable[Concatenate[Any, P], M]:
    """Make a method that returns what ``make`` makes of the operation, not yet opened."""

    def method(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> M:
        streams = self._core
        return make(streams, operation(streams.call, *args, **kwargs))

    made = make.func if isinstance(make, partial) else make
    return copy_signature(method, operation, made.__name__)


def _first(steps: Series[T]) -> Flow[T] | None:
    """Return the first operation of a series. Raises InvalidArgument."""
    try:
        return next(steps, None)
    except (TypeError, ValueError) as error:
        raise_as_misuse(error)


def _next(steps: Series[T], result: T) -> Flow[T] | None:
    try:
        return steps.send(result)
    except StopIteration:
        return None


def _public_name(operation: Callable[..., Any]) -> str:
    return operation.__name__.rstrip("_")


def copy_signature(method: Method, operation: Callable[..., Any], returns: str = "{}") -> Method:
    """Give a method the operation's name, docstring and signature."""
    update_wrapper(method, operation)
    method.__name__ = _public_name(operation)
    signature = inspect.signature(operation)
    own = inspect.Parameter("self", inspect.Parameter.POSITIONAL_ONLY)
    rest = list(signature.parameters.values())[1:]
    result = str(signature.return_annotation).partition("[")[2].removesuffix("]")
    method.__signature__ = signature.replace(  # type: ignore[attr-defined]
        parameters=[own, *rest], return_annotation=returns.format(result)
    )
    return method
