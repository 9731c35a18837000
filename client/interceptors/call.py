"""The object that passes through the interceptor chain."""

from collections.abc import Callable, Iterator, Mapping, MutableMapping, Sequence
from contextlib import AbstractContextManager
from typing import Any, Final, Literal, Self, TypeAlias

from ...balancers.api import Consistency, PickInfo
from ...protos.errors import Code
from ...protos.rpc import Rpc
from ...protos.rpcs import AUTH_AUTHENTICATE
from .. import arguments
from ..error_handler.classification import AttemptError
from ..error_handler.decision import Idempotency
from ..error_handler.retry_modes import Retry
from ..errors import NotSent
from ..metadata import Metadata, MetadataValue, merge_metadata
from ..runtime.flow import CallBlocking, Flow, Sleep
from .options import CallOptions
lazy from ..auth.token import Token
lazy from ..channel.subchannel import Subchannel
lazy from .attempts import CallState

WaitCause: TypeAlias = Literal["connect", "login", "held", "backoff", "interceptor"]
"""The causes of a call's waits, other than the server."""

MAX_INTERNAL_SLEEP_SECONDS: Final = 0.01
"""Not zero, because a rate limiter may sleep in a loop."""
MAX_INTERNAL_WAIT_SECONDS: Final = 0.1
"""The total wait after which an internal read continues without such an interceptor."""


