"""The public class of the ``health_aware`` policy."""

from collections.abc import Mapping, Sequence
from functools import partial
from random import Random
from typing import Final

from ..adapter import SharesWithDriver
from ..api import (
    Action,
    Consistency,
    DoneInfo,
    Endpoint,
    EndpointStatus,
    Event,
    Failure,
    PickInfo,
    RequestAwareAction,
    RequestAwareEvent,
    Safeguards,
)
from .basic_bridge import BasicBridge
from .options import HealthAwareOptions
from .policy import Policy


class HealthAware(SharesWithDriver):
    """Balancer that routes by leadership, latency and load, and avoids unhealthy members.

    A subclass may override :meth:`update`, :meth:`pick` and :meth:`done`, or their request-aware
    counterparts. It keeps this class's routing for everything that it passes to ``super()``.

    Args:
        random: Source of randomness for picks and jitter.
        options: Tuning options. None uses the defaults.
    """

    def __init__(self, random: Random, options: HealthAwareOptions | None = None) -> None:
        self._options = options = options or HealthAwareOptions()
        # Mangled, so that the attributes of a subclass cannot collide with them
        self.__policy = policy = Policy(random, options, partial(_is_unchanged, self))
        self.__bridge = BasicBridge(self, policy)
        self.__route: Policy | BasicBridge = policy
        """The receiver of requests: the bridge only if ``pick`` or ``done`` is overridden."""
        self._share_with_driver(policy.members.budget, policy.pickers.by_kind)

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
        if not isinstance(event, Event):
            return self.__policy.update_for(event, now)
        # An event precedes every pick, so this also finds methods that were set on the instance
        methods = tuple(getattr(each, "__func__", None) for each in (self.pick, self.done))
        self.__route = self.__policy if methods == _OWN_METHODS else self.__bridge
        return self.__policy.update_for(event, now, self.update(event, now))

    def pick_for(
        self, request: PickInfo, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        """Choose the leader for a write, and a near, lightly loaded member for anything else.

        Args:
            request: The description of the request.
            now: Monotonic time in seconds.
            tried: Endpoints that this call has already used, most recent last.

        Returns:
            The endpoint, or None if the call has to wait.
        """
        return self.__route.pick_for(request, now, tried)

    def done_for(
        self, endpoint: Endpoint, outcome: DoneInfo, now: float
    ) -> Sequence[RequestAwareAction]:
        """Record the outcome of a request, which may eject or restore a member.

        Args:
            endpoint: The endpoint that :meth:`pick_for` returned.
            outcome: The outcome, with the response header.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        return self.__route.done_for(endpoint, outcome, now)

    def holds_request(self, request: PickInfo, now: float) -> bool:
        """Report whether a request is held back on purpose, as opposed to lacking a connection.

        Args:
            request: The description of the request.
            now: Monotonic time in seconds.

        Returns:
            True for a write while the leader is in doubt.
        """
        return self.__policy.holds_request(request, now)

    def avoids_endpoint(self, endpoint: Endpoint, now: float) -> bool:
        """Report whether a member is to blame for its late responses, so that retries start early.

        Args:
            endpoint: The endpoint of an attempt in flight.
            now: Monotonic time in seconds.

        Returns:
            True if the member has left the rotation.
        """
        member = self.__policy.members.by_endpoint.get(endpoint)
        return member is not None and member.health.is_out

    def standings(self, now: float) -> Mapping[Endpoint, EndpointStatus]:
        """Report the status of every endpoint.

        Args:
            now: Monotonic time in seconds.

        Returns:
            The status of each endpoint, including its latency and ejection reason.
        """
        return self.__policy.standings(now)

    # The basic interface

    def update(self, event: Event, now: float) -> Sequence[Action]:
        """Handle an event from the driver.

        Args:
            event: The event to handle. Events for unknown endpoints are ignored.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        return self.__policy.update(event, now)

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
            The endpoint, or None if none is connected or a write has to wait for the leader.
        """
        return self.__bridge.pick(need, now, tried)

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        """Record an outcome as :meth:`done_for` does. Called directly, it assumes a small read.

        Args:
            endpoint: The endpoint that :meth:`pick` returned.
            failure: The kind of failure, or None if the call succeeded.
            seconds: The duration of the attempt, in seconds.
            now: Monotonic time in seconds.

        Returns:
            The actions for the driver to execute, in order.
        """
        return self.__bridge.done(endpoint, failure, seconds, now)


def _is_unchanged(balancer: HealthAware) -> bool:
    """Return False if a subclass or a mock has a method that must see every request."""
    return all(
        getattr(getattr(balancer, name), "__func__", None) is method
        for name, method in _ORIGINALS.items()
    )


_INTERFACE: Final = ("update", "pick", "done", "update_for", "pick_for", "done_for", "standings")
_ORIGINALS: Final = {name: getattr(HealthAware, name) for name in _INTERFACE}
_OWN_METHODS: Final = (HealthAware.pick, HealthAware.done)
