"""What an action on keys has done, and how to undo it."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from ...errors import error_json
from ...fields import Fields
from ...guarded import Written
from ...names import common_folder, folder_name, name_of
from ...screen import ActionRejected, ActionResult
from ...sentences import say

MAX_NAMES: Final = 1_000
"""Of how many keys an action remembers the names, so that each can be undone."""
MAX_SKIPPED: Final = 5
"""How many keys are named that somebody has changed meanwhile."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """What has come of an action, all its parts together."""

    count: int
    seen: int
    """The last revision before the first part."""
    revision: int
    skipped: Sequence[str]
    """The keys that somebody has changed meanwhile."""
    trouble: str
    """Why it has ended early, in etcd's or the network's words."""

    @classmethod
    def of(cls, written: Written, seen: int, fields: Fields) -> Outcome:
        """Add what the earlier parts have done, which the fields of later ones tell."""
        return cls(
            fields.number("done", 0) + written.count,
            fields.number("seen", 0) or seen,
            written.revision,
            [*map(str, fields.list("skipped", [])), *written.skipped][:MAX_SKIPPED],
            error_json(written.trouble)["text"] if written.trouble else "",
        )

    def part(self, what: str, left: int, folder: str, fields: Mapping[str, Any]) -> ActionResult:
        """Say how far it is. ``left``: how many keys are still to do; ``fields``: for those."""
        told = {"done": self.count, "seen": self.seen, "skipped": self.skipped}
        said = say(what, self.count, self.count + left)
        return ActionResult(
            said, folder, revision=self.revision, rest={"folder": folder, **fields, **told}
        )

    def done(
        self, what: str, name: str, undo: tuple[str, Mapping[str, Any]] | None
    ) -> ActionResult:
        """Say what was done to a key or a folder. Raises CannotDo if that is nothing."""
        if not self.count:
            raise ActionRejected(say("keys.changed-meanwhile", *self.skipped[:1]))
        said = say(what, self.count, name, self.skipped, self.trouble)
        return ActionResult(said, name, undo, self.revision)


def about(keys: Sequence[bytes]) -> str:
    """Return the name of one key, or the folder of several."""
    return name_of(keys[0]) if len(keys) == 1 else folder_name(common_folder(keys))


def undo_of(
    keys: Sequence[bytes], written: Written, seen: int
) -> tuple[str, Mapping[str, Any]] | None:
    """Return how to make keys what they were when they were ``seen``; None: they are too many."""
    names = [name for name in map(name_of, keys) if name not in written.skipped]
    if len(names) > MAX_NAMES:
        return None
    return "restore", {"names": names, "at": seen, "known": written.revision}
