"""Find's report of what was searched and what was not. No I/O."""

from collections.abc import Container, Sequence
from dataclasses import dataclass

from ..sentences import Sentence, say
from ..sources.catalog import Catalog, Section
from ..sources.search import MAX_NAMES, MAX_VALUES, MIN_VALUE_QUERY, Pass, Search, State
from ..values import SHOWN_BYTES


@dataclass(frozen=True, slots=True)
class Scope:
    """One line of the report."""

    name: str
    state: State
    text: Sentence
    progress: float | None = None
    """The finished share of a running scope, from 0 to 1, or None if it is unknown."""


def searched(catalog: Catalog, search: Search, members: int | None) -> Sequence[Scope]:
    """Return the coverage of each scope. ``members`` is None if they could not be listed."""
    settings, services = catalog.settings.counts, catalog.services.counts
    instances = say("find.instances", services["instance"], settings["settings-instance"])
    return [
        Scope(
            "settings",
            _state(catalog.settings),
            say("find.settings", settings["setting"], settings["application"]),
        ),
        Scope("instances", _state(catalog.services), instances),
        Scope("members", "skipped", say("find.no-members"))
        if members is None
        else Scope("members", "done", say("find.members", members)),
        _key_scope("names", search.names, search.count, MAX_NAMES),
        _key_scope("values", search.values, search.count, MAX_VALUES),
    ]


def _state(section: Section) -> State:
    if not section.is_done:
        return "running"
    return "limit" if section.is_truncated else "done"


def _key_scope(name: str, scan: Pass, count: int, limit: int) -> Scope:
    if scan.state == "skipped":
        return Scope(name, scan.state, say("find.too-short", MIN_VALUE_QUERY))
    if scan.state == "done":
        return Scope(name, scan.state, say("find.all-keys", scan.keys))
    progress = min(scan.keys / max(min(count, limit), 1), 1) if scan.state == "running" else None
    return Scope(name, scan.state, say("find.some-keys", scan.keys, count), progress)


def not_searched(
    catalog: Catalog, search: Search, can_read_all: bool, models: Container[str]
) -> Sequence[Sentence]:
    """Return what the search leaves out, apart from the scopes that stopped early."""
    layers = (each.name for each in catalog.settings.entries if each.kind == "application")
    apps = {layer.partition("/")[0] for layer in layers}
    counts = {
        "find.skip.titles": sum(app not in models for app in apps),
        "find.skip.releases": catalog.settings.counts["unreadable"],
        "find.skip.registrations": catalog.services.counts["unreadable"],
        "find.skip.binary": search.omitted["binary"],
    }
    large = search.omitted["large"]
    return [
        say("find.skip.secrets"),
        *([] if can_read_all else [say("find.skip.denied")]),
        *([say("find.skip.history")] if apps else []),
        *(say(name, count) for name, count in counts.items() if count),
        *([say("find.skip.large", large, SHOWN_BYTES >> 10)] if large else []),
    ]
