"""Subchannel setup and state reporting, shared by the blocking and asyncio HTTP/2 transports."""

import weakref
from collections.abc import Callable
from functools import partial
from typing import Any

from ....http2.client import ClientSide, GoAway
from ...channel.connection import EarlyCall
from ...channel.endpoint_set import EndpointSet
from ...channel.endpoint_view import ConnectivityState
from ...channel.subchannel import Subchannel, SubchannelChanged
from .keep_alive import PingThrottle
from .session import Http2Session
from .setup import ConnectionSetup


class SubchannelReport:
    """Reports one connection's state changes to the channel."""

    def __init__(
        self,
        subchannel: Subchannel,
        changed: weakref.WeakMethod[SubchannelChanged],
        ping_throttle: PingThrottle,
    ) -> None:
        self._subchannel = subchannel
        self._changed = changed
        self._ping_throttle = ping_throttle

    def __call__(self, state: ConnectivityState, reason: str, *, is_draining: bool = False) -> None:
        if (changed := self._changed()) is not None:
            changed(self._subchannel, state, reason, is_draining=is_draining)

    def connected(self, session: Http2Session, await_early_call: Callable[..., Any]) -> None:
        """Report READY. ``await_early_call`` takes a timeout in seconds and a response parser."""
        early_call = None
        if (request := session.setup.early_request) is not None:
            parse = request.rpc.reply.FromString
            callables = {request.rpc: lambda _, seconds, *__: await_early_call(seconds, parse)}
            early_call = EarlyCall(self._subchannel.url, callables, session.preface_sent_at)
        if (changed := self._changed()) is not None:
            changed(self._subchannel, ConnectivityState.READY, "", early_call=early_call)

    def of_goaway(self, goaway: GoAway, http2: ClientSide[Any]) -> partial[None]:
        """Return a callback that reports a GOAWAY, so that the channel replaces the connection.

        The connection drains its calls in the meantime. If it never completed a call, it is
        reported as lost instead, so that the channel backs off from that server.
        """
        self._ping_throttle.on_goaway(self._subchannel.endpoint.url, goaway)
        text = f"the server is closing the connection: {goaway.text or goaway.code}"
        return partial(self, ConnectivityState.CLOSED, text, is_draining=http2.outbox.completed > 0)


class Http2Subchannels:
    """Base class of the two HTTP/2 transports."""

    def __init__(self, endpoint_set: EndpointSet[ConnectionSetup]) -> None:
        self._endpoint_set = endpoint_set
        self._ping_throttle = PingThrottle()
        self._open: weakref.WeakSet[Any] = weakref.WeakSet()

    def prepare(
        self, subchannel: Subchannel, changed: weakref.WeakMethod[SubchannelChanged]
    ) -> tuple[ConnectionSetup, SubchannelReport]:
        """Return a subchannel's connection settings and its state reporter."""
        setup = self._endpoint_set.setup(subchannel.endpoint)
        every_seconds = self._ping_throttle.seconds(
            subchannel.endpoint.url, setup.keepalive_seconds
        )
        report = SubchannelReport(subchannel, changed, self._ping_throttle)
        setup = setup._replace(
            keepalive_seconds=every_seconds,
            addresses=subchannel.addresses,
            early_request=subchannel.early_request,
            handshake_seconds=subchannel.handshake_seconds,
            on_accepted=subchannel.accepted,
            may_close=subchannel.may_close if subchannel.handshake_seconds else None,
        )
        return setup, report

    def discard_all(self) -> None:
        """Close a forked child's copies of the sockets, leaving the parent's connections intact."""
        for connection in list(self._open):
            connection.discard()
