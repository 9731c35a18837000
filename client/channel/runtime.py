"""The interface through which the channel uses threads or an event loop.

:class:`.SyncRuntime` and :class:`.AsyncRuntime` implement it.
"""

from __future__ import annotations

import weakref
from typing import Protocol

from ..runtime.dispatcher import Background
from .connection import EarlyCall
from .endpoint_view import ConnectivityState
from .subchannel import Subchannel


class SubchannelChanged(Protocol):
    """Callback for a subchannel's state changes; see :meth:`.Pool.subchannel_changed`."""

    def __call__(
        self,
        subchannel: Subchannel,
        state: ConnectivityState,
        reason: str,
        *,
        is_draining: bool = False,
        early_call: EarlyCall | None = None,
    ) -> None: ...


class Runtime(Background, Protocol):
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
