"""Operations as generators, which the blocking client and the asyncio client both run.

A :data:`Flow` yields *steps* (send this request, sleep, wait for a change) and is sent each step's
result. It never blocks and does no I/O: a runtime carries out the steps, with threads
(sync/drivers/runtime.py) or on an event loop (aio/drivers/runtime.py). A step that fails is thrown
into the flow, so that tracebacks name the operation.

Rule 1: a flow touches shared state only between its yields.
Rule 2: a step is plain data, so that tests can answer it.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping
from typing import Any, Final, NamedTuple, Protocol, TypeAlias, TypeVar

from google.protobuf.message import Message

from ...http2.delivery import Delivery
from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..errors import raise_as_misuse

T = TypeVar("T")

Metadata: TypeAlias = tuple[tuple[str, str], ...]

DEADLINE_TEXT: Final = "Deadline Exceeded"
"""The message of a call whose deadline has passed, as gRPC words it."""


class Stub(Protocol):
    """What a request is sent on."""

    @property
    def url(self) -> str: ...
    @property
    def callables(self) -> Mapping[Rpc[Any, Any], Callable[..., Any]]: ...


class Send(NamedTuple):
    """Send a unary request; the result is the reply. A failure is thrown as CallFailed."""

    subchannel: Stub
    rpc: Rpc[Any, Any]
    request: Message
    timeout_seconds: float | None
    metadata: Metadata | None


class Sleep(NamedTuple):
    """Wait for so many seconds."""

    seconds: float


class AwaitChange(NamedTuple):
    """Wait until the connections' version is no longer the one seen, or until time is up."""

    seen_version: int
    seconds: float | None


class LookUp(NamedTuple):
    """Look up the SRV records of a name; an error of the resolver is thrown."""

    resolver: Callable[[str], Any]
    name: str


class CallBlocking(NamedTuple):
    """Call a function of the user's, which may block; an error of its own is thrown."""

    function: Callable[[], Any]


Step: TypeAlias = Send | Sleep | AwaitChange | LookUp | CallBlocking

Flow: TypeAlias = Generator[Step, Any, T]
"""A running operation; returns a T."""

Series: TypeAlias = Generator[Flow[T], T, None]
"""Operations one after the other, each sent its own result: what an iterator is made of."""


def first_flow(series: Series[T]) -> Flow[T] | None:
    """Return the first operation of a series, which also validates its arguments."""
    try:
        return next(series, None)
    except (TypeError, ValueError) as error:
        raise_as_misuse(error)


def next_flow(series: Series[T], result: T) -> Flow[T] | None:
    """Pass a result to a series, and return its next operation or None."""
    try:
        return series.send(result)
    except StopIteration:
        return None


REQUIRE_LEADER: Final[Metadata] = (("hasleader", "true"),)
"""Makes a member without a leader refuse a call and end a stream, instead of going silent."""

CLOSED_BEFORE_SEND: Final = "the connection was closed before the call was sent"
"""The error text of a call whose connection had just been closed."""

CLOSED_UNDER_STREAM: Final = "the connection was closed under an open stream"
"""The error text of a stream whose connection was closed after something may have been sent."""


class CallFailed(Exception):
    """A failed Send: what the transport knows, before the error handler has classified it.

    Keep it only without its traceback, whose frames keep the connection alive.
    """

    def __init__(self, code: Code, text: str, delivery: Delivery | None = None) -> None:
        """``delivery``: None if the transport does not know, so that code and text have to tell."""
        super().__init__(text)
        self.code = code
        self.text = text
        self.delivery = delivery

    def __reduce__(self) -> tuple[type[CallFailed], tuple[Code, str, Delivery | None]]:
        return type(self), (self.code, self.text, self.delivery)
