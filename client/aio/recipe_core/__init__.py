"""Everything that a recipe may use of the client.

A recipe gets the client's core as an :class:`AsyncRecipeCore`. The functions here, in leases.py and
in watches.py create a key-value API, leases and watches on it. Those objects need the whole core,
so this package converts between the two types. ``.importlinter`` rejects other imports of the core.

An operation receives the whole caller, so it belongs in ``client/operations`` and not in a recipe.
"""

from collections.abc import Awaitable, Callable
from contextvars import Context
from typing import Concatenate, Protocol, Self, cast

from ...arguments import Duration
from ...core.shared_state import SharedState
from ...endpoints import active_isolation
from ...errors import ClientClosed
from ...interceptors.caller import Caller
from ...interceptors.options import CallOptions
from ...metadata import Metadata
from ...runtime.async_background import Background, Work
from ...runtime.flow import Flow
from ...streams.release import Backlog
from ...telemetry.observer import Observer
from ..drivers.core import AsyncCore
from ..kv import AsyncKV


class CallSettings(Protocol):
    """The members of :class:`.Caller` that send nothing: the namespace, timeouts and hooks."""

    @property
    def observer(self) -> Observer: ...
    @property
    def options(self) -> CallOptions: ...
    @property
    def has_interceptors(self) -> bool: ...
    @property
    def timeout_seconds(self) -> float: ...
    def full_key(self, key: bytes) -> bytes: ...
    def hook_context(self) -> Context: ...
    def now(self) -> float: ...
    def resolve_timeout(self, timeout: Duration | None) -> float: ...
    def deadline(self, timeout: Duration | None) -> float: ...
    def left(self, deadline: float) -> float: ...


class AsyncRecipeCore(Protocol):
    """The members of :class:`.AsyncCore` that recipes may use. That class documents them."""

    # Calls

    @property
    def caller(self) -> CallSettings: ...
    def run_operation[**P, T](
        self,
        operation: Callable[Concatenate[Caller, P], Flow[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> Awaitable[T]:
        """Run one step of a recipe. The blocking client rejects a re-entrant call."""
        ...

    def execute[**P, T](
        self,
        operation: Callable[Concatenate[Caller, P], Flow[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> Awaitable[T]:
        """Run an operation like a public method, which also works in a finalizer."""
        ...

    def internal(self) -> Self: ...
    def unscoped(self, metadata: Metadata | None = None) -> Self: ...

    # Background work

    @property
    def backlog(self) -> Backlog[Work]: ...
    def start(self, work: Work) -> Background: ...
    def in_background(self, work: Work) -> None: ...
    async def wait_in_queue(self, work: Work, seconds: float, undo: Work) -> None: ...

    # The client's life cycle

    @property
    def shared(self) -> SharedState: ...
    @property
    def closed(self) -> ClientClosed | None: ...
    @property
    def is_forked(self) -> bool: ...
    def begin(self) -> None: ...
    def check_process(self) -> None: ...

    # The cluster

    @property
    def history_epoch(self) -> int: ...
    def suspect_restore(self) -> None: ...
    def endpoint_urls(self) -> list[str]: ...


def kv_of(core: AsyncRecipeCore) -> AsyncKV:
    """Create a key-value API. Unlike the core, it follows the client into a forked child."""
    return AsyncKV(cast("AsyncCore", core))


def core_of(kv: AsyncKV) -> AsyncRecipeCore:
    """Return the core that a key-value API uses in this process."""
    return kv._core


def uses_test_server(core: AsyncRecipeCore) -> bool:
    """Return whether ``pytest --etcd-isolate`` has redirected the client."""
    endpoint_set, isolation = cast("AsyncCore", core).runtime.endpoint_set, active_isolation()
    return isolation is not None and endpoint_set.destination() == isolation.url


def load_exactly_once() -> None:
    """Import now what a write with ``retry="exactly_once"`` would import on first use."""
    from ...interceptors import exactly_once as _  # noqa: F401
