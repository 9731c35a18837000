"""A timeline of the clients' reactions to failures, built from their log events (sans-I/O)."""

import re
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Final
from urllib.parse import urlsplit

MERGE_SECONDS: Final = 2.0
"""Identical incidents of one client are merged if they are at most this far apart."""


@dataclass(frozen=True, slots=True)
class Incident:
    """An event such as an ejection or a retry. The field names are part of the JSON output."""

    at: float
    """The first occurrence, in seconds since the load started."""
    client: str
    what: str
    until: float = 0.0
    """The last occurrence."""
    times: int = 1

    @property
    def description(self) -> str:
        """The event, followed by its count if it repeated."""
        return self.what if self.times == 1 else f"{self.what} ({self.times} times)"


def from_event(at: float, client: str, event: str, fields: Mapping[str, Any]) -> Incident | None:
    """Convert a log event to an incident, or return None if it is unrelated to failover."""
    address = _address_of(fields.get("endpoint"))
    match event:
        case "endpoint_ejected":
            # Drop the detail about what triggered the ejection.
            reason, *_ = re.split(r": (?:a call on|another member) ", str(fields.get("why")))
            what = f"{address} ejected: {reason}"
        case "endpoint_came_back":
            what = f"{address} back in rotation"
        case "endpoint_disconnected":
            what = f"{address} disconnected: {fields.get('reason')}"
        case "endpoint_failing":
            what = f"{address} unreachable: {fields.get('reason')}"
        case "endpoint_connected":
            what = f"{address} connected"
        case "pin_changed":
            what = f"pinned to {_address_of(fields.get('to')) or 'no member'}"
        case "call_moved":
            source, target = _address_of(fields.get("from")), _address_of(fields.get("to"))
            what = f"request failed over from {source} to {target}"
        case _:
            return None
    return Incident(at, client, what, until=at)


def _address_of(url: Any) -> str:
    return urlsplit(str(url)).netloc or str(url) if url else ""


def add(incidents: list[Incident], new: Incident) -> None:
    """Append an incident, or merge it into a recent identical one."""
    for position in range(len(incidents) - 1, -1, -1):
        earlier = incidents[position]
        if new.at - earlier.until > MERGE_SECONDS:
            break
        if (earlier.client, earlier.what) == (new.client, new.what):
            incidents[position] = replace(earlier, until=new.at, times=earlier.times + 1)
            return
    incidents.append(new)
