"""One search for everything that has a name."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final

from ...client.errors import EtcdError
from ...client.operations.members import Member
from ..screen import Screen, View
from ..sources.members import Members
from ..sources.search import Search
from ..sources.titles import Titles
from ..view_context import SHORT_SECONDS, ViewContext

MAX_OF_A_KIND: Final = 20
PATIENCE_SECONDS: Final = 0.3
"""Most searches are done by then, and so answered at once."""


async def view(context: ViewContext, thing: str) -> View:
    """Show what was found so far of a text, and how much was looked through."""
    text = thing.strip()
    if not text:
        return {"found": [], "looked": 0, "count": 0, "done": True, "full": False}
    present = await context.present()
    readable = tuple(present.readable)
    names = await context.use(Titles, readable, context.revision)
    members = [each.name for each in await _members(context) if each.name]
    search = await context.use(Search, text, readable, context.revision)
    await search.results(PATIENCE_SECONDS)
    found = named(text, {**names.names, "overview": members})
    return {
        "found": [*found, *({"screen": "keys", "thing": name} for name in search.found)],
        "looked": search.looked_through,
        "count": search.count,
        "done": search.is_done,
        "full": search.is_full,
    }


async def _members(context: ViewContext) -> Sequence[Member]:
    """Return the members, unless that takes long."""
    try:
        return (await context.use(Members, timeout_seconds=SHORT_SECONDS)).members
    except (EtcdError, TimeoutError):
        return ()


def named(text: str, names: Mapping[str, Iterable[str]]) -> list[View]:
    """Return what has a text in its name, by screen; first what begins with it."""
    wanted = text.lower()
    found = [
        (not name.lower().startswith(wanted), position, name, screen)
        for position, (screen, all_names) in enumerate(names.items())
        for name in all_names
        if wanted in name.lower()
    ]
    counts = dict.fromkeys(names, 0)
    shown: list[View] = []
    for _, _, name, screen in sorted(found):
        counts[screen] += 1
        if counts[screen] <= MAX_OF_A_KIND:
            shown.append({"screen": screen, "thing": name})
    return shown


SCREEN: Final = Screen(view)
