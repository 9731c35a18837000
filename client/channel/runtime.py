"""What the client needs threads or an event loop for.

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
    """Reports what has happened to a link; see :meth:`.Channel.subchannel_changed`."""

    def __call__(
        self,
        subchannel: Subchannel,
        state: ConnectivityState,
        reason: str,
        *,
        serves_on: bool = False,
    ) -> None: ...


class Runtime(Protocol):
    """Does what takes time, or runs in the background. No method blocks for long."""

    def begin(self) -> None:
        """Start connecting, unless that was done before. Raises ClientClosed."""
        ...

    def open(self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]) -> None:
        """Give the link a channel that connects once, and report what happens to it.

        ``changed`` is called with READY when the connection is up; with FAILING, and the reason,
        when it could not be made; with CLOSED when it was lost. ``serves_on``: it finishes its
        calls, but takes no new ones. The channel need not reconnect: the pool then opens another
        link. ``changed`` is weak, so that its connections do not keep a client alive that was
        dropped without being closed.
        """
        ...

    def close(self, subchannel: Subchannel) -> None:
        """Close the link's channel, and end what is on it."""
        ...

    def wake_at(self, moment: float, wake: Callable[[], None]) -> None:
        """Call ``wake`` at that time of the clock, and cancel the earlier timer."""
        ...

    def spawn(self, flow: Flow[T], then: Callable[[T], None]) -> None:
        """Run a flow in the background, and call ``then`` with its result."""
        ...
