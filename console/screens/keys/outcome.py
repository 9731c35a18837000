"""The result of an action on keys, and its undo action."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, TypeAlias

from ...errors import error_json
from ...fields import Fields
from ...guarded import Write, Written
from ...names import common_folder, folder_name, name_of
from ...screen import ActionRejected, ActionResult
from ...sentences import say

MAX_NAMES: Final = 1_000
"""The most keys that an undo action lists by name."""
MAX_SKIPPED: Final = 5
"""The most conflicting keys that a result names."""

Undo: TypeAlias = tuple[str, Mapping[str, Any]]
"""The name and the fields of the action that reverts another one."""


@dataclass(frozen=True, slots=True)
class Outcome:
    """The combined result of all parts of an action so far."""

    count: int
    seen: int
    """The store's revision before the first part."""
    revision: int
    skipped: Sequence[str]
    """The keys that another client changed first."""
    error: Mapping[str, Any]
    """The error that ended the action early, as JSON. Empty if there was none."""
    withheld: int
    """The number of keys left out because they are protected or their lease has expired."""

    @classmethod
    def of(cls, written: Written, seen: int, withheld: int, fields: Fields) -> Outcome:
        """Add a part's result to those of the earlier parts, which the request carries."""
        return cls(
            fields.number("done", 0) + written.count,
            fields.number("seen", 0) or seen,
            written.revision or fields.number("revision", 0),
            [*map(str, fields.list("skipped", [])), *written.skipped][:MAX_SKIPPED],
            error_json(written.error) if written.error else {},
            fields.number("withheld", 0) + withheld,
        )

    @property
    def is_complete(self) -> bool:
        """Whether every planned change was applied."""
        return not (self.skipped or self.error or self.withheld)

    def part(self, sentence: str, left: int, name: str, fields: Mapping[str, Any]) -> ActionResult:
        """Report progress, with ``left`` keys to go and the ``fields`` of the next request."""
        so_far = {
            "done": self.count,
            "seen": self.seen,
            "revision": self.revision,
            "skipped": self.skipped,
            "withheld": self.withheld,
        }
        progress = say(sentence, self.count, self.count + left)
        return ActionResult(progress, name, revision=self.revision, rest={**fields, **so_far})

    def done(self, sentence: str, name: str, undo: Undo | None) -> ActionResult:
        """Report the final result. Raises ActionRejected if nothing was written."""
        if not self.count and self.withheld and not self.skipped:
            raise ActionRejected(say("keys.all-withheld", self.withheld))
        if not self.count:
            raise ActionRejected(say("keys.changed-meanwhile", *self.skipped[:1]))
        result = say(sentence, self.count, name, self.skipped, self.error.get("text", ""))
        if self.withheld or self.error:
            result += [self.withheld, self.error]
        return ActionResult(result, name, undo, self.revision)


def about(keys: Sequence[bytes]) -> str:
    """Return the name of a single key, or the common prefix of several."""
    return name_of(keys[0]) if len(keys) == 1 else folder_name(common_folder(keys))


def undo_of(writes: Sequence[Write], written: Written, seen: int) -> Undo | None:
    """Return the action that restores the keys to revision ``seen``, or None for too many keys."""
    skipped = set(written.skipped)
    attempted = [each for each in writes if name_of(each.key) not in skipped]
    names = [name_of(part.key) for each in attempted[: written.count] for part in each.parts]
    if len(names) > MAX_NAMES:
        return None
    return "restore", {"names": names, "at": seen, "known": written.revision}
