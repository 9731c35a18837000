"""What clients did about failures: ejections, lost connections, calls that moved. No I/O."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final
from urllib.parse import urlsplit

TOGETHER_SECONDS: Final = 2.0
"""Equal incidents of one client within this time are told as one."""


@dataclass(frozen=True, slots=True)
class Incident:
    """Something that a client did, or noticed."""

    at: float
    """In seconds since the load began."""
    client: str
    what: str
    until: float = 0.0
    times: int = 1

    @property
    def told(self) -> str:
        """What, and how often."""
        return self.what if self.times == 1 else f"{self.what} ({self.times} times)"


def incident(at: float, client: str, event: str, facts: Mapping[str, Any]) -> Incident | None:
    """Return what an event of a client means; None: nothing for this purpose."""
    who = _short(facts.get("endpoint"))
    match event:
        case "endpoint_ejected":
            why, _, _ = str(facts.get("why")).partition(": a call on ")  # which made it notice
            what = f"{who} gets no calls: {why}"
        case "endpoint_came_back":
            what = f"{who} gets calls again"
        case "endpoint_disconnected":
            what = f"{who} disconnected: {facts.get('reason')}"
        case "endpoint_failing":
            what = f"{who} cannot be reached: {facts.get('reason')}"
        case "endpoint_connected":
            what = f"{who} connected"
        case "pin_changed":
            what = f"all calls go to {_short(facts.get('to')) or 'no member'}"
        case "call_moved":
            what = f"call moved from {_short(facts.get('from'))} to {_short(facts.get('to'))}"
        case _:
            return None
    return Incident(at, client, what, until=at)


def _short(url: Any) -> str:
    return urlsplit(str(url)).netloc or str(url) if url else ""


def add(incidents: list[Incident], new: Incident) -> None:
    """Add one, or count it with an equal one of a moment ago."""
    for position in range(len(incidents) - 1, -1, -1):
        earlier = incidents[position]
        if new.at - earlier.until > TOGETHER_SECONDS:
            break
        if (earlier.client, earlier.what) == (new.client, new.what):
            incidents[position] = replace(earlier, until=new.at, times=earlier.times + 1)
            return
    incidents.append(new)


def most_telling(incidents: Sequence[Incident], most: int) -> tuple[Sequence[Incident], int]:
    """Return at most so many, from the beginning, and how many are left out."""
    return incidents[:most], max(len(incidents) - most, 0)
