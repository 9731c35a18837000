"""When revisions were the latest, and what the members did then.

etcd numbers changes, and knows no times. So the console notes both, and keeps the notes in a small
file. Between two notes it estimates. Before the first one, and while no console ran, nobody knows.
"""

from __future__ import annotations

import time
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from operator import attrgetter
from pathlib import Path
from typing import Final

from .notes_file import Line, NewRoles, Note, NotesFile, Role
from .thinning import thinned

INTERVAL_SECONDS: Final = 10.0
"""How often a note goes to the file."""
EXACT_SECONDS: Final = 0.5
"""Notes within this time are one: a busy cluster would need thousands for each minute."""
SLOW_SECONDS: Final = 10.0
"""An answer may be so much older than the last one."""
GAP_SECONDS: Final = 60.0
"""If there was no note for so long, nobody has looked."""
MAX_NOTES: Final = 20_000
"""Then they are thinned, in memory and in the file."""
MAX_ROLE_CHANGES: Final = 500
"""How many of each member are kept."""

_revision = attrgetter("revision")
_seconds = attrgetter("seconds")


@dataclass(frozen=True, slots=True)
class RoleChange:
    """A member's role from a time on."""

    seconds: float
    role: Role


class Notes:
    """All notes of one cluster, in order."""

    def __init__(self, folder: Path | None = None, clock: Callable[[], float] = time.time) -> None:
        """``folder``: where they are kept; None: nowhere."""
        self._folder = folder
        self._clock = clock
        self.cluster_id: int | None = None
        self._file: NotesFile | None = None
        self._notes: list[Note] = []
        self.roles: dict[str, list[RoleChange]] = {}
        """The roles of each member, by its name."""
        self._kept_at = 0.0
        self._roles_seen_at = 0.0

    def open(self, cluster_id: int) -> None:
        """Take over what was kept about this cluster, once it is known which one it is."""
        if cluster_id == self.cluster_id:
            return
        if self.cluster_id is not None:  # another one has taken its place
            self._notes, self.roles, self._kept_at = [], {}, 0.0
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
        """What etcd has told last; None: nothing yet."""
        return self._notes[-1] if self._notes else None

    @property
    def is_leaderless(self) -> bool:
        """Whether the members' latest reports show that the cluster has no leader."""
        roles = {changes[-1].role for changes in self.roles.values()}
        is_recent = self._clock() - self._roles_seen_at < SLOW_SECONDS
        is_any_up = bool(roles & {"follows", "behind", "cut-off"})
        return is_recent and is_any_up and not roles & {"leads", "unseen"}

    # Noting

    def note(self, revision: int) -> None:
        """Note that a revision is the latest one now."""
        now, last = self._clock(), self.latest
        is_late = last and (revision < last.revision or now < last.seconds)
        if last and is_late and abs(now - last.seconds) < SLOW_SECONDS:
            return
        self._forget_after(Note(revision, now))
        last = self.latest
        is_gap = last is None or (now - last.seconds > GAP_SECONDS and revision > last.revision)
        self._add(Note(revision, now, is_gap))
        if is_gap or not 0 <= now - self._kept_at < INTERVAL_SECONDS:
            self._kept_at = now
            self._keep(self._notes[-1])

    def note_event(self, revision: int) -> None:
        """Note a revision that a watch tells, unless it may be catching up after an outage."""
        if self.latest and self._clock() - self.latest.seconds < SLOW_SECONDS:
            self.note(revision)

    def note_roles(self, roles: Mapping[str, Role]) -> None:
        """Note what the members do now."""
        now, seen_at = self._clock(), self._roles_seen_at
        told = [NewRoles(roles, now)]
        if now - seen_at > GAP_SECONDS:
            there = [name for name, known in self.roles.items() if known[-1].role != "removed"]
            told.insert(0, NewRoles(dict.fromkeys(there, "unseen"), seen_at))
        self._roles_seen_at = now
        for each in told:
            if changed := self._change_roles(each):
                self._keep(NewRoles(changed, each.seconds))

    def learn(self, revision: int, seconds: float) -> None:
        """Take a time that no note tells from elsewhere, such as a release, if it fits them."""
        position = bisect_left(self._notes, revision, key=_revision)
        if position == len(self._notes) or self.time_of(revision) is not None:
            return
        before = self._notes[position - 1].seconds if position else 0.0
        if before < seconds < self._notes[position].seconds:
            made = Note(revision - 1, seconds, is_after_gap=True), Note(revision, seconds)
            self._notes[position:position] = made

    def _forget_after(self, note: Note) -> None:
        """Forget what cannot have been: the cluster was restored, or the clock was set back."""
        while self._notes and (
            self._notes[-1].revision > note.revision or self._notes[-1].seconds > note.seconds
        ):
            self._notes.pop()

    def _add(self, note: Note) -> None:
        """Add a note. Of a revision that stays only its first and its last time are needed."""
        notes = self._notes
        if (
            len(notes) > 1
            and not notes[-1].is_after_gap
            and (
                notes[-2].revision == notes[-1].revision == note.revision
                or note.seconds - notes[-2].seconds < EXACT_SECONDS
            )
        ):
            notes.pop()
        notes.append(note)
        if len(notes) > MAX_NOTES:
            self._notes = thinned(notes, self._clock())

    def _change_roles(self, told: NewRoles) -> dict[str, Role]:
        """Note the roles that are new, and return them."""
        changed = {}
        for name, role in told.roles.items():
            known = self.roles.setdefault(name, [])
            if not known or known[-1].role != role:
                known.append(RoleChange(told.seconds, role))
                del known[:-MAX_ROLE_CHANGES]
                changed[name] = role
        return changed

    def _keep(self, line: Line) -> None:
        """Add a line to the file, and shorten that if it has become long."""
        if self._file is None:
            return
        self._file.add(line)
        if self._file.length > MAX_NOTES:
            self._file.replace(sorted(self._lines(), key=_seconds))

    def _lines(self) -> Iterator[Line]:
        yield from self.shown()
        for name, changes in self.roles.items():
            yield from (NewRoles({name: each.role}, each.seconds) for each in changes)

    # Asking

    def time_of(self, revision: int) -> float | None:
        """Return about when a revision was made; None: nobody knows."""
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
        """Return the same, or else a time that the revision is younger than; 0: there is none."""
        position = bisect_left(self._notes, revision, key=_revision)
        return self.time_of(revision) or (self._notes[position - 1].seconds if position else 0.0)

    def revision_at(self, seconds: float) -> int | None:
        """Return about which revision was the latest at a time; None: nobody knows."""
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

    def looked_since(self, seconds: float) -> float:
        """Return since when all revisions have a time, up to another time."""
        position = bisect_right(self._notes, seconds, key=_seconds)
        if self.revision_at(seconds) is None:
            return seconds
        earlier = self._notes[position - 1 :: -1]
        return next((each for each in earlier if each.is_after_gap), earlier[-1]).seconds

    def role_at(self, name: str, seconds: float) -> Role | None:
        """Return what a member did at a time; None: nobody knows."""
        known = self.roles.get(name, [])
        position = bisect_right(known, seconds, key=_seconds)
        role = known[position - 1].role if position else None
        return None if role == "unseen" else role

    def shown(self) -> Sequence[Note]:
        """Return the notes that the line of time needs: the older, the fewer."""
        return thinned(self._notes, self._clock())
