"""One interface for drivers: a balancer of the basic interface, presented as request-aware."""

from collections.abc import Sequence
from typing import Any, Final, cast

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
from .budget import Budget

_NO_PICKERS: Final = (None,) * len(RequestKind)


def is_request_aware(balancer: object) -> bool:
    """Check for ``pick_for`` on the class, where a wrapper's ``__getattr__`` cannot supply it."""
    return hasattr(type(balancer), "pick_for")


def balances_addresses(balancer: Balancer) -> bool:
    """Return whether a balancer wants each address of a DNS name as an endpoint.

    Its class must declare that, so a wrapper's ``__getattr__`` does not opt in by accident.
    """
    name = "balances_addresses"
    return hasattr(type(balancer), name) and bool(getattr(balancer, name))


class SharesWithDriver:
    """The base class of ``health_aware``, which shares two objects with the driver.

    They are private, so that no attribute of an application's subclass collides with them. There is
    no ``__init__``, which a subclass with several base classes would reach through ``super()``.
    """

    def _share_with_driver(self, budget: Budget, pickers: Sequence[Any]) -> None:
        self._shared_budget = budget
        self._published_pickers = pickers


def budget_of(balancer: Balancer) -> Budget | None:
    """Return the budget that also pays for the driver's extra work, even through a wrapper."""
    budget = getattr(balancer, "_shared_budget", None)
    return budget if isinstance(budget, Budget) else None


def pickers_of(balancer: Balancer) -> Sequence[Any]:
    """Return the list in which ``health_aware`` publishes a picker for each kind of request.

    Any other balancer sees every pick and outcome, including a wrapper with ``__getattr__``.
    """
    if issubclass(type(balancer), SharesWithDriver):  # a proxy can deceive isinstance
        return getattr(balancer, "_published_pickers", _NO_PICKERS)  # __init__ may be skipped
    return _NO_PICKERS


def holds_request(balancer: Balancer, request: PickInfo, now: float) -> bool:
    """Ask a balancer whether it holds a request back on purpose.

    A request-aware balancer without ``holds_request`` holds a write if an endpoint is eligible.
    """
    if ask := getattr(type(balancer), "holds_request", None):
        return bool(ask(balancer, request, now))
    may_hold = is_request_aware(balancer) and request.kind is RequestKind.WRITE
    return may_hold and any(each.eligible for each in balancer.standings(now).values())


def has_ejected(balancer: Balancer, endpoint: Endpoint, now: float) -> bool:
    """Ask a balancer whether it has ejected an endpoint, or else infer that from its status."""
    if ask := getattr(type(balancer), "avoids_endpoint", None):
        return bool(ask(balancer, endpoint, now))
    status = balancer.standings(now).get(endpoint)
    return status is not None and status.ejected_until is not None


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
