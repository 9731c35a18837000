"""The public class of the ``health_aware`` policy."""

from collections.abc import Mapping, Sequence
from random import Random
from typing import Final

from ..api import (
    Action,
    CheckMembers,
    Connect,
    Connected,
    Consistency,
    Disconnect,
    Disconnected,
    DoneInfo,
    Drain,
    Endpoint,
    EndpointsChanged,
    EndpointStatus,
    Event,
    Failure,
    GoingAway,
    Identity,
    LeaderFound,
    LoadChanged,
    PickInfo,
    RequestAwareAction,
    RequestAwareEvent,
    RequestKind,
    Safeguards,
)
from .options import HealthAwareOptions
from .router import Router
from .startup import Startup


class HealthAware:
    """Balancer that routes by leadership, latency and load, and avoids unhealthy members.

    A subclass may override :meth:`update`, :meth:`pick` and :meth:`done`, or their request-aware
    counterparts. It keeps this class's routing for everything that it passes to ``super()``.

    Args:
        random: Source of randomness for picks.
        options: Tuning options. None uses the defaults.
    """

    def __init__(self, random: Random, options: HealthAwareOptions | None = None) -> None:
        self._options = options = options or HealthAwareOptions()
        # Mangled, so that the attributes of a subclass cannot collide with them
        self.__router = Router(random, options)
        self.__startup = Startup(random)
        self.__request: PickInfo | None = None
        """The request that is passing through :meth:`pick`."""

    @property
    def safeguards(self) -> Safeguards:
        """The cluster ID check, hedged reads and monotonic reads, as the options set them."""
        return Safeguards(True, self._options.hedge_ratio, self._options.monotonic_reads)

    @property
    def balances_addresses(self) -> bool:
        """Whether each address of a DNS name is an endpoint. A subclass may set this attribute.

        By default it is false if a method is overridden, which may expect the configured URLs.
        """
        return all(
            getattr(getattr(self, name), "__func__", None) is getattr(HealthAware, name)
            for name in _INTERFACE
        )

    def update_for(self, event: RequestAwareEvent, now: float) -> Sequence[RequestAwareAction]:
        """Handle any event. Those of the basic interface pass through :meth:`update`.

        Args:
            event: The event to handle. Events for unknown endpoints are ignored.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        match event:
            case GoingAway(endpoint):
                return [Drain(endpoint)]  # a member waits for its streams before it stops
            case LoadChanged(is_slow):
                self.__router.load_changed(is_slow, now)
            case LeaderFound():
                self.__router.leader_found(event)
        actions = self.update(event, now) if isinstance(event, Event) else ()
        return self.__startup.pace(event, actions, now)

    def pick_for(
        self, request: PickInfo, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Choose the leader for a write, and a near, lightly loaded member for anything else.

        Args:
            request: The description of the request.
            now: Monotonic time in seconds.
            tried: Endpoints that this call has used or that the client suspects, worst last.

        Returns:
            The endpoint, or None if the call has to wait.
        """
        if self.__request is not None:  # an override of pick has called this method
            return self.__router.pick(request, now, tried)
        self.__request = request
        try:
            return self.pick(request.consistency, now, tried)
        finally:
            self.__request = None

    def done_for(
        self, endpoint: Endpoint, outcome: DoneInfo, now: float
    ) -> Sequence[RequestAwareAction]:
        """Record the outcome of a request, and pass it to :meth:`done`.

        Args:
            endpoint: The endpoint that :meth:`pick_for` returned.
            outcome: The outcome, with the response header.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        lookup = self.__router.measure(endpoint, outcome, now)
        actions = self.done(endpoint, outcome.failure, outcome.seconds, now)
        return [*actions, *lookup] if lookup else actions

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        """Report the status of every endpoint.

        Args:
            now: Monotonic time in seconds.

        Returns:
            The status of each endpoint, including its latency. The client adds the ejections.
        """
        return self.__router.standings()

    # The basic interface

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Handle an event from the driver.

        Args:
            event: The event to handle. Events for unknown endpoints are ignored.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        match event:
            case EndpointsChanged(endpoints):
                removed, options = self.__router.set_endpoints(event), self._options
                checks = CheckMembers(
                    options.probe_interval, options.stream_check_interval, options.leader_aware
                )
                disconnects = (Disconnect(each, graceful=True) for each in removed)
                return [checks, *map(Connect, endpoints), *disconnects]
            case Connected(endpoint, identity):
                self.__router.connected(endpoint, identity or Identity(), now)
            case Disconnected(endpoint):
                self.__router.disconnected(endpoint)
        return ()

    def pick(
        self, need: Consistency, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Choose an endpoint as :meth:`pick_for` does. Called directly, it assumes a small read.

        Args:
            need: The consistency that the call requires.
            now: Monotonic time in seconds.
            tried: Endpoints on which this call has already failed, most recent last. They are
                avoided if possible.

        Returns:
            The endpoint, or None if none is connected.
        """
        request = self.__request
        if request is None or request.consistency is not need:
            request = _READS[need]
        return self.__router.pick(request, now, tried)

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        """Record that a request is no longer in flight.

        Args:
            endpoint: The endpoint that :meth:`pick` returned.
            failure: The kind of failure, or None if the call succeeded.
            seconds: The duration of the attempt, in seconds.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        self.__router.release(endpoint)
        return ()


_INTERFACE: Final = ("update", "pick", "done", "update_for", "pick_for", "done_for", "standings")
_READS: Final = {
    Consistency.QUORUM: PickInfo(RequestKind.LINEARIZABLE_READ, is_small=True),
    Consistency.ANY_MEMBER: PickInfo(RequestKind.SERIALIZABLE_READ, is_small=True),
}
