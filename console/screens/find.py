"""Find: one search of settings, instances, members and keys, with a report of what it covered.

Each request continues the search for a moment and returns the results so far. The page polls until
the search is ``done``.
"""

import asyncio
from collections.abc import Iterable, Sequence
from time import monotonic
from typing import Final

from ...client.errors import EtcdError
from ...client.operations.members import Member
from ..key_range import ALL_KEYS
from ..matching import SCREEN_OF, Attribute, Entry, Query, Result
from ..member_names import member_label
from ..screen import Screen, View
from ..sources.catalog import Catalog
from ..sources.search import Search
from ..view_context import ViewContext
from .find_coverage import not_searched, searched
from .find_settings import ModelIndexer

MAX_PER_KIND: Final = 50
STEP_SECONDS: Final = 0.2
"""The time that a request spends on each scan. Most searches finish within the first request."""
FRESH_SECONDS: Final = 5.0
"""The age up to which the results of a finished search are reused."""
MEMBERS_SECONDS: Final = 2.0


async def view(context: ViewContext, thing: str) -> View:
    """Continue the search for ``thing``, and return its results and progress.

    The option ``restart`` discards what was read earlier: ``keys`` for a new query, and ``all`` for
    the first query of a dialog.
    """
    text = thing.strip()
    if not text:
        return {"found": [], "looked": 0, "count": 0, "done": True, "full": False}
    readable = tuple((await context.present()).readable)
    indexer = ModelIndexer(tuple(context.models.items()))
    catalog = await context.use(Catalog, readable, context.revision, indexer)
    search = await context.use(Search, text, readable, context.revision)
    restart = "all" if _is_stale(catalog, search) else context.options.get("restart")
    await catalog.advance(STEP_SECONDS, restart=restart == "all")
    await search.advance(STEP_SECONDS, restart=restart in ("all", "keys"))
    members = await _members(context)

    # Take everything from one state of the scans, which other requests may advance meanwhile.
    entries = [*catalog.settings.entries, *catalog.services.entries, *(members or ())]
    keys = [*search.names.found.values(), *search.values.found.values()]
    progress = {
        "looked": search.names.keys,
        "count": search.count,
        "done": catalog.finished_at is not None and search.finished_at is not None,
        "full": "full" in (search.names.state, search.values.state),
        "searched": searched(catalog, search, None if members is None else len(members)),
        "not_searched": not_searched(catalog, search, ALL_KEYS.is_within(readable), context.models),
    }
    results, unlisted = await asyncio.to_thread(best_results, Query(text), entries)
    return {"found": [*results, *keys], "unlisted": unlisted, **progress}


def _is_stale(catalog: Catalog, search: Search) -> bool:
    if catalog.finished_at is None or search.finished_at is None or search.revision:
        return False
    return monotonic() - max(catalog.finished_at, search.finished_at) > FRESH_SECONDS


async def _members(context: ViewContext) -> Sequence[Entry] | None:
    """Return the members, or None if etcd does not list them."""
    try:
        members = await context.etcd.members(serializable=True, timeout=MEMBERS_SECONDS)
    except EtcdError:
        return None
    return [_member_entry(each) for each in members]


def _member_entry(member: Member) -> Entry:
    label, urls = member_label(member.name, member.id), (*member.client_urls, *member.peer_urls)
    attributes: list[tuple[Attribute, str]] = [("address", url) for url in urls]
    attributes.append(("id", f"{member.id:x}"))
    return Entry("member", label, label, attributes, urls[0] if urls else "")


def best_results(query: Query, entries: Iterable[Entry]) -> tuple[list[Result], int]:
    """Return up to ``MAX_PER_KIND`` results of each kind, and the number that were left out.

    Names that start with the query come first, then other names, then other attributes.
    """
    results = sorted(filter(None, map(query.match, entries)), key=_rank)
    counts = dict.fromkeys(SCREEN_OF, 0)
    listed: list[Result] = []
    for result in results:
        counts[result.kind] += 1
        if counts[result.kind] <= MAX_PER_KIND:
            listed.append(result)
    return listed, len(results) - len(listed)


def _rank(result: Result) -> tuple[bool, bool, int, str, str]:
    is_name = result.matched == "name"
    is_start = is_name and not result.excerpt[0]
    return not is_name, not is_start, list(SCREEN_OF).index(result.kind), result.name, result.thing


SCREEN: Final = Screen(view)
