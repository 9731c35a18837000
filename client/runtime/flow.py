"""Operations as generators, shared by the blocking client and the asyncio client.

A :data:`Flow` yields *steps* (send a request, sleep, wait for a change) and receives the result of
each. It never blocks and does no I/O. A runtime executes the steps, on the calling thread
(sync/drivers/runtime.py) or on an event loop (aio/drivers/runtime.py). When a step fails, the
runtime throws the exception into the flow, so the traceback shows the operation.

Rule 1: a flow touches shared state only between its yields.
Rule 2: a step is plain data, so a test can play the runtime.
"""

from collections.abc import Callable, Generator, Mapping
from traceback import walk_tb
from types import CodeType
from typing import Any, Final, NamedTuple, NoReturn, Protocol, TypeAlias

from google.protobuf.message import Message

from ...http2.delivery import Delivery
from ...protos.errors import Code
from ...protos.rpc import Rpc
from ..endpoints import configured_url
from ..errors import raise_as_misuse
from ..metadata import Metadata as Metadata
from ..metadata import override
from ..process.shared_work import Latch
from .in_flight import InFlight

DEADLINE_TEXT: Final = "Deadline Exceeded"
"""gRPC's message for a call whose deadline has passed."""

GRACE_SECONDS: Final = 0.5
"""The time that a write gets to finish after its caller is canceled or interrupted. It is long
enough for a write across continents, and short enough not to delay a shutdown."""

REQUIRE_LEADER: Final[Metadata] = (("hasleader", "true"),)
"""Makes a member without a leader reject a call or end a stream, instead of going silent."""

CLOSED_BEFORE_SEND: Final = "the connection was closed before the call was sent"
CLOSED_UNDER_STREAM: Final = "the connection was closed under an open stream"

_chain_entries: Final[set[CodeType]] = set()


class Stub(Protocol):
    """The part of a subchannel that sends unary requests."""

    @property
    def url(self) -> str: ...
    @property
    def has_proxy(self) -> bool: ...
    @property
    def callables(self) -> Mapping[Rpc[Any, Any], Callable[..., Any]]: ...


class Send(NamedTuple):
    """A step that sends a unary request. It returns the response or raises AttemptFailed.

    :meth:`.SyncRuntime.run` and :meth:`.AsyncRuntime.run` pass it to the transport.
    """

    subchannel: Stub
    rpc: Rpc[Any, Any]
    request: Message
    timeout_seconds: float | None
    metadata: Metadata | None
    overdue_after: float | None = None
    """The seconds after which the step returns an :class:`.InFlight` instead of waiting."""


class Receive(NamedTuple):
    """A step that returns a stream's next message, or None at its end. It raises AttemptFailed.

    If that takes longer than ``seconds``, the runtime calls ``cancel``, which must end the stream.
    """

    stream: Any
    seconds: float
    cancel: Callable[[], None]


class LetOthersRun:
    """A step that gives the other threads or tasks a turn."""


class AwaitLatch(NamedTuple):
    """A step that waits until a latch is set, or times out."""

    latch: Latch
    seconds: float


class Sleep(NamedTuple):
    """A step that waits for a fixed time, or until the client is closed."""

    seconds: float


class AwaitChange(NamedTuple):
    """A step that waits until the channel's version differs from ``seen_version``, or times out."""

    seen_version: int
    seconds: float | None
    requests: tuple[InFlight, ...] = ()
    """The wait also ends when one of these requests does."""


class LookUp(NamedTuple):
    """A step that resolves the SRV records of a name. It raises what the resolver raises."""

    resolver: Callable[[str], Any]
    name: str


class Resolve(NamedTuple):
    """A step that returns the addresses of a host name. It raises what ``getaddrinfo`` raises."""

    host: str
    port: int


class CallBlocking(NamedTuple):
    """A step that calls a function that may block. It raises what the function raises."""

    function: Callable[[], Any]


Step: TypeAlias = (
    Send
    | Receive
    | Sleep
    | LetOthersRun
    | AwaitChange
    | AwaitLatch
    | LookUp
    | Resolve
    | CallBlocking
)

