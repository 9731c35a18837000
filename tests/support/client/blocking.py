"""Drive the asyncio client from a blocking test, so that one test covers both APIs."""

import asyncio
import inspect
import sys
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from functools import cache
from typing import Any

NewLoop = Callable[[], asyncio.AbstractEventLoop]
LOOPS: dict[str, NewLoop] = {"asyncio": asyncio.new_event_loop}
"""The event loops that the asyncio client runs on. Uvicorn uses uvloop if it is installed."""
if sys.platform != "win32":
    import uvloop

    LOOPS["uvloop"] = uvloop.new_event_loop


class LoopThread:
    """An event loop on a dedicated thread, for driving an AsyncClient from a test."""

    def __init__(self, new_loop: NewLoop = asyncio.new_event_loop) -> None:
        self.loop = new_loop()
        self._thread = threading.Thread(target=self.loop.run_forever)
        self._thread.start()

    def do(self, work: Callable[[], Any]) -> Any:
        """Call ``work`` on the loop, and await its result if that is awaitable."""

        async def done() -> Any:
            result = work()
            return await result if inspect.isawaitable(result) else result

        return asyncio.run_coroutine_threadsafe(done(), self.loop).result()

    def tasks(self) -> set[asyncio.Task[Any]]:
        """Return the loop's unfinished tasks."""

        async def others() -> set[asyncio.Task[Any]]:
            return asyncio.all_tasks() - {asyncio.current_task()}  # type: ignore[arg-type]

        return asyncio.run_coroutine_threadsafe(others(), self.loop).result()

    def close(self) -> None:
        self.loop.call_soon_threadsafe(self.loop.stop)
        self._thread.join()
        self.loop.close()


@cache
def _has_coroutines(kind: type) -> bool:
    """Return whether a type belongs to the client and has coroutine methods."""
    return "etcd_pinwheel" in str(kind.__module__) and any(
        inspect.iscoroutinefunction(member) or name in ("commit", "status", "list", "grant")
        for name, member in inspect.getmembers(kind, callable)
        if not name.startswith("__")
    )


class Blocked:
    """A blocking wrapper for an object with coroutine methods."""

    def __init__(self, inner: Any, thread: LoopThread) -> None:
        self._inner = inner
        self._thread = thread

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._inner, name)
        if not callable(value):
            return self._blocked(value)

        def method(*args: Any, **kwargs: Any) -> Any:
            bare = [_bare(each) for each in args]
            named = {name: _bare(each) for name, each in kwargs.items()}
            return self._blocked(self._thread.do(lambda: value(*bare, **named)))

        return method

    def _blocked(self, value: Any) -> Any:
        if _has_coroutines(type(value)):
            return Blocked(value, self._thread)
        is_generator = isinstance(value, AsyncIterator) and not hasattr(value, "__aenter__")
        return self._each(value) if is_generator else value

    def _each(self, values: AsyncIterator[Any]) -> Iterator[Any]:
        end = object()
        while (value := self._thread.do(lambda: anext(values, end))) is not end:
            yield self._blocked(value)

    def __iter__(self) -> Iterator[Any]:
        if hasattr(self._inner, "__iter__"):  # a mapping
            return iter(self._inner)
        return self._each(self._thread.do(lambda: aiter(self._inner)))

    def __getitem__(self, key: Any) -> Any:
        return self._inner[key]

    def __len__(self) -> int:
        return len(self._inner)

    def __contains__(self, key: Any) -> bool:
        return key in self._inner

    def __enter__(self) -> Any:
        entered = self._thread.do(lambda: self._inner.__aenter__())
        return self if entered is self._inner else self._blocked(entered)

    def __exit__(self, *error: Any) -> None:
        self._thread.do(lambda: self._inner.__aexit__(*error))


def _bare(value: Any) -> Any:
    return value._inner if isinstance(value, Blocked) else value


def pytest_asyncio_loop_factories() -> Mapping[str, NewLoop]:
    """Run coroutine tests on each event loop. A ``conftest.py`` enables this by importing it."""
    return LOOPS
