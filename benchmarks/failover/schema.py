"""The valid values and the limits of scenarios, for both files and command-line options."""

import reprlib
import unicodedata
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Final

from ...base.text import go_syntax
from ...client.errors import ConfigError
from ...server_stub.faults import FOLLOWER, MINORITY, ROLES, Fault, Kind
from .scenario import Scenario, Via

MAX_MEMBERS: Final = 9
MAX_RATE: Final = 5000
MAX_LIVE_FLEET: Final = 1000
MAX_SIMULATED_FLEET: Final = 2000
MAX_SECONDS: Final = 3600
MAX_FAULTS: Final = 100
MAX_TITLE_LENGTH: Final = 80


@dataclass(frozen=True)
class Rule:
    """The valid values of one key."""

    expected: str
    convert: Callable[[Any], Any]
    """Returns None for an invalid value."""

    def check(self, key: str, value: object) -> Any:
        """Return the converted value, or raise ConfigError."""
        if (converted := self.convert(value)) is None:
            raise ConfigError(key, f"must be {self.expected}; got {reprlib.repr(value)}")
        return converted


def integer(low: int, high: int) -> Rule:
    return Rule(
        f"an integer from {low:,} to {high:,}",
        lambda value: value if type(value) is int and low <= value <= high else None,
    )


def _number(low: float, high: float) -> Rule:
    return Rule(
        f"a number from {low:,} to {high:,}",
        lambda value: value if type(value) in (int, float) and low <= value <= high else None,
    )


def _seconds(low: float, high: float) -> Rule:
    def convert(value: object) -> Any:
        with suppress(ValueError):
            value = go_syntax.seconds(value) if isinstance(value, str) else value
        return _number(low, high).convert(value)

    return Rule(f'from {low} to {high:,} seconds, as a number or a string such as "1s"', convert)


def choice(choices: Collection[str]) -> Rule:
    return Rule(
        f"one of {', '.join(choices)}",
        lambda value: next((each for each in choices if each == value), None),
    )


def _zones(value: object) -> tuple[float, ...] | None:
    if not isinstance(value, list) or len(value) > MAX_MEMBERS:
        return None
    round_trips = tuple(map(_seconds(0, 0.5).convert, value))
    return None if None in round_trips else round_trips


def is_visible(character: str) -> bool:
    """Like ``str.isprintable``, but accept every kind of space, and the joiners of some scripts."""
    is_spacing = unicodedata.category(character) == "Zs" or character in "\u200c\u200d"
    return is_spacing or character.isprintable()


def _title(value: object) -> object:
    is_short = isinstance(value, str) and 0 < len(value) <= MAX_TITLE_LENGTH
    return value if is_short and all(map(is_visible, str(value))) else None


_BOOLEAN: Final = Rule("true or false", lambda value: value if isinstance(value, bool) else None)
TITLE: Final = Rule(f"one line of at most {MAX_TITLE_LENGTH} characters", _title)
KIND: Final = choice(list(Kind))
_PER_CLIENT: Final = ("rpcs_per_client", "connections_per_client", "logins_per_client")
TABLES: Final[Mapping[str, Mapping[str, Rule]]] = {
    "cluster": {
        "members": integer(1, MAX_MEMBERS),
        "tls": _BOOLEAN,
        "auth": _BOOLEAN,
        "via": choice(list(Via)),
        "learner": _BOOLEAN,
        "data_mb": integer(0, 256),
        "zones": Rule(f"a list of up to {MAX_MEMBERS} round trips from 0 to 0.5 seconds", _zones),
    },
    "workload": {
        "clients": Rule(
            f"an integer from 1 to {MAX_LIVE_FLEET:,}, or to {MAX_SIMULATED_FLEET:,} if simulated",
            integer(1, MAX_SIMULATED_FLEET).convert,
        ),
        "rate": _number(0.01, MAX_RATE),
        "duration": _seconds(1, MAX_SECONDS),
        "write_ratio": _number(0, 1),
        "value_size": integer(0, 2**20),
        "lease_ttl": integer(2, MAX_SECONDS),
        "serializable_reads": _BOOLEAN,
        "watch_only": _BOOLEAN,
        "compare_members": _BOOLEAN,
    },
    "thresholds": {
        "failed_percent": _number(0, 100),
        "longest_outage": _seconds(0, MAX_SECONDS),
        "lost_leases": integer(0, MAX_SIMULATED_FLEET),
        "longest_event_delay": _seconds(0, MAX_SECONDS),
        "recovery_time": _seconds(0, MAX_SECONDS),
        **dict.fromkeys(_PER_CLIENT, _number(0, 10**6)),
    },
}
OPTIONS: Final = ("members", "tls", "auth", "via", "rate", "duration", "write_ratio", "value_size")
"""The keys that are also command-line options."""


