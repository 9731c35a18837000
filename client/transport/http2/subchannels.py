"""What the HTTP/2 transports of both clients share: setting up links, and reporting on them."""

from __future__ import annotations

import weakref
from dataclasses import replace
from functools import partial
from typing import Any

from ....http2.client import ClientSide, GoAway
from ...channel.endpoint_set import EndpointSet
from ...channel.endpoint_view import LinkState
from ...channel.runtime import LinkChanged
from ...channel.subchannel import Link
from .keep_alive import PingPace
from .setup import ConnectionSetup


class LinkReport:
    """Tells a client's pool what becomes of one connection."""

    def __init__(
        self, link: Link, changed: weakref.WeakMethod[LinkChanged], ping_pace: PingPace
    ) -> None:
        self._link = link
        self._changed = changed
        self._ping_pace = ping_pace

    def __call__(self, state: LinkState, reason: str, *, serves_on: bool = False) -> None:
        if (changed := self._changed()) is not None:
            changed(self._link, state, reason, serves_on=serves_on)

    def of_goaway(self, goaway: GoAway, http2: ClientSide[Any]) -> partial[None]:
        """Return the report that has a connection replaced, while it finishes its calls.

        A server that closes connections before they were of any use is left alone for a while.
        """
        self._ping_pace.heed(self._link.url, goaway)
        text = f"the server closes the connection: {goaway.text or goaway.code}"
        return partial(self, LinkState.CLOSED, text, serves_on=http2.outbox.completed > 0)


class Http2Links:
    """The links of one client."""

    def __init__(self, endpoint_set: EndpointSet[ConnectionSetup]) -> None:
        self._endpoint_set = endpoint_set
        self._ping_pace = PingPace()
        self._open: weakref.WeakSet[Any] = weakref.WeakSet()

    def prepare(
        self, link: Link, changed: weakref.WeakMethod[LinkChanged]
    ) -> tuple[ConnectionSetup, LinkReport]:
        """Return how to connect a link, and what to report to."""
        setup = self._endpoint_set.setup(link.endpoint)
        every_seconds = self._ping_pace.seconds(link.url, setup.keepalive_seconds)
        report = LinkReport(link, changed, self._ping_pace)
        return replace(setup, keepalive_seconds=every_seconds), report

    def discard_all(self) -> None:
        """Close the sockets in a forked child, where the connections are the parent's."""
        for connection in list(self._open):
            connection.discard()