class Call:
    """One call, as an interceptor sees it.

    An interceptor may change or replace ``request`` and ``metadata``. The other attributes are for
    reading.
    """

    rpc: Rpc[Any, Any]
    """The RPC, such as ``rpcs.KV_PUT``. It has a ``name`` and a ``path``."""
    request: Any
    """The protobuf request, with the namespace prefix in its keys. None for a stream."""
    options: CallOptions
    """The options of the client or view that made the call."""
    endpoint: str | None = None
    """The URL of the endpoint of the current or last attempt. None until one is picked."""
    attempt: int = 0
    """The number of the current or last attempt, counted from 1."""
    is_internal: bool = False
    """Whether the client makes the call by itself, for example to check a held lock.

    The client skips an interceptor that raises in such a call, and shortens :meth:`sleep`."""

    # Set by the operation. These and the following are class attributes until they are assigned,
    # which keeps the constructor short: it runs for every call.

    consistency: Consistency = Consistency.QUORUM
    """:meta private:"""
    idempotency: Idempotency | None = None
    """The request's idempotency, where it differs from its RPC's. :meta private:"""
    retry: Retry = "safe"
    """Any mode but ``safe`` retries the call as if it were idempotent. :meta private:"""
    is_guarded: bool = False
    """Whether the exactly-once protocol makes duplicates harmless. :meta private:"""
    is_batch: bool = False
    """Whether it is a transaction that stands for several gets. :meta private:"""
    untraced_headers: Metadata | None = None
    """The metadata without the trace context, if the call has a span. :meta private:"""
    target: str | None = None
    """The only endpoint to use, bypassing the balancer. :meta private:"""
    is_fresh: bool = False
    """Whether a call with a ``target`` gets a new connection. :meta private:"""
    ambiguous_failures: list[AttemptError] | None = None
    """Collects the failed attempts that may have been applied. :meta private:"""

    # The attempt context, which the retry, auth and pick interceptors share

    state: CallState | None = None
    """Created at the first failure or wait, so most calls have none. :meta private:"""
    pick_info: PickInfo | None = None
    """The description for the balancer, where the request does not imply it. :meta private:"""
    excluded: Sequence[Subchannel] | None = None
    """If set, the attempt neither waits for an endpoint nor uses one of these. :meta private:"""
    token: Token | None = None
    """The token in the attempt's metadata. :meta private:"""
    subchannel: Subchannel
    """:meta private:"""
    hedge_winner: None = None
    """Unused. It remains because a release had it. :meta private:"""
    patience: None = None
    """Likewise unused. :meta private:"""
    overdue_after: float | None = None
    """When the transport hands a late attempt back to the racing link. :meta private:"""
    attempt_timeout: float | None
    """:meta private:"""
    sent_at: float | None
    """When the attempt was sent. None if an interceptor did not send it. :meta private:"""

    def __init__(
        self,
        rpc: Rpc[Any, Any],
        request: Any,
        options: CallOptions,
        clock: Callable[[], float],
        timeout_seconds: float,
    ) -> None:
        self.rpc = rpc
        self.request = request
        self.options = options
        self.headers = options.metadata
        """The metadata as pairs. :meta private:"""
        self.clock = clock
        """:meta private:"""
        self.started = started = clock()
        """:meta private:"""
        self.deadline = started + timeout_seconds
        """:meta private:"""
        self.waits: dict[WaitCause, float] = {}
        """The seconds of each kind of wait, shared with the call's copies. :meta private:"""

    def __copy__(self) -> Self:
        """Copy without the pickle protocol, whose imports fail while the interpreter exits."""
        call = object.__new__(type(self))
        vars(call).update(vars(self))
        return call

    @property
    def metadata(self) -> MutableMapping[str, MetadataValue]:
        """The gRPC metadata. Names are lowercased, and invalid entries raise InvalidArgument."""
        return _MetadataView(self)

    @metadata.setter
    def metadata(self, metadata: Mapping[str, MetadataValue]) -> None:
        self.headers = merge_metadata((), metadata)

    @property
    def elapsed(self) -> float:
        """The seconds since the call started."""
        return self.clock() - self.started

    @property
    def time_left(self) -> float:
        """The seconds until the call's deadline, or ``math.inf`` if it has none."""
        return self.deadline - self.clock()

    def sleep(self, seconds: arguments.Duration) -> Flow[None]:
        """Wait without blocking an event loop: ``yield from call.sleep(0.1)``.

        Args:
            seconds: How long to wait. Zero or less returns at once.

        Raises:
            NotSent: The wait would outlast the call's deadline. It is raised without waiting.
        """
        if arguments.in_seconds(seconds) <= 0:
            return
        delay = arguments.required_seconds("seconds", seconds)
        if self.is_internal:
            delay = min(delay, MAX_INTERNAL_SLEEP_SECONDS)
            is_spent = self.waits.get("interceptor", 0.0) > MAX_INTERNAL_WAIT_SECONDS
            if is_spent and self.rpc is not AUTH_AUTHENTICATE:  # an error would stop a login
                raise self.out_of_time("an interceptor keeps delaying an internal call")
        if delay >= self.time_left:
            raise self.out_of_time(f"an interceptor's delay of {delay:.3f} s exceeds the timeout")
        with self.waiting("interceptor"):
            yield Sleep(delay)

    def run_blocking[T](self, function: Callable[[], T]) -> Flow[T]:
        """Call a function that may block: ``yield from call.run_blocking(read_secret)``.

        :class:`AsyncClient` calls it in a worker thread. The deadline does not interrupt it.

        Args:
            function: A function without arguments.

        Returns:
            The function's result.
        """
        with self.waiting("interceptor"):
            result: T = yield CallBlocking(function)
        return result

    def waiting(self, cause: WaitCause) -> AbstractContextManager[None]:
        """Attribute the time in a block to a cause, for the ``slow_call`` event.

        :meta private:
        """
        return _Wait(self, cause)

    def out_of_time(self, text: str) -> NotSent:
        """Return the error for a deadline that was missed before sending.

        :meta private:
        """
        return NotSent(
            text,
            code=Code.DEADLINE_EXCEEDED,
            rpc=self.rpc.path,
            endpoint=self.endpoint,
            attempts=self.attempt,
            elapsed_seconds=self.elapsed,
        )

    def __repr__(self) -> str:
        return f"<Call {self.rpc.path}{f' at {self.endpoint}' if self.endpoint else ''}>"


class _Wait:
    """The timer of one wait. ``@contextmanager`` would fail for a frozen exception."""

    def __init__(self, call: Call, cause: WaitCause) -> None:
        self._call = call
        self._cause: WaitCause = cause
        self._started = call.clock()

    def __enter__(self) -> None:
        pass

    def __exit__(self, *_: object) -> None:
        call, cause = self._call, self._cause
        call.waits[cause] = call.waits.get(cause, 0.0) + call.clock() - self._started


class _MetadataView(MutableMapping[str, MetadataValue]):
    """A mapping over a call's metadata that validates each assignment."""

    def __init__(self, call: Call) -> None:
        self._call = call

    def __getitem__(self, name: str) -> MetadataValue:
        return dict(self._call.headers)[name.lower()]

    def __setitem__(self, name: str, value: MetadataValue) -> None:
        self._call.headers = merge_metadata(self._call.headers, {name: value})

    def __delitem__(self, name: str) -> None:
        remaining = dict(self._call.headers)
        del remaining[name.lower()]
        self._call.headers = tuple(remaining.items())

    def __iter__(self) -> Iterator[str]:
        return (name for name, _ in self._call.headers)

    def __len__(self) -> int:
        return len(self._call.headers)

    def __repr__(self) -> str:
        return f"<metadata {', '.join(self)}>"  # values may be credentials
