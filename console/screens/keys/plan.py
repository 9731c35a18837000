"""The changes that an action would make.

Every action has a planner, which only reads. The confirmation dialog and the action itself both
start from its plan, so the same safeguards apply to every way of writing a key.
"""

from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Literal, TypeAlias

from ....client.results import KeyValue
from ...fields import Fields
from ...key_range import KeyRange
from ...names import key_of
from ...reader import Reader
from ...view_context import ViewContext
from .outcome import Outcome, Undo

Origin: TypeAlias = Literal["user", "history", "copy"]
"""The source of new values: the user's input, the key's own history, or a file or another key."""


@dataclass(frozen=True, slots=True)
class Change:
    """The planned change to one key."""

    key: bytes
    current: KeyValue | None
    value: bytes | None
    """The new value, or None to delete the key."""
    lease: int | None = None
    """The lease to attach, which may have expired. 0 is no lease, and None keeps the key's own."""
    new_ttl_seconds: int = 0
    """If set, the key gets a new lease with this TTL instead."""
    former_ttl_seconds: int = 0
    """The TTL that ``lease`` was granted with, if known."""
    source: KeyValue | None = None
    """The key that is duplicated or renamed."""
    deletes_source: bool = False

    @property
    def size(self) -> int:
        """The bytes of the old and the new value."""
        return len(self.value or b"") + (len(self.current.value) if self.current else 0)

    @property
    def changes_lease(self) -> bool:
        """Whether an existing key gets a different lease or loses its lease."""
        if self.current is None:
            return False
        return bool(self.new_ttl_seconds) or self.lease not in (None, self.current.lease)


@dataclass(frozen=True, slots=True)
class Plan:
    """The remaining changes of an action, which are read lazily."""

    changes: AsyncGenerator[Change]
    origin: Origin
    revision: int
    """The store's revision before the changes."""
    result: str
    """The name of the sentence that reports the result."""
    name: str = ""
    """The key or prefix to report and log. Empty uses the common prefix of the changed keys."""
    known: int | None = None
    """The revision that the user saw. Keys that changed after it are skipped."""
    parts: Parts | None = None
    """How to split the action into several requests. None applies all changes at once."""
    choose_undo: Callable[[Outcome, Undo | None], Undo | None] = lambda _, restore: restore
    """Picks the undo action. It gets the one that restores each key, if they are few enough."""
    defaults: Mapping[str, str] = field(default_factory=dict)
    """Defaults for the request's choices. See :class:`.Choices`."""


@dataclass(frozen=True, slots=True)
class Parts:
    """The state of an action on a prefix, whose changes are in key order."""

    remaining: int
    """The number of keys left, including those of this part."""
    progress: str
    """The name of the sentence that reports progress."""
    fields: Mapping[str, Any]
    """The request fields that each part repeats."""


Planner: TypeAlias = Callable[[ViewContext, Fields], Awaitable[Plan]]


async def only(change: Change) -> AsyncGenerator[Change]:
    """Yield the change of a single-key action."""
    yield change


def remaining_range(keys: KeyRange, fields: Fields) -> KeyRange:
    """Return the keys from the ``begin`` field on, which earlier parts have not processed."""
    return KeyRange(max(key_of(fields.text("begin", "")), keys.start), keys.end)


async def revision_and_count(etcd: Reader, keys: KeyRange) -> tuple[int, int]:
    """Return the store's current revision and the number of keys in a range."""
    found = await etcd.range(keys.start, keys.end, limit=1, keys_only=True)
    return found.revision, found.count
