"""The base class of the objects whose methods call etcd: clients, views and their services."""

from sys import is_finalizing
from typing import Any, Self, Unpack

from ..interceptors.caller import Caller
from ..interceptors.options import OptionArguments, updated
from ..process import forks, shutdown
from .core import ClientCore


class CoreHolder[AnyCore: ClientCore[Any]]:
    """An object that uses a client's core, but does not expose it."""

    _bound_core: AnyCore

    @property
    def _core(self) -> AnyCore:
        return self._bound_core


def whole_core[AnyCore: ClientCore[Any]](holder: CoreHolder[AnyCore]) -> AnyCore:
    """Return the core behind an object. ``.importlinter`` keeps recipes from importing this."""
    return holder._core


class ServiceBase[AnyCore: ClientCore[Any]](CoreHolder[AnyCore]):
    """An object that holds nothing open, so a forked child can rebind it to its own core."""

    def __init__(self, core: AnyCore) -> None:
        self._bound_core = core
        core.parts.add(self)

    def _rebind(self, core: AnyCore) -> None:
        """Switch to another core, and keep this object's namespace and options."""
        self._bound_core = core.like(self._bound_core)
        core.parts.add(self)

    @property
    def _core(self) -> AnyCore:
        forks.check_fork()
        if is_finalizing():
            shutdown.restore_modules()
        return self._bound_core

    @property
    def _caller(self) -> Caller:
        return self._core.caller

    @property
    def _run(self) -> Any:
        return self._bound_core.run  # type: ignore[attr-defined]  # each runtime has its own


class Configurable[AnyCore: ClientCore[Any]](ServiceBase[AnyCore]):
    """A client or a namespace, which can create views with other options."""

    def with_options(self, **options: Unpack[OptionArguments]) -> Self:
        """Return a view with other defaults, which shares this object's connections.

        Views are cheap enough to create for each request. Closing a view of a client closes the
        client. An option that is omitted or None keeps its current value.

        Example::

            quick = etcd.with_options(timeout=0.5, metadata={"x-request-id": "42"})

        Keyword Args:
            timeout (float): The default timeout of a call, in seconds.
            retry (str): The default way to handle a write whose outcome is unknown.
            retry_policy (RetryPolicy | tenacity.Retrying): The tenacity strategies for the delay
                between attempts and for when to stop.
            metadata (Mapping[str, str | bytes]): gRPC metadata for calls and watches, added to the
                current metadata.
            endpoint_timeout (float): The seconds that an attempt waits for an available endpoint
                before it raises NotSent. By default, it waits until the call's timeout.

        Returns:
            An object of the same type.

        Raises:
            InvalidArgument: An option is invalid, or ``metadata`` holds an etcd token although the
                client has credentials.
            ConfigError: ``metadata`` holds a token or an authorization header, which would go in
                plaintext to a remote endpoint that is not written with ``http://``.
        """
        core = self._core
        view = self._copy()
        ServiceBase.__init__(view, core.with_options(updated(core.caller.options, options)))
        return view

    def _copy(self) -> Self:
        """Return a shallow copy to become a view."""
        view = object.__new__(type(self))
        vars(view).update(vars(self))
        return view
