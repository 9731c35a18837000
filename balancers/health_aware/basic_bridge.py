"""The basic balancer interface of ``health_aware``, for subclasses and wrappers.

``pick`` and ``done`` have no parameters for a request's description. If a subclass overrides them,
the bridge keeps the description while the request passes through the subclass. A wrapper that
calls them directly describes nothing, so its requests count as small reads.
"""

from collections import Counter
from collections.abc import Sequence
from typing import Final

from ..api import (
    Action,
    Balancer,
    Consistency,
    DoneInfo,
    Endpoint,
    Failure,
    PickInfo,
    RequestAwareAction,
    RequestKind,
)
from .policy import Policy

_QUORUM_READ: Final = PickInfo(RequestKind.LINEARIZABLE_READ, is_small=True)
_LOCAL_READ: Final = PickInfo(RequestKind.SERIALIZABLE_READ, is_small=True)


class BasicBridge:
    """Passes requests from the driver to a balancer's ``pick`` and ``done``, and on to a policy."""

    def __init__(self, balancer: Balancer, policy: Policy) -> None:
        self._balancer = balancer
        self._policy = policy
        self._request: PickInfo | None = None
        self._outcome: DoneInfo | None = None
        self._set_aside: list[RequestAwareAction] = []
        """The actions that ``done`` cannot return."""
        self._local_reads: Counter[Endpoint] = Counter()
        """An upper bound of the undescribed requests in flight that do not need a quorum."""

    # From the driver to the subclass

    def pick_for(self, request: PickInfo, now: float, tried: Sequence[Endpoint]) -> Endpoint | None:
        if self._request is not None:  # the subclass's pick calls pick_for
            return self._policy.pick_for(request, now, tried)
        self._request = request
        try:
            return self._balancer.pick(request.consistency, now, tried)
        finally:
            self._request = None

    def done_for(
        self, endpoint: Endpoint, outcome: DoneInfo, now: float
    ) -> Sequence[RequestAwareAction]:
        if self._outcome is not None:
            return self._policy.done_for(endpoint, outcome, now)
        self._outcome = outcome
        try:
            actions = self._balancer.done(endpoint, outcome.failure, outcome.seconds, now)
            return [*actions, *self._set_aside]
        finally:
            self._outcome, self._set_aside = None, []

    # From the subclass or wrapper to the policy

    def pick(self, need: Consistency, now: float, tried: Sequence[Endpoint]) -> Endpoint | None:
        request = self._request
        if request is None or request.consistency is not need:
            request = _QUORUM_READ if need is Consistency.QUORUM else _LOCAL_READ
        endpoint = self._policy.pick_for(request, now, tried)
        if self._request is None and endpoint is not None and request is _LOCAL_READ:
            self._local_reads[endpoint] += 1
        return endpoint

    def done(
        self, endpoint: Endpoint, failure: Failure | None, seconds: float, now: float
    ) -> Sequence[Action]:
        if self._outcome is None:
            outcome = DoneInfo(self._guess_request(endpoint), failure, seconds)
        else:
            outcome = self._outcome._replace(failure=failure, seconds=seconds)
        actions = self._policy.done_for(endpoint, outcome, now)
        if self._outcome is not None:
            self._set_aside += [each for each in actions if not isinstance(each, Action)]
        return [each for each in actions if isinstance(each, Action)]

    def _guess_request(self, endpoint: Endpoint) -> PickInfo:
        """Assume a serializable read while one may be in flight, since it proves no quorum."""
        count = self._local_reads.pop(endpoint, 0)
        member = self._policy.members.by_endpoint.get(endpoint)
        if count and member is not None and member.in_flight > 1:
            self._local_reads[endpoint] = min(count, member.in_flight - 1)
        return _LOCAL_READ if count else _QUORUM_READ
