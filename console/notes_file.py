"""The notes of a cluster in a file, one line of JSON each.

::

    {"time": 1798222800.5, "revision": 5117000, "gap": true}
    {"time": 1798222802.5, "roles": {"alder": "leads", "birch": "follows"}}
    {"time": 1798222810.5, "revision": 5117420}
"""

from __future__ import annotations

import json
import logging
import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final, Literal, TypeAlias, get_args

from ..client.arguments import revision
from ..nesting import parse_json

Role: TypeAlias = Literal[
    "leads", "follows", "behind", "learns", "cut-off", "down", "removed", "unseen"
]
"""``unseen``: nobody has looked, or could ask the member."""

_MAX_SECONDS: Final = 8.64e12
"""The latest time that a JavaScript ``Date`` can represent."""

_log: Final = logging.getLogger("etcd_pinwheel.console")


@dataclass(frozen=True, slots=True)
class Note:
    """The revision at a time."""

    revision: int
    seconds: float
    """Since 1970."""
    is_after_gap: bool = False
    """Whether nobody has looked since the note before: the revisions between them have no time."""


@dataclass(frozen=True, slots=True)
class NewRoles:
    """What some members do from a time on, by their names."""

    roles: Mapping[str, Role]
    seconds: float


Line: TypeAlias = Note | NewRoles


class NotesFile:
    """A file that grows line by line, until it is written anew."""

    def __init__(self, folder: Path, cluster_id: int) -> None:
        self.path = folder / f"{cluster_id:x}.notes"
        self.length = 0
        """How many lines it has, as far as this process knows."""
        self._is_writable = True

    def read(self) -> Iterator[Line]:
        """Yield the lines; one that a crash has cut off is left out."""
        try:
            lines = self.path.read_bytes().splitlines()
        except OSError:
            return
        self.length = len(lines)
        for line in lines:
            with suppress(ValueError, TypeError, KeyError, AttributeError):
                yield _read(line)

    def add(self, line: Line) -> None:
        """Add a line."""
        if not self._is_writable:
            return
        self.length += 1
        try:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            with self.path.open("a", encoding="utf-8") as file:  # by its name: others replace it
                file.write(_written(line))
        except OSError as error:
            self._give_up(error)

    def replace(self, lines: Iterable[Line]) -> None:
        """Write the file anew, whole or not at all."""
        written = list(map(_written, lines))
        self.length = len(written)
        shorter = self.path.with_suffix(f".{os.getpid()}")
        try:
            shorter.write_text("".join(written), encoding="utf-8")
            shorter.replace(self.path)
        except OSError as error:
            self._give_up(error)
            with suppress(OSError):
                shorter.unlink()

    def _give_up(self, error: OSError) -> None:
        """Go on without the file: its times are only lost for later."""
        self._is_writable = False
        _log.warning("the times of revisions cannot be kept in %s: %s", self.path, error)


def _read(line: bytes) -> Line:
    fields = parse_json(line)
    if not 0 <= fields["time"] <= _MAX_SECONDS:
        raise ValueError("the time is out of range")
    seconds = float(fields["time"])
    if "roles" in fields:
        roles = {name: role for name, role in fields["roles"].items() if role in get_args(Role)}
        return NewRoles(roles, seconds)
    return Note(revision("revision", fields["revision"]), seconds, "gap" in fields)


def _written(line: Line) -> str:
    fields: dict[str, object] = {"time": round(line.seconds, 3)}
    if isinstance(line, NewRoles):
        fields["roles"] = dict(line.roles)
    else:
        fields["revision"] = line.revision
        if line.is_after_gap:
            fields["gap"] = True
    return json.dumps(fields) + "\n"


def notes_folder() -> Path:
    """Return where a user's programs keep such files."""
    if os.name == "nt":
        return Path(os.environ.get("LOCALAPPDATA") or Path.home()) / "etcd-pinwheel"
    base = os.environ.get("XDG_STATE_HOME") or Path.home() / ".local" / "state"
    return Path(base) / "etcd-pinwheel"
