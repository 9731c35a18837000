"""The record of what became of each canary.

The events of a canary are a list in one key, which is written in the transaction that moves the
pointer. Versions before 2.0 neither read nor write it, so a missing event proves nothing.
"""

from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from json import dumps
from typing import Any, Final, Literal, Self

from ....base.text.nesting import parse_json
from ...results import KeyValue
from .release import MALFORMED, Canary, CanaryEvent, Pointer, Release

MAX_EVENTS: Final = 20
"""The number of events that are kept per canary."""


@dataclass(frozen=True, slots=True)
class Rollout:
    """The stored events of one canary, oldest first."""

    events: tuple[CanaryEvent, ...] = ()
    revision: int = 0
    """The revision of the last event."""

    @classmethod
    def parse(cls, kv: KeyValue | None, release_revision: int = 0) -> Self:
        """Parse a record. One that is damaged counts as missing, so that it blocks nothing.

        A record from before ``release_revision`` belongs to a deleted release of the same number.
        """
        if kv is None or kv.mod_revision < release_revision:
            return cls()
        try:
            return cls(tuple(map(_event, parse_json(kv.value))), kv.mod_revision)
        except MALFORMED:
            return cls()

    def last(self, action: str) -> CanaryEvent | None:
        """Return the last event, if it has this action."""
        if self.events and self.events[-1].action == action:
            return self.events[-1]
        return None

    @property
    def is_withdrawn(self) -> bool:
        """Whether a promotion was undone and the canary then aborted, although it was active."""
        return _was_promoted(self.events) and self.last("aborted") is not None

    def json_with(self, event: CanaryEvent) -> str:
        """Serialize the record with one more event."""
        return dumps([asdict(each) for each in (*self.events, event)[-MAX_EVENTS:]])


def _was_promoted(events: Iterable[CanaryEvent]) -> bool:
    return any(each.action == "promoted" for each in events)


def _event(stored: Any) -> CanaryEvent:
    fields = dict(stored)
    return CanaryEvent(
        fields["action"],
        Canary.from_fields(fields["canary"]),
        str(fields["author"]),
        str(fields["time"]),
        int(fields["previous"]),
        tuple(map(Canary.from_fields, fields["ended_trials"])),
    )


@dataclass(frozen=True, slots=True)
class Outcome:
    """The way in which a canary stopped running."""

    kind: Literal["promoted", "aborted", "ended"]
    author: str = ""
    """Who promoted or aborted it."""
    time: str = ""
    by: int = 0
    """The release that ended it, or 0 if an older version stopped it without a record."""


def outcomes(releases: Sequence[Release], pointer: Pointer) -> dict[int, Outcome]:
    """Return the outcome of each canary that no longer runs, by its release number.

    ``releases`` must have their ``events``. Later rules override earlier ones.
    """
    found = {each.number: Outcome("ended") for each in releases if each.canary}
    for release in sorted(releases, key=lambda each: each.number):
        found |= {each.release: Outcome("ended", by=release.number) for each in _ended_by(release)}
    for release in releases:
        if release.events and (last := release.events[-1]).action != "resumed":
            found[release.number] = Outcome(last.action, last.author, last.time)
    # An older version promotes without a record, even after an abort. Later changes reveal that,
    # because they name the release that was active.
    named = {each.previous for each in releases}
    named |= {event.previous for each in releases for event in each.events}
    recorded = {each.number for each in releases if _was_promoted(each.events)}
    were_active = (named - recorded) | {pointer.release}
    for number, outcome in found.items():
        if number in were_active and outcome.kind != "promoted":
            found[number] = Outcome("promoted")
    return {number: each for number, each in found.items() if not pointer.canary(number)}


def _ended_by(release: Release) -> Iterable[Canary]:
    yield from release.ended_trials
    for event in release.events:
        yield from event.ended_trials
