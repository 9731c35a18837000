"""The requests that an exactly-once write makes on behalf of one call."""

from collections.abc import Iterator
from contextlib import contextmanager

from google.protobuf.message import Message

from ...protos.rpc import Rpc
from ..error_handler.classification import AttemptError
from ..error_handler.decision import Idempotency
from ..error_handler.retry_policy import MIN_ATTEMPT_SECONDS
from ..errors import CallError
from ..runtime.flow import Flow
from .api import Proceed
from .call import Call
from .idempotency_keys import IdempotencyKeys, Slot
from .tracker import raise_for_write


class SubRequests:
    """Sends requests down the rest of the chain, with the call's deadline and metadata."""

    def __init__(self, call: Call, proceed: Proceed, keys: IdempotencyKeys, prefix: bytes) -> None:
        self._call = call
        self._proceed = proceed
        self.keys = keys
        self.prefix = prefix
        """The full prefix of the call's marker."""
        self.slot: Slot | None = None
        """The marker, once it exists."""

    @property
    def time_left(self) -> float:
        """The timeout of the next request in seconds: at least enough to fail properly."""
        return max(self._call.time_left, MIN_ATTEMPT_SECONDS)

    @property
    def endpoint(self) -> str | None:
        """The endpoint of the last request."""
        return self._call.endpoint

    @property
    def elapsed_seconds(self) -> float:
        """The time since the call started."""
        return self._call.elapsed

    @contextmanager
    def after_write(self) -> Iterator[None]:
        """Make an interceptor's error in a follow-up request say that the write may be applied."""
        try:
            yield
        except CallError:  # the protocol's own result
            raise
        except Exception as error:
            raise_for_write(error, self._call)

    @property
    def is_out_of_time(self) -> bool:
        return self._call.time_left <= MIN_ATTEMPT_SECONDS

    def send[Request: Message, Reply: Message](
        self,
        rpc: Rpc[Request, Reply],
        request: Request,
        *,
        retry: bool = False,
        kind: Idempotency | None = None,
        ambiguous_failures: list[AttemptError] | None = None,
    ) -> Flow[Reply]:
        """Send one request. With ``retry``, it is retried as if it were idempotent."""
        outer = self._call
        call = Call(rpc, request, outer.options, outer.clock, self.time_left)
        call.headers, call.idempotency, call.waits = outer.headers, kind, outer.waits
        call.retry = "at_least_once" if retry else "safe"
        call.ambiguous_failures, call.is_guarded = ambiguous_failures, True
        try:
            response: Reply = yield from self._proceed(call)
        finally:
            outer.endpoint = call.endpoint or outer.endpoint
            outer.attempt += call.attempt
        return response
