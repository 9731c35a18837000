"""The state of each instance at a revision: registered, stale or removed. No I/O."""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from itertools import groupby
from typing import Final, Literal, TypeAlias

from ....client.recipes.discovery.live_instances import is_protected
from ...sentences import Sentence, at, say
from ...sources.lifetimes import EXPIRED, End, KnownInstance, Lifetime

PROTECTED_SHARE: Final = 0.5
GRACE_SECONDS: Final = 30.0
"""The default self-preservation settings of the client's ``services()``."""
RECENT_SECONDS: Final = 3600.0
"""The time for which an expired lease stays in the headline."""
MAX_DOTS: Final = 20

State: TypeAlias = Literal["here", "silent"] | End
TimeOf: TypeAlias = Callable[[int], float | None]


@dataclass(slots=True)
class Seen:
    """An instance at one revision. Not frozen, because a view creates thousands of these."""

    instance: KnownInstance
    lifetime: Lifetime
    state: State
    is_recent: bool = False
    """Whether the instance's lease expired within ``RECENT_SECONDS``."""

    @property
    def exists(self) -> bool:
        """Whether callers discover the instance."""
        return self.state in ("here", "silent")


def seen_at(
    instances: Iterable[KnownInstance], revision: int, now: float | None, time_of: TimeOf
) -> list[Seen]:
    """Return the state of every instance that had registered by a revision.

    When many leases expire at once, etcd was probably slow, and callers keep the instances for a
    grace period. Such stale instances have the state ``silent``.

    Args:
        instances: The instances of one service.
        revision: The revision to inspect, or 0 for the latest.
        now: The time of that revision, or None if it is unknown.
        time_of: Returns the time of a revision.
    """
    found, here = [], 0
    for each in instances:
        lifetime = each.at(revision) if revision else each.lifetimes[-1]
        if lifetime is None:
            continue
        if not lifetime.end or lifetime.holds(revision):
            here += 1
            found.append(Seen(each, lifetime, "here"))
            continue
        time = time_of(lifetime.end) if lifetime.end_reason == EXPIRED and now is not None else None
        age = float("inf") if time is None or now is None else now - time
        state: State = "silent" if age < GRACE_SECONDS else lifetime.end_reason
        found.append(Seen(each, lifetime, state, age < RECENT_SECONDS))
    silent = sum(each.state == "silent" for each in found)
    if silent and not is_protected(silent, here, PROTECTED_SHARE):
        return [
            Seen(each.instance, each.lifetime, EXPIRED, is_recent=True)
            if each.state == "silent"
            else each
            for each in found
        ]
    return found


def title(service: str, seen: Sequence[Seen]) -> list[Sentence]:
    """Return the headline: the instance count, then any stale or expired instances."""
    silent = [each for each in seen if each.state == "silent"]
    lost = [each for each in seen if each.state == EXPIRED and each.is_recent]
    count = sum(each.exists for each in seen)
    state = say("services.has", service, count)
    if silent:
        return [state, say("services.silent", len(silent))]
    if lost:
        last = max(each.lifetime.end for each in lost)
        return [state, say("services.vanished", len(lost), at(last))]
    return [state, say("services.fine")] if count else [state]


def dots(states: Sequence[State]) -> list[tuple[State, int]]:
    """Return run-length encoded status dots, one per instance.

    Above ``MAX_DOTS`` instances the dots are proportional, with at least one per state.
    """
    if len(states) > MAX_DOTS:
        counts = Counter(states)
        shown: dict[State, int] = {
            state: max(1, n * MAX_DOTS // len(states)) for state, n in counts.items()
        }
        shown[counts.most_common(1)[0][0]] += MAX_DOTS - sum(shown.values())
        return list(shown.items())
    return [(state, len(list(same))) for state, same in groupby(states)]


def in_order(address: str) -> Sequence[tuple[float, str]]:
    """Return a natural sort key, so that 10.0.0.9 comes before 10.0.0.10."""
    # Unlike int(), float() accepts any number of digits.
    return [
        (float(part), "") if part.isdecimal() else (-1, part) for part in _PARTS.findall(address)
    ]


_PARTS: Final = re.compile(r"\d+|\D+", re.ASCII)
