"""One interface for drivers: a balancer of the basic interface, presented as request-aware."""

from collections.abc import Sequence
from typing import cast

from .api import (
    Action,
    Balancer,
    DoneInfo,
    Endpoint,
    Event,
    PickInfo,
    RequestAwareBalancer,
    RequestAwareEvent,
    RequestKind,
    Safeguards,
)


def is_request_aware(balancer: object) -> bool:
    """Check for ``pick_for`` on the class, where a wrapper's ``__getattr__`` cannot supply it."""
    return hasattr(type(balancer), "pick_for")


def balances_addresses(balancer: Balancer) -> bool:
    """Return whether a balancer wants each address of a DNS name as an endpoint.

    Its class must declare that, so a wrapper's ``__getattr__`` does not opt in by accident.
    """
    name = "balances_addresses"
    return hasattr(type(balancer), name) and bool(getattr(balancer, name))


def holds_request(balancer: Balancer, request: PickInfo, now: float) -> bool:
    """Return whether a balancer that has picked nothing holds a write back on purpose."""
    may_hold = is_request_aware(balancer) and request.kind is RequestKind.WRITE
    return may_hold and any(each.eligible for each in balancer.standings(now).values())


def as_request_aware(balancer: Balancer) -> RequestAwareBalancer:
    """Return the balancer itself if it is request-aware, or else an adapter.

    The adapter has only ``safeguards`` and the three ``*_for`` methods.
    """
    return cast(
        "RequestAwareBalancer", balancer if is_request_aware(balancer) else _Adapter(balancer)
    )


class _Adapter:
    """The request-aware methods of a balancer that knows only the basic events and arguments."""

    safeguards = Safeguards()

    def __init__(self, balancer: Balancer) -> None:
        self._balancer = balancer

    def update_for(self, event: RequestAwareEvent, now: float) -> Sequence[Action]:
        return self._balancer.update(event, now) if isinstance(event, Event) else ()

    def pick_for(
        self, request: PickInfo, now: float, tried: Sequence[Endpoint] = ()
    ) -> Endpoint | None:
        return self._balancer.pick(request.consistency, now, tried)

    def done_for(self, endpoint: Endpoint, outcome: DoneInfo, now: float) -> Sequence[Action]:
        return self._balancer.done(endpoint, outcome.failure, outcome.seconds, now)
