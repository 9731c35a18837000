"""The interface through which the channel uses threads or an event loop.

:class:`.SyncRuntime` and :class:`.AsyncRuntime` implement it.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable
from typing import Protocol, TypeVar

from ..runtime.flow import Flow
from .endpoint_view import ConnectivityState
from .subchannel import Subchannel

T = TypeVar("T")


class SubchannelChanged(Protocol):
    """Callback for a subchannel's state changes; see :meth:`.Channel.subchannel_changed`."""

    def __call__(
        self,
        subchannel: Subchannel,
        state: ConnectivityState,
        reason: str,
        *,
        is_draining: bool = False,
    ) -> None: ...


class Runtime(Protocol):
    """Performs the channel's I/O, timers and background work. No method blocks for long."""

    def begin(self) -> None:
        """Start connecting, unless already started. Raises ClientClosed."""
        ...

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Connect a subchannel once, and report its state changes to ``changed``.

        The states are READY when the connection is established, FAILING (with a reason) when the
        attempt failed, and CLOSED when the connection was lost. ``is_draining`` marks a draining
        connection, which finishes its calls but accepts no new ones. The transport does not need to
        reconnect, because the channel opens a new subchannel.

        ``changed`` is a weak reference so that connections do not keep a client alive that was
        dropped without being closed.
        """
        ...

    def close(self, subchannel: Subchannel) -> None:
        """Close the subchannel's connection, which ends its calls and streams."""
        ...

    def wake_at(self, moment: float, wake: Callable[[], None]) -> None:
        """Call ``wake`` when the clock reaches ``moment``, replacing any earlier timer."""
        ...

    def spawn(self, flow: Flow[T], then: Callable[[T], None]) -> None:
        """Run a flow in the background, and call ``then`` with its result."""
        ...
