"""What the HTTP/2 transports of both clients share: setting up links, and reporting on them."""

from __future__ import annotations

import weakref
from dataclasses import replace
from functools import partial
from typing import Any

from ....http2.client import ClientSide, GoAway
from ...channel.endpoint_set import EndpointSet
from ...channel.endpoint_view import ConnectivityState
from ...channel.runtime import SubchannelChanged
from ...channel.subchannel import Subchannel
from .keep_alive import PingPace
from .setup import ConnectionSetup


class SubchannelReport:
    """Tells a client's pool what becomes of one connection."""

    def __init__(
        self,
        subchannel: Subchannel,
        changed: weakref.WeakMethod[SubchannelChanged],
        ping_pace: PingPace,
    ) -> None:
        self._subchannel = subchannel
        self._changed = changed
        self._ping_pace = ping_pace

    def __call__(self, state: ConnectivityState, reason: str, *, serves_on: bool = False) -> None:
        if (changed := self._changed()) is not None:
            changed(self._subchannel, state, reason, serves_on=serves_on)

    def of_goaway(self, goaway: GoAway, http2: ClientSide[Any]) -> partial[None]:
        """Return the report that has a connection replaced, while it finishes its calls.

        A server that closes connections before they were of any use is left alone for a while.
        """
        self._ping_pace.heed(self._subchannel.url, goaway)
        text = f"the server closes the connection: {goaway.text or goaway.code}"
        return partial(self, ConnectivityState.CLOSED, text, serves_on=http2.outbox.completed > 0)


class Http2Subchannels:
    """The links of one client."""

    def __init__(self, endpoint_set: EndpointSet[ConnectionSetup]) -> None:
        self._endpoint_set = endpoint_set
        self._ping_pace = PingPace()
        self._open: weakref.WeakSet[Any] = weakref.WeakSet()

    def prepare(
        self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]
    ) -> tuple[ConnectionSetup, SubchannelReport]:
        """Return how to connect a link, and what to report to."""
        setup = self._endpoint_set.setup(subchannel.endpoint)
        every_seconds = self._ping_pace.seconds(subchannel.url, setup.keepalive_seconds)
        report = SubchannelReport(subchannel, changed, self._ping_pace)
        return replace(setup, keepalive_seconds=every_seconds), report

    def discard_all(self) -> None:
        """Close the sockets in a forked child, where the connections are the parent's."""
        for connection in list(self._open):
            connection.discard()
