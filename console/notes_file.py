"""The file that stores a cluster's notes, as JSON Lines.

::

    {"time": 1798222800.5, "revision": 5117000, "gap": true}
    {"time": 1798222802.5, "roles": {"alder": "leads", "birch": "follows"}}
    {"time": 1798222810.5, "revision": 5117420}
"""

import json
import logging
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal, TypeAlias, get_args

from ..base.files import create_private, write_atomically
from ..base.text.nesting import parse_json
from ..client.arguments import revision
from ..client.platforms import state_directory

Role: TypeAlias = Literal[
    "leads", "follows", "behind", "learns", "cut-off", "down", "removed", "unseen"
]
"""A member's role as stored. ``unseen`` means that no console ran or could query the member."""

_MAX_SECONDS: Final = 8.64e12
"""The latest time that a JavaScript ``Date`` can represent."""

_log: Final = logging.getLogger("etcd_pinwheel.console")


@dataclass(frozen=True, slots=True)
class Note:
    """The latest revision at a given time."""

    revision: int
    seconds: float
    """The Unix time."""
    is_after_gap: bool = False
    """Whether nothing was recorded since the previous note, so revisions in between lack a time."""


@dataclass(frozen=True, slots=True)
class NewRoles:
    """The roles that members assumed at a given time, by member name."""

    roles: Mapping[str, Role]
    seconds: float


Line: TypeAlias = Note | NewRoles


class NotesFile:
    """An append-only file that is occasionally rewritten to shorten it."""

    def __init__(self, folder: Path, cluster_id: int) -> None:
        self.path = folder / f"{cluster_id:x}.notes"
        self.length = 0
        """The number of lines, not counting those that other processes have added."""
        self._is_writable = True

    def read(self) -> Iterator[Line]:
        """Yield the lines, and skip invalid ones, such as a line truncated by a crash."""
        try:
            lines = self.path.read_bytes().splitlines()
        except OSError:
            return
        self.length = len(lines)
        for line in lines:
            with suppress(ValueError, TypeError, KeyError, AttributeError):
                yield _decode(line)

    def add(self, line: Line) -> None:
        """Append a line."""
        if not self._is_writable:
            return
        self.length += 1
        try:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            # Reopen the file each time, because another console may have replaced it.
            with open(self.path, "a", encoding="utf-8", opener=create_private) as file:
                file.write(_encode(line))
        except OSError as error:
            self._disable(error)

    def replace(self, lines: Iterable[Line]) -> None:
        """Replace the file's content atomically."""
        encoded = list(map(_encode, lines))
        self.length = len(encoded)
        try:
            write_atomically(self.path, "".join(encoded).encode())
        except OSError as error:
            self._disable(error)

    def _disable(self, error: OSError) -> None:
        """Continue without the file. Only future runs will miss the times."""
        self._is_writable = False
        _log.warning("cannot save revision times to %s: %s", self.path, error)


def _decode(line: bytes) -> Line:
    fields = parse_json(line)
    if not 0 <= fields["time"] <= _MAX_SECONDS:
        raise ValueError("the time is out of range")
    seconds = float(fields["time"])
    if "roles" in fields:
        roles = {name: role for name, role in fields["roles"].items() if role in get_args(Role)}
        return NewRoles(roles, seconds)
    return Note(revision("revision", fields["revision"]), seconds, "gap" in fields)


def _encode(line: Line) -> str:
    fields: dict[str, object] = {"time": round(line.seconds, 3)}
    if isinstance(line, NewRoles):
        fields["roles"] = dict(line.roles)
    else:
        fields["revision"] = line.revision
        if line.is_after_gap:
            fields["gap"] = True
    return json.dumps(fields) + "\n"


def notes_folder() -> Path:
    """Return the user's state directory for notes files."""
    return state_directory() / "etcd-pinwheel"
