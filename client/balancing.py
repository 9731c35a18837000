"""Balancing policies: a balancer, an error table and a retry rule that belong together.

To write a custom policy, use this module and :mod:`etcd_pinwheel.balancers`. A client takes a
:class:`BalancingPolicy` object, its import path as ``module:attribute``, or the name of an entry
point in the group ``etcd_pinwheel.balancers``. See docs/load-balancing/custom.md.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from random import Random
from typing import Any, Final, Protocol, cast
lazy import importlib.metadata
lazy from pkgutil import resolve_name

from tenacity.wait import wait_base

from .. import balancers
from ..balancers.adapter import is_request_aware
from ..balancers.api import Balancer
from .error_handler.backoff import Backoff, FailoverPace, NoBackoff, QuorumBackoff
from .error_handler.classification import Cause
from .error_handler.decision import (
    ROUND_ROBIN_TABLE,
    ErrorTable,
    Idempotency,
    RetryDecision,
    Row,
)
from .error_handler.health_aware import HEALTH_AWARE_TABLE
from .error_handler.pinned_tables import PINNED_MULTI_TABLE, PINNED_SINGLE_TABLE
from .error_handler.retry_policy import RetryState, Wait
from .errors import ConfigError
lazy from ..base.text.go_syntax import option_seconds

__all__ = [
    "BUILT_IN",
    "HEALTH_AWARE_TABLE",
    "PINNED_MULTI_TABLE",
    "PINNED_SINGLE_TABLE",
    "ROUND_ROBIN_TABLE",
    "Backoff",
    "BalancingPolicy",
    "Cause",
    "ErrorTable",
    "FailoverPace",
    "Idempotency",
    "NoBackoff",
    "QuorumBackoff",
    "RetryDecision",
    "RetryRule",
    "Row",
    "policy_of",
]

ENTRY_POINT_GROUP: Final = "etcd_pinwheel.balancers"


class RetryRule(Protocol):
    """The default delay between the attempts of a call.

    The built-in rules are tenacity wait strategies. A ``retry_policy`` with a ``wait`` overrides
    the rule.
    """

    def seconds_before_retry(self, failures: int, endpoints: int) -> float:
        """Return the delay before the next attempt.

        Args:
            failures: The number of failed attempts so far.
            endpoints: The number of endpoints.

        Returns:
            The delay in seconds.
        """
        ...


def as_wait_strategy(rule: RetryRule) -> Wait:
    """Return a retry rule as a tenacity wait strategy."""
    if isinstance(rule, wait_base):
        return rule
    return lambda state: rule.seconds_before_retry(
        state.attempt_number, cast("RetryState", state).endpoints
    )


@dataclass(frozen=True, repr=False)
class BalancingPolicy:
    """A complete balancing policy.

    Raises:
        ConfigError: A part is invalid. The error names its field.
    """

    balancer: Callable[[Random, Mapping[str, Any]], Balancer]
    """Builds the balancer from its options; raises TypeError or ValueError for invalid ones. Each
    client gets its own balancer and random number generator."""
    table: ErrorTable
    """The error handler's decision for each kind of failure."""
    retry_rule: Callable[[Backoff], RetryRule]
    """Builds the retry rule from the client's backoff settings."""
    first_attempt_share: float = cast("float", None)  # always a number after __post_init__
    """The largest share of a call's timeout before a retry races an idempotent call's attempt.

    With 1, only an attempt that has failed is retried. None takes the table's share: 0.4 for
    ``HEALTH_AWARE_TABLE`` and 1 for the other built-in tables.
    """
    name: str = ""
    """The name in messages. It defaults to the name of ``balancer``."""

    def __post_init__(self) -> None:
        for field in ("balancer", "retry_rule"):
            if not callable(made_by := getattr(self, field)):
                raise ConfigError(field, f"must be callable; got {made_by!r}")
        if not isinstance(self.table, ErrorTable):
            raise ConfigError("table", f"must be an ErrorTable; got {self.table!r}")
        if missing := [cause.name for cause in Cause if cause not in self.table.rows]:
            raise ConfigError("table", f"has no row for {', '.join(missing)}")
        if self.first_attempt_share is None:
            object.__setattr__(self, "first_attempt_share", self.table.first_attempt_share)
        share = self.first_attempt_share
        if isinstance(share, bool) or not isinstance(share, int | float) or not 0 < share <= 1:
            raise ConfigError("first_attempt_share", f"must be in (0, 1]; got {share!r}")

    def __str__(self) -> str:
        return self.name or getattr(self.balancer, "__name__", type(self.balancer).__name__)

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self}>"

    def build(self, random: Random, options: Mapping[str, Any]) -> Balancer:
        """Build the balancer.

        Args:
            random: The balancer's source of randomness.
            options: The client's ``balancer_options``.

        Returns:
            A new balancer.

        Raises:
            ConfigError: An option is invalid, or the result lacks a method of a balancer.
        """
        try:
            built = self.balancer(random, options)
        except (TypeError, ValueError, OverflowError) as error:
            raise ConfigError("balancer_options", str(error)) from error
        needed = _REQUEST_AWARE_CONTRACT if is_request_aware(built) else _CONTRACT
        if missing := [each for each in needed if not callable(getattr(built, each, None))]:
            raise ConfigError("balancer", f"{self} builds no balancer: {missing[0]} is missing")
        return built


