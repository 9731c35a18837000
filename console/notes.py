"""The record of revision times and member roles.

etcd has no timestamps, so the console periodically notes the latest revision and keeps these notes
in a small file. Times between two notes are interpolated. Revisions from before the first note, or
from a gap in which no console ran, have no known time.
"""

import time
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter
from pathlib import Path
from typing import Final

from .downsampling import downsampled
from .notes_file import Line, NewRoles, Note, NotesFile, Role

INTERVAL_SECONDS: Final = 10.0
"""The interval at which a note is written to the file."""
RESOLUTION_SECONDS: Final = 0.5
"""Notes closer than this are merged, or a busy cluster would produce thousands per minute."""
MAX_DELAY_SECONDS: Final = 10.0
"""The longest time by which a response is assumed to be delayed."""
GAP_SECONDS: Final = 60.0
"""A longer interval between notes counts as a gap in the record."""
MAX_NOTES: Final = 20_000
"""The number of notes above which they are thinned, in memory and in the file."""
MAX_ROLE_CHANGES: Final = 500
"""The number of role changes that are kept per member."""

_revision = attrgetter("revision")
_seconds = attrgetter("seconds")


@dataclass(frozen=True, slots=True)
class RoleChange:
    """The role that a member assumed at a given time."""

    seconds: float
    role: Role


