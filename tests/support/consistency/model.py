"""A model of the store, which computes the effect and the response of each request.

States are immutable dictionaries, and a request returns a new one.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import TypeAlias


@dataclass(frozen=True, slots=True)
class Stored:
    """The value of a key and its revisions."""

    value: bytes
    created: int
    modified: int
    version: int


State: TypeAlias = Mapping[bytes, Stored]


@dataclass(frozen=True, slots=True)
class Put:
    """Write one key; the outcome is the previous value."""

    key: bytes
    value: bytes


@dataclass(frozen=True, slots=True)
class Delete:
    """Delete one key; the outcome is the deleted value, or None."""

    key: bytes


@dataclass(frozen=True, slots=True)
class Get:
    """Read one key in a transaction; the outcome is its value, or None."""

    key: bytes


Step: TypeAlias = Put | Delete | Get


@dataclass(frozen=True, slots=True)
class Txn:
    """Run `then` if a key was last changed at revision `modified`, else `otherwise`.

    The outcome is the result of the comparison and the outcomes of the steps.
    """

    key: bytes
    modified: int
    then: tuple[Step, ...]
    otherwise: tuple[Step, ...] = ()


@dataclass(frozen=True, slots=True)
class Read:
    """Read all keys at a revision (0: now); the outcome is the state."""

    at: int = 0
    serializable: bool = False
    """Whether any member may respond from its local state."""


Request: TypeAlias = Put | Delete | Txn | Read
Outcome: TypeAlias = object


@dataclass(frozen=True, slots=True)
class Change:
    """The change of one key in a revision: one event of a watch."""

    key: bytes
    before: Stored | None
    after: Stored | None

    @property
    def is_whole(self) -> bool:
        """Whether `before` is complete. etcd omits it after a compaction."""
        created = self.after is not None and self.after.version == 1
        return (self.before is None) == created


def apply(
    request: Request | Step, state: State, revision: int
) -> tuple[State, Outcome, tuple[Change, ...]]:
    """Apply a request at `revision`; return the new state, the outcome and the changes in order."""
    match request:
        case Put(key, value):
            before = state.get(key)
            created, version = (before.created, before.version) if before else (revision, 0)
            after = Stored(value, created, revision, version + 1)
            return {**state, key: after}, before, (Change(key, before, after),)
        case Delete(key):
            before = state.get(key)
            if before is None:
                return state, None, ()
            left = {each: stored for each, stored in state.items() if each != key}
            return left, before, (Change(key, before, None),)
        case Get(key):
            return state, state.get(key), ()
        case Txn(key, modified, then, otherwise):
            found = state.get(key)
            held = (found.modified if found else 0) == modified
            outcomes, changes = [], []
            for step in then if held else otherwise:
                state, outcome, changed = apply(step, state, revision)
                outcomes.append(outcome)
                changes.extend(changed)
            return state, (held, tuple(outcomes)), tuple(changes)
        case Read():
            return state, state, ()