type Flow[T] = Generator[Step, Any, T]
"""An operation in progress that returns a ``T``. Use ``yield from`` to wait for it."""


class Series[T](Protocol):
    """A sequence of operations, such as the pages of a range."""

    has_next: bool

    @property
    def needs_closing(self) -> bool: ...
    def next(self) -> Flow[T]: ...
    def close(self) -> None: ...


class AttemptFailed(Exception):
    """The failure of one attempt, before the error handler has classified it.

    Per-attempt interceptors see this exception, and may raise it to inject a fault. Applications
    get a :class:`CallError` instead.

    Args:
        code: The gRPC status code.
        text: The status message.
        delivery: How far the request got. With None, the code and the message decide.
    """

    # Store an instance only without its traceback, whose frames keep the connection alive.

    is_request_too_large = False
    """Whether a read of the request's size has exceeded a limit too. :meta private:"""

    def __init__(self, code: Code, text: str, delivery: Delivery | None = None) -> None:
        super().__init__(text)
        self.code = code
        self.text = text
        self.delivery = delivery

    def __reduce__(self) -> tuple[type[AttemptFailed], tuple[Code, str, Delivery | None]]:
        return type(self), (self.code, self.text, self.delivery)


class AttemptCancelled(BaseException):
    """The end of an attempt that is no longer needed, because another attempt decided the call.

    Per-attempt interceptors see it. Like a task's cancellation, it is not an ``Exception``.

    Args:
        code: ``DEADLINE_EXCEEDED`` if a retry overtook the attempt, or else ``CANCELLED``.
        was_overtaken: Whether a later attempt got a response first, or the attempt lost while it
            was waiting for a large response.
    """

    text: Final = "another attempt ended the call"

    def __init__(self, code: Code, was_overtaken: bool) -> None:
        super().__init__(code, was_overtaken)
        self.code = code
        self.was_overtaken = was_overtaken


def wrap_steps[T](flow: Flow[T], execute: Callable[[Step], Flow[Any]]) -> Flow[T]:
    """Run a flow, with ``execute`` in place of each step. The flow gets its result or error."""
    try:
        step = next(flow)
        while True:
            try:
                outcome = yield from execute(step)
            except BaseException as error:
                step = flow.throw(error.with_traceback(None))
            else:
                step = flow.send(outcome)
    except StopIteration as stop:
        result: T = stop.value
        return result


def with_metadata[T](flow: Flow[T], metadata: Metadata) -> Flow[T]:
    """Add metadata to the requests of a flow that bypasses the interceptor chain."""

    def execute(step: Step) -> Flow[Any]:
        if metadata and type(step) is Send:
            step = step._replace(metadata=override(metadata, step.metadata or ()))
        return (yield step)

    return wrap_steps(flow, execute)


def noting_endpoints[T](flow: Flow[T], rpc: Rpc[Any, Any], urls: list[str]) -> Flow[T]:
    """Append the endpoint of each attempt that a flow makes for an RPC to ``urls``."""

    def execute(step: Step) -> Flow[Any]:
        if type(step) is Send and step.rpc is rpc:
            urls.append(configured_url(step.subchannel.url))
        return (yield step)

    return wrap_steps(flow, execute)


def enters_chain[Function: Callable[..., Any]](function: Function) -> Function:
    """Mark a flow that passes a finished request to the interceptors or the balancer."""
    _chain_entries.add(function.__code__)
    return function


def raise_from_first_step(error: Exception) -> NoReturn:
    """Re-raise a TypeError or ValueError that a flow raised before its first step.

    While the request is being built, such an error means an invalid argument. Once the request is
    in the interceptor chain, it comes from an interceptor or a balancer and must keep its type.
    """
    for frame, _ in walk_tb(error.__traceback__):
        if frame.f_code in _chain_entries:
            raise error
    raise_as_misuse(error)


def reject_step(step: object) -> NoReturn:
    """Raise TypeError for a yielded object that is not a step."""
    raise TypeError(
        "an interceptor must wait with 'yield from' on proceed(call), call.sleep() or"
        f" call.run_blocking(); it yielded {step!r}"
    )
