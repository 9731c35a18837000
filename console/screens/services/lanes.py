"""The timeline of a service, with one lane per instance."""

from collections.abc import Iterable, Sequence
from typing import Final

from ...sentences import say
from ...sources.history_source import HistorySource
from ...sources.lifetimes import EXPIRED, KnownInstance, Lifetime
from ...timeline import Lane, Mark, Segment, Timeline

MAX_LANES: Final = 36
MAX_SEGMENTS: Final = 100
"""The number of most recent lifetimes shown per instance."""
MAX_MARKS: Final = 300


def timeline(instances: Sequence[KnownInstance], sources: Iterable[HistorySource]) -> Timeline:
    """Return lanes for the instances that registered or left most recently.

    ``sources`` are the histories that the instances were read from.
    """
    latest = sorted(instances, key=_last_change, reverse=True)[:MAX_LANES]
    chosen = {each.id for each in latest}
    marks = [mark for each in instances for mark in _marks(each)]
    marks.sort(key=lambda mark: _revision(mark), reverse=True)
    sources = list(sources)
    return Timeline(
        lanes=[_lane(each) for each in instances if each.id in chosen],
        marks=marks[:MAX_MARKS],
        label=say("services.lanes", len(chosen), len(instances)),
        since=max((each.versions.since for each in sources), default=0),
        progress=next((each.progress for each in sources if each.progress is not None), None),
    )


def _last_change(instance: KnownInstance) -> int:
    lifetime = instance.lifetimes[-1]
    return lifetime.end or lifetime.start


def _lane(instance: KnownInstance) -> Lane:
    return Lane(
        instance.id, [_segment(lifetime) for lifetime in instance.lifetimes[-MAX_SEGMENTS:]]
    )


def _segment(lifetime: Lifetime) -> Segment:
    is_lost = bool(lifetime.end) and lifetime.end_reason == EXPIRED
    return Segment(lifetime.start, lifetime.end or None, look="live", ended_badly=is_lost)


def _marks(instance: KnownInstance) -> Iterable[Mark]:
    for lifetime in instance.lifetimes[-MAX_SEGMENTS:]:
        yield Mark(lifetime.start, say("services.mark-came", instance.id))
        if lifetime.end:
            yield Mark(lifetime.end, say(f"services.mark-{lifetime.end_reason}", instance.id))


def _revision(mark: Mark) -> int:
    return mark.position if isinstance(mark.position, int) else 0
