"""History sources for the Overview screen's recent events."""

from collections.abc import Iterable
from typing import Final

from ...client.recipes.configuration.release import Layer
from ...client.recipes.discovery.layouts import OwnLayout
from ...client.watch.watch import WatchEvent, WatchFilter
from ..key_range import KeyRange
from .deletions import Deletions
from .history_source import HistorySource

MAX_REVISIONS: Final = 100_000
SERVICES: Final = KeyRange.prefix(f"{OwnLayout().root}/".encode())


class Releases(HistorySource):
    """The history of the keys that point to each environment's active release."""

    filters = (WatchFilter.NODELETE,)
    max_revisions = MAX_REVISIONS

    def take(self, events: Iterable[WatchEvent]) -> None:
        super().take(event for event in events if layer_of(event.key) is not None)


def layer_of(key: bytes) -> Layer | None:
    """Return the application and environment of a release pointer, or None for any other key."""
    parts = key.decode(errors="replace").split("/")
    if len(parts) != 4:
        return None
    layer = Layer(parts[1], parts[2])
    return layer if layer.pointer.encode() == key else None


class Departures(HistorySource):
    """The deletions of service registrations."""

    filters = (WatchFilter.NOPUT,)
    max_revisions = MAX_REVISIONS


class LatestDeletions(Deletions):
    """Recent deletions of any key. etcd needs about a second to replay 10,000 revisions."""

    max_revisions = MAX_REVISIONS
