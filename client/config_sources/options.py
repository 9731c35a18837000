"""Decide which balancer options apply to the selected policy."""

from collections.abc import Mapping, Sequence
from typing import Any
lazy from difflib import get_close_matches

from ...base import environment
from ..balancing import BUILT_IN, BalancingPolicy, policy_of
from ..errors import ConfigError
from .schema import POLICY_TABLES, check_table
from .source import Source
lazy from ...balancers.health_aware.options import REMOVED


def options_for(policy: str | BalancingPolicy, sources: Sequence[Source]) -> dict[str, Any]:
    """Return a policy's options from sources in ascending order of precedence.

    ``balancer_options`` belong to the policy selected by the same source or a lower one. If a
    higher source selects a policy that rejects them, they are dropped. A policy that accepts them
    still receives them, such as a custom policy that wraps ``health_aware``.
    """
    options: dict[str, Any] = {}
    is_selected = any("balancer" in source.settings for source in sources)
    written_for = None if is_selected else policy
    for source in sources:
        written_for = source.settings.get("balancer", written_for)
        table = _policy_table(policy, source.settings.get(POLICY_TABLES, {}))
        if "balancer_options" in source.settings:
            given = source.settings["balancer_options"]
            _check_options(given, policy)
            combined = {**options, **given} if source.merges_options else dict(given)
            is_foreign = given and _is_for_another_policy(given, written_for, policy)
            if not is_foreign or _accepts(policy, combined | table):
                options = combined
        options |= table
    return options


def _check_options(options: Any, policy: str | BalancingPolicy) -> None:
    check_table("balancer_options", options)
    if str(policy) in BUILT_IN:  # a custom policy may have an option with any name
        for name in BUILT_IN.keys() & options.keys():
            problem = f"{name} is a policy, not an option; write [{POLICY_TABLES}.{name}]"
            raise ConfigError("balancer_options", problem)


def _is_for_another_policy(
    options: Mapping[str, Any],
    written_for: str | BalancingPolicy | None,
    policy: str | BalancingPolicy,
) -> bool:
    """Return whether the options are valid for an overridden policy, and so not a typo."""
    if written_for is None:
        return any(_accepts(other, options) for other in BUILT_IN)
    # A custom policy may not be installed here, so its options cannot be validated.
    return written_for != policy and (
        str(written_for) not in BUILT_IN or _accepts(written_for, options)
    )


def _accepts(policy: str | BalancingPolicy, options: Mapping[str, Any]) -> bool:
    if policy == "health_aware":  # the client's own balancer will warn
        options = {name: value for name, value in options.items() if name not in REMOVED}
    try:
        # Balancers do no I/O, so building one only validates its options
        policy_of(policy).build(environment.new_random(), options)
    except ConfigError, TypeError:  # Config reports a policy of the wrong type
        return False
    return True


def _policy_table(policy: str | BalancingPolicy, tables: Any) -> dict[str, Any]:
    check_table(POLICY_TABLES, tables)
    for name, table in tables.items():
        check_table(f"{POLICY_TABLES}.{name}", table)
        if name not in BUILT_IN and name != str(policy):
            _check_spelling(str(name))
    return dict(tables.get(str(policy), {}))


def _check_spelling(name: str) -> None:
    """Reject a misspelled built-in policy. Any other name may be a policy installed elsewhere."""
    if ":" not in name and (meant := get_close_matches(name.lower(), BUILT_IN, 1, 0.85)):
        try:
            policy_of(name)
        except ConfigError:
            problem = f"no such policy; did you mean {meant[0]}?"
            raise ConfigError(f"{POLICY_TABLES}.{name}", problem) from None