class Notes:
    """The notes of one cluster, in chronological order."""

    def __init__(self, folder: Path | None = None, clock: Callable[[], float] = time.time) -> None:
        """Set ``folder`` to the directory of the notes file, or to None to keep no file."""
        self._folder = folder
        self._clock = clock
        self.cluster_id: int | None = None
        self._file: NotesFile | None = None
        self._notes: list[Note] = []
        self.roles: dict[str, list[RoleChange]] = {}
        """The role changes of each member, by member name."""
        self._saved_at = 0.0
        self._roles_seen_at = 0.0

    def open(self, cluster_id: int) -> None:
        """Load the saved notes of a cluster, once its ID is known."""
        if cluster_id == self.cluster_id:
            return
        if self.cluster_id is not None:  # Another cluster has replaced it.
            self._notes, self.roles, self._saved_at = [], {}, 0.0
        self.cluster_id = cluster_id
        if self._folder is None:
            return
        self._file = NotesFile(self._folder, cluster_id)
        for line in self._file.read():
            self._roles_seen_at = line.seconds
            if isinstance(line, NewRoles):
                self._change_roles(line)
            else:
                self._forget_after(line)
                self._add(line)

    @property
    def latest(self) -> Note | None:
        """The most recent note, or None if there is none."""
        return self._notes[-1] if self._notes else None

    @property
    def is_leaderless(self) -> bool:
        """Whether the members' latest reports show that the cluster has no leader."""
        roles = {changes[-1].role for changes in self.roles.values()}
        is_recent = self._clock() - self._roles_seen_at < MAX_DELAY_SECONDS
        is_any_up = bool(roles & {"follows", "behind", "cut-off"})
        return is_recent and is_any_up and not roles & {"leads", "unseen"}

    # Recording

    def note(self, revision: int) -> None:
        """Record that a revision is the latest one now."""
        now, last = self._clock(), self.latest
        is_late = last and (revision < last.revision or now < last.seconds)
        if last and is_late and abs(now - last.seconds) < MAX_DELAY_SECONDS:
            return
        self._forget_after(Note(revision, now))
        last = self.latest
        is_gap = last is None or (now - last.seconds > GAP_SECONDS and revision > last.revision)
        self._add(Note(revision, now, is_gap))
        if is_gap or not 0 <= now - self._saved_at < INTERVAL_SECONDS:
            self._saved_at = now
            self._save(self._notes[-1])

    def note_event(self, revision: int) -> None:
        """Record a watch event's revision, unless the watch may be catching up after an outage."""
        if self.latest and self._clock() - self.latest.seconds < MAX_DELAY_SECONDS:
            self.note(revision)

    def note_roles(self, roles: Mapping[str, Role]) -> None:
        """Record the members' current roles."""
        now, seen_at = self._clock(), self._roles_seen_at
        reports = [NewRoles(roles, now)]
        if now - seen_at > GAP_SECONDS:
            members = [name for name, known in self.roles.items() if known[-1].role != "removed"]
            reports.insert(0, NewRoles(dict.fromkeys(members, "unseen"), seen_at))
        self._roles_seen_at = now
        for each in reports:
            if changed := self._change_roles(each):
                self._save(NewRoles(changed, each.seconds))

    def learn(self, revision: int, seconds: float) -> None:
        """Add a time from another source, such as a release, if it fits into a gap."""
        position = bisect_left(self._notes, revision, key=_revision)
        if position == len(self._notes) or self.time_of(revision) is not None:
            return
        before = self._notes[position - 1].seconds if position else 0.0
        if before < seconds < self._notes[position].seconds:
            learned = Note(revision - 1, seconds, is_after_gap=True), Note(revision, seconds)
            self._notes[position:position] = learned

    def _forget_after(self, note: Note) -> None:
        """Drop the notes that contradict a new one, after a restore or a clock adjustment."""
        while self._notes and (
            self._notes[-1].revision > note.revision or self._notes[-1].seconds > note.seconds
        ):
            self._notes.pop()

    def _add(self, note: Note) -> None:
        """Append a note. An unchanged revision needs only its first and its last time."""
        notes = self._notes
        if (
            len(notes) > 1
            and not notes[-1].is_after_gap
            and (
                notes[-2].revision == notes[-1].revision == note.revision
                or note.seconds - notes[-2].seconds < RESOLUTION_SECONDS
            )
        ):
            notes.pop()
        notes.append(note)
        if len(notes) > MAX_NOTES:
            self._notes = downsampled(notes, self._clock())

    def _change_roles(self, report: NewRoles) -> dict[str, Role]:
        """Record the roles that have changed, and return them."""
        changed = {}
        for name, role in report.roles.items():
            known = self.roles.setdefault(name, [])
            if not known or known[-1].role != role:
                known.append(RoleChange(report.seconds, role))
                del known[:-MAX_ROLE_CHANGES]
                changed[name] = role
        return changed

    def _save(self, line: Line) -> None:
        """Append a line to the file, and rewrite the file if it has grown too long."""
        if self._file is None:
            return
        self._file.add(line)
        if self._file.length > MAX_NOTES:
            self._file.replace(sorted(self._lines(), key=_seconds))

    def _lines(self) -> Iterator[Line]:
        yield from self.shown()
        for name, changes in self.roles.items():
            yield from (NewRoles({name: each.role}, each.seconds) for each in changes)

    # Queries

    def time_of(self, revision: int) -> float | None:
        """Return the estimated Unix time of a revision, or None if it is unknown."""
        position = bisect_left(self._notes, revision, key=_revision)
        if position == 0:
            return None
        if position == len(self._notes):
            return self._clock()
        before, after = self._notes[position - 1], self._notes[position]
        if after.is_after_gap:
            return None
        share = (revision - before.revision) / (after.revision - before.revision)
        return before.seconds + share * (after.seconds - before.seconds)

    def earliest_time_of(self, revision: int) -> float:
        """Return the time of a revision, or else a lower bound for it, or else 0."""
        position = bisect_left(self._notes, revision, key=_revision)
        return self.time_of(revision) or (self._notes[position - 1].seconds if position else 0.0)

    def revision_at(self, seconds: float) -> int | None:
        """Return the estimated latest revision at a time, or None if it is unknown."""
        position = bisect_right(self._notes, seconds, key=_seconds)
        if position == 0:
            return None
        before = self._notes[position - 1]
        if position == len(self._notes):
            return before.revision
        after = self._notes[position]
        if after.is_after_gap and after.revision > before.revision and seconds > before.seconds:
            return None
        share = (seconds - before.seconds) / (after.seconds - before.seconds)
        return before.revision + int(share * (after.revision - before.revision))

    def observed_since(self, seconds: float) -> float:
        """Return the start of the gapless record that ends at the given time."""
        position = bisect_right(self._notes, seconds, key=_seconds)
        if self.revision_at(seconds) is None:
            return seconds
        earlier = self._notes[position - 1 :: -1]
        return next((each for each in earlier if each.is_after_gap), earlier[-1]).seconds

    def role_at(self, name: str, seconds: float) -> Role | None:
        """Return a member's role at a time, or None if it is unknown."""
        known = self.roles.get(name, [])
        position = bisect_right(known, seconds, key=_seconds)
        role = known[position - 1].role if position else None
        return None if role == "unseen" else role

    def shown(self) -> Sequence[Note]:
        """Return the notes for the timeline, thinned more the older they are."""
        return downsampled(self._notes, self._clock())
