"""The Services screen: registered instances, and those that deregistered or expired."""

import time
from collections.abc import Collection, Mapping, Sequence
from typing import Any, Final

from ...leases import times_left
from ...screen import Screen, View
from ...sentences import say, when
from ...sources.lifetimes import EXPIRED, KnownInstance
from ...sources.recent_events import SERVICES
from ...sources.registrations import Formats, Registrations
from ...timeline import Timeline
from ...view_context import ViewContext
from .lanes import timeline
from .rows import gone, rows
from .states import Seen, State, dots, seen_at, title

MAX_SERVICES: Final = 500
ROWS: Final = 200
"""The number of instances listed unless the page passes the ``all`` option."""
MAX_ROWS: Final = 2_000
LABEL: Final = "label."
"""The prefix of the options that filter instances by label."""


async def view(context: ViewContext, thing: str) -> View:
    """Return all services, and the instances of ``thing`` or else of the least healthy service."""
    present = await context.present()
    formats = await context.use(Formats, tuple(present.readable))
    sources = [await context.use(Registrations, *each) for each in formats.used]
    now = time.time() if context.moment.is_now else context.seconds
    names = sorted({name for each in sources for name in each.registry.services})
    found = {
        name: seen_at(_instances(sources, name), context.revision, now, context.notes.time_of)
        for name in names
    }
    known = {name: seen for name, seen in found.items() if seen}
    listed = [_summary(name, seen) for name, seen in known.items()]
    name = thing or next((each["name"] for each in sorted(listed, key=_least_healthy_first)), "")
    result: dict[str, Any] = {
        "name": name,
        "services": listed[:MAX_SERVICES],
        "more": max(len(listed) - MAX_SERVICES, 0),
        "is_cut": any(each.is_cut for each in sources),
    }
    if not name:
        is_read = all(each.progress is None for each in sources)
        lead = say("services.none" if is_read else "services.none-now")
        if not sources:
            lead = say("services.no-access")
        return result | {"title": [lead], "timeline": Timeline()}
    result |= _instances_shown(found.get(name, []), context)
    result["title"] = title(name, found.get(name, []))
    if context.stale_since:
        result["title"][1:] = [say("services.old", when(context.stale_since))]
    relevant = [each for each in sources if name in each.registry.services]
    return result | {"timeline": timeline(_instances(sources, name), relevant or sources)}


def _instances(sources: Collection[Registrations], service: str) -> Sequence[KnownInstance]:
    return [each for source in sources for each in source.registry.instances(service)]


def _summary(name: str, seen: Sequence[Seen]) -> Mapping[str, Any]:
    """Return a service's sidebar entry: its instance counts and status dots."""
    shown: list[State] = [each.state for each in seen if each.exists or each.is_recent]
    counts = {state: shown.count(state) for state in ("here", "silent", EXPIRED)}
    return {"name": name, **counts, "dots": dots(shown)}


def _least_healthy_first(summary: Mapping[str, Any]) -> tuple[bool, bool, str]:
    return not summary["silent"], not summary[EXPIRED], summary["name"]


def _instances_shown(seen: Sequence[Seen], context: ViewContext) -> Mapping[str, Any]:
    """Return the instances that match the label filters in the URL, and the former instances."""
    wanted = {
        name.removeprefix(LABEL): value
        for name, value in context.options.items()
        if name.startswith(LABEL) and value
    }
    limit = MAX_ROWS if context.options.get("all") else ROWS
    linked = context.options.get("instance", "")
    current = rows(seen, context.revision, context.notes.time_of, wanted, limit, linked)
    return {**current, **gone(seen, context.revision)}


SCREEN: Final = Screen(view, reads={"left": times_left}, keys=SERVICES)
