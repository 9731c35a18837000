# Generated from client/aio/recipe_core/__init__.py by client/regenerate.py: edit that file.
"""Everything that a recipe may use of the client.

A recipe gets the :class:`RecipeCore`, which hides the client's core. The functions here, in
leases.py and in watches.py create a key-value API, leases and watches on it. They get the core from
:func:`.whole_core`, which ``.importlinter`` does not let a recipe import.

An operation receives the whole caller, so it belongs in ``client/operations`` and not in a recipe.
"""

from collections.abc import Callable, Hashable
from contextvars import Context
from typing import Concatenate

from ...arguments import Duration
from ...channel.history import History
from ...core.service_base import CoreHolder, whole_core
from ...endpoints import active_isolation
from ...errors import ClientClosed
from ...interceptors.caller import Caller
from ...metadata import Metadata
from ...runtime.background import Background, Work
from ...runtime.flow import Flow
from ..drivers.core import SyncCore
from ..kv import KV
lazy from ...interceptors import exactly_once


class RecipeCore(CoreHolder[SyncCore]):
    """A recipe's access to one client, with the namespace and the options that created the recipe.

    It stays with the process that created it, so its calls raise ClientForked in a forked child.
    """

    def __init__(self, core: SyncCore) -> None:
        self._bound_core = core
        self._caller = core.caller
        self.shared = core.shared
        """The leases and claims that the client holds, and the progress of its closing."""
        self.backlog = core.backlog
        """The releases that are retried in the background."""
        self.observer = core.caller.observer
        """Receives the events for logs and metrics."""

    # Calls

    def run_operation[**P, T](
        self,
        operation: Callable[Concatenate[Caller, P], Flow[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        """Run one step of a recipe, whose arguments are valid.

        The recipe's state may be half updated, so the blocking client rejects a re-entrant call. A
        step that must work in a finalizer uses a method of :func:`kv_of` instead.
        """
        return self._bound_core.run(operation(self._caller, *args, **kwargs))

    def run_internal[**P, T](
        self,
        operation: Callable[Concatenate[Caller, P], Flow[T]],
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> T:
        """Run a read that the client makes by itself, which interceptors see as internal."""
        return self._bound_core.run(operation(self._caller.internal(), *args, **kwargs))

    def full_key(self, key: bytes) -> bytes:
        """Return a key as the server stores it, with the namespace prefix."""
        return self._caller.full_key(key)

    def resolve_timeout(self, timeout: Duration | None = None) -> float:
        """Validate a ``timeout`` argument. Return it in seconds, or the default for None."""
        return self._caller.resolve_timeout(timeout)

    def hook_context(self) -> Context:
        """Return the context variables that interceptors need in later work for this call."""
        return self._caller.hook_context()

    def call_identity(self) -> Hashable | None:
        """Return a value that is equal for two cores if either may send the other's writes.

        Return None if the application has interceptors, which may take an identity from anywhere,
        and may change keys and values.
        """
        caller, options = self._caller, self._caller.options
        if caller.has_interceptors:
            return None
        return (
            caller.full_key(b""),
            options.metadata,
            id(options.retry_policy),
            options.endpoint_timeout,
            caller.channel.history.epoch,
        )

    def unscoped(self, metadata: Metadata | None = None) -> RecipeCore:
        """Return a core without a namespace or a view's options, optionally with other metadata."""
        return RecipeCore(self._bound_core.unscoped(metadata))

    # Background work

    def start(self, work: Work) -> Background:
        """Start background work that runs until it ends, is stopped, or the client closes."""
        return self._bound_core.start(work)

    def in_background(self, work: Work) -> None:
        """Start background work that continues while the client closes.

        Raises ClientClosed, and RuntimeError if no loop is running or no thread can start.
        """
        self._bound_core.in_background(work)

    def wait_in_queue(self, work: Work, seconds: float, undo: Work) -> None:
        """Run work that leaves a lock's queue after ``seconds``, even during a signal handler.

        ``undo`` releases what an interrupted caller does not get.
        """
        return self._bound_core.wait_in_queue(work, seconds, undo)

    # The state of the client and the cluster

    def begin(self) -> None:
        """Start connecting. Raises ClientClosed."""
        self._bound_core.begin()

    def check_process(self) -> None:
        """Raise ClientForked in a forked child."""
        if self._caller.channel.is_forked:
            self._caller.channel.check_open()

    @property
    def is_forked(self) -> bool:
        """Whether this is a forked child, in which the recipe's background work does not run."""
        return self._caller.channel.is_forked

    @property
    def closed(self) -> ClientClosed | None:
        """The error that calls raise once the connections are closed, or None until then."""
        return self._caller.channel.closed

    @property
    def history(self) -> History:
        """The record of whether the cluster may have been restored or replaced."""
        return self._caller.channel.history


def core_of(kv: KV) -> RecipeCore:
    """Return the core that a key-value API uses in this process."""
    return RecipeCore(whole_core(kv))


def kv_of(core: RecipeCore) -> KV:
    """Create a key-value API. Unlike the core, it follows the client into a forked child."""
    return KV(whole_core(core))


def endpoint_urls(core: RecipeCore) -> list[str]:
    """Return the URLs of the endpoints in use."""
    return list(whole_core(core).caller.channel.view())


def uses_test_server(core: RecipeCore) -> bool:
    """Return whether ``pytest --etcd-isolate`` has redirected the client."""
    endpoint_set, isolation = whole_core(core).runtime.endpoint_set, active_isolation()
    return isolation is not None and endpoint_set.destination() == isolation.url


def load_exactly_once() -> None:
    """Import now what a write with ``retry="exactly_once"`` would import on first use."""
    _ = exactly_once


__generated__ = True  # for process/reentrancy.py