def fault_rules(kind: Kind) -> dict[str, Rule]:
    """Return the keys that a kind of fault accepts."""
    rules = {"kind": KIND}
    if not kind.is_rolling:
        rules["target"] = choice(_targets(kind, MAX_MEMBERS))
    rules["at"] = _seconds(0, MAX_SECONDS)
    if not kind.is_operation:
        rules["duration"] = _seconds(0.01, MAX_SECONDS)
    if kind.has_latency:
        rules["latency"] = _seconds(0.001, 10)
    elif kind is Kind.STALL:
        rules["latency"] = _seconds(0.001, 0.95)
    return rules


def _targets(kind: Kind, members: int) -> list[str]:
    min_members = {FOLLOWER: 2, MINORITY: 3}
    roles = (FOLLOWER,) if kind is Kind.MOVE_LEADER else ROLES
    names = [f"m{number + 1}" for number in range(members)]
    return [role for role in roles if members >= min_members.get(role, 1)] + names


def flag(key: str) -> str:
    return f"--{key.replace('_', '-')}"


def with_options(scenario: Scenario, options: Mapping[str, object]) -> Scenario:
    """Return a scenario with the values of command-line options. Raises ConfigError."""
    tables = {}
    for name, rules in TABLES.items():
        values = {key: rules[key].check(flag(key), options[key]) for key in rules if key in options}
        tables[name] = replace(getattr(scenario, name), **values)
    return replace(scenario, **tables)


def check_consistency(scenario: Scenario) -> None:
    """Raise ConfigError if valid values contradict each other."""
    for number, fault in enumerate(scenario.faults, 1):
        _check_fault(f"{scenario.name}: fault[{number}]", fault, scenario)
    if scenario.load_seconds(0) > MAX_SECONDS:
        limit = f"the limit is {MAX_SECONDS:,} s"
        raise ConfigError(scenario.name, f"the faults need {scenario.load_seconds(0):g} s; {limit}")
    needed = min((fault.at + scenario.threshold_seconds for fault in scenario.faults), default=0.0)
    if scenario.load_seconds() < needed:
        never = "the thresholds could never be exceeded"
        if scenario.is_fleet and scenario.threshold_seconds == scenario.workload.lease_ttl + 1:
            never = "no lease could reach its workload.lease_ttl"
        problem = f"must be at least {needed:g} s, or {never}"
        raise ConfigError(f"{scenario.name}: workload.duration", problem)
    has_events = scenario.workload.write_ratio or scenario.workload.watch_only
    if scenario.thresholds.longest_event_delay is not None and not has_events:
        key = f"{scenario.name}: thresholds.longest_event_delay"
        raise ConfigError(key, "needs events; raise workload.write_ratio above 0")
    conflicts = {
        "workload.watch_only": ("thresholds.failed_percent", "thresholds.longest_outage"),
        "cluster.learner": (
            "thresholds.lost_leases",
            "thresholds.longest_event_delay",
            "workload.watch_only",
        ),
    }
    for key, others in conflicts.items():
        for other in others:
            if _is_set(scenario, key) and _is_set(scenario, other):
                raise ConfigError(f"{scenario.name}: {other}", f"cannot be combined with {key}")
    _check_fleet(scenario)
    _check_rate(scenario)


def _check_fleet(scenario: Scenario) -> None:
    if scenario.is_fleet:
        problem = "cannot be combined with workload.clients"
        keys = [f"workload.{k}" for k in ("serializable_reads", "watch_only", "compare_members")]
    else:
        problem = "judges a fleet; set workload.clients to 2 or more"
        keys = [f"thresholds.{key}" for key in ("recovery_time", *_PER_CLIENT)]
    for key in keys:
        if _is_set(scenario, key):
            raise ConfigError(f"{scenario.name}: {key}", problem)


def _check_rate(scenario: Scenario) -> None:
    key, workload = f"{scenario.name}: workload.rate", scenario.workload
    if workload.total_rate > MAX_RATE:
        limit = f"must add up to at most {MAX_RATE:,} per policy"
        raise ConfigError(key, f"{limit}; got {workload.describe_rate()}")
    if workload.total_rate * (seconds := scenario.load_seconds()) < 1:
        raise ConfigError(key, f"sends no request in {seconds:g} s; raise it or the duration")


def _is_set(scenario: Scenario, path: str) -> bool:
    table, key = path.split(".")
    value = getattr(getattr(scenario, table), key)
    return value is not None and value is not False


def _check_fault(key: str, fault: Fault, scenario: Scenario) -> None:
    members, seconds = scenario.cluster.members, scenario.load_seconds()
    targets = _targets(fault.kind, members)
    if not fault.kind.is_rolling and fault.target not in targets:
        expected = f"must be one of {', '.join(targets)} in a cluster of {members}"
        raise ConfigError(f"{key}.target", f"{expected}; got {fault.target!r}")
    end = f"the workload's duration of {seconds:g} s"
    if fault.at >= seconds:
        raise ConfigError(f"{key}.at", f"must be less than {end}; got {fault.at:g}")
    if (ends_at := round(fault.at + (fault.duration or 0), 6)) > seconds:
        raise ConfigError(
            f"{key}.duration", f"the fault ends at {ends_at:g} s, which exceeds {end}"
        )