_CONTRACT: Final = ("update", "pick", "done", "standings")
_REQUEST_AWARE_CONTRACT: Final = ("update_for", "done_for", "standings")


def _pinned_multi(random: Random, options: Mapping[str, Any]) -> Balancer:
    _check_names("pinned_multi", options, "on_error")
    return balancers.PinnedMulti(random, **options)


def _pinned_single(random: Random, options: Mapping[str, Any]) -> Balancer:
    _check_names("pinned_single", options, "dial_timeout_seconds")
    if isinstance(text := options.get("dial_timeout_seconds"), str):
        options = {"dial_timeout_seconds": option_seconds("dial_timeout_seconds", text)}
    return balancers.PinnedSingle(**options)


def _round_robin(random: Random, options: Mapping[str, Any]) -> Balancer:
    _check_names("round_robin", options)
    return balancers.RoundRobin(random)


def _health_aware(random: Random, options: Mapping[str, Any]) -> Balancer:
    return balancers.HealthAware(random, balancers.HealthAwareOptions.of(options))


def _check_names(policy: str, options: Mapping[str, Any], *known: str) -> None:
    for name in options:
        if name not in known:
            others = f"; valid options: {', '.join(known)}" if known else ""
            raise ValueError(f"{policy} has no option {name!r}{others}")


BUILT_IN: Final[Mapping[str, BalancingPolicy]] = {
    each.name: each
    for each in (
        BalancingPolicy(_pinned_multi, PINNED_MULTI_TABLE, NoBackoff, name="pinned_multi"),
        BalancingPolicy(_pinned_single, PINNED_SINGLE_TABLE, NoBackoff, name="pinned_single"),
        BalancingPolicy(_round_robin, ROUND_ROBIN_TABLE, QuorumBackoff, name="round_robin"),
        BalancingPolicy(_health_aware, HEALTH_AWARE_TABLE, FailoverPace, name="health_aware"),
    )
}


def policy_of(name: str | BalancingPolicy) -> BalancingPolicy:
    """Return a policy, given a built-in name, an entry point's name or ``module:attribute``.

    Args:
        name: The name or import path. A BalancingPolicy is returned unchanged.

    Returns:
        The policy.

    Raises:
        ConfigError: There is no such policy, or its module cannot be imported.
    """
    if isinstance(name, BalancingPolicy):
        return name
    if found := BUILT_IN.get(name):
        return found
    plugged = {
        point.name: point for point in importlib.metadata.entry_points(group=ENTRY_POINT_GROUP)
    }
    if name in plugged:
        loaded = plugged[name].load()
    elif ":" in str(name):
        loaded = _import_policy(name)
    else:
        known = ", ".join(sorted({*BUILT_IN, *plugged}))
        raise ConfigError("balancer", f"must be one of {known}, or module:attribute; got {name!r}")
    if not isinstance(loaded, BalancingPolicy):
        problem = f"{name!r} does not name a BalancingPolicy; got {type(loaded).__name__}"
        raise ConfigError("balancer", problem)
    return loaded


def _import_policy(name: str) -> object:
    try:
        return resolve_name(name)
    except Exception as error:  # importing runs the user's code
        problem = f"cannot import {name!r}: {type(error).__name__}: {error}"
        raise ConfigError("balancer", problem) from error
