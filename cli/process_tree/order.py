"""The order in which a tree's processes get SIGTERM (sans-I/O).

The tree stops from the top down: a process gets the signal once its parent has exited. A parent
that handles the signal may still need its children, such as a pool's workers or a ``tee``.

A shell is the exception, because it runs its trap only after its foreground child has exited.
"""

import signal
from collections.abc import Iterable
from typing import Final

from .tree import Member

_LINGER_SECONDS: Final = 0.25
"""The time that an orphan gets to exit by itself, such as a ``tee`` with its last lines."""


class StopOrder:
    """The progress of stopping a tree, whose command has just received SIGTERM or has exited.

    Args:
        command: The command's process ID.
        members: The processes at this moment.
        interrupted: The processes that may be handling a Ctrl-C.
        now: The monotonic time.
        patience_seconds: The time that those processes get, and a shell's foreground child.
    """

    def __init__(
        self,
        command: int,
        members: set[Member],
        interrupted: set[Member],
        now: float,
        patience_seconds: float,
    ) -> None:
        self._interrupted = interrupted
        self._patience_seconds = patience_seconds
        self._had_parent = members - _orphans(members)
        """The others are daemons or belong to the cleanup, so the command may still need them."""
        self._orphaned_at: dict[Member, float] = {}
        self._signaled: set[Member] = set()
        self._pending: dict[Member, tuple[float, set[Member]]] = {}
        """When to check whether a signaled process is a waiting shell, and its children then."""
        self.take((each for each in members if each.pid == command), members, now)

    def due(self, members: set[Member], now: float, *, has_command_exited: bool) -> set[Member]:
        """Return the processes whose turn has come."""
        due = set()
        for each in _orphans(members):
            if has_command_exited or each in self._had_parent:
                seconds = self._patience_seconds if each in self._interrupted else _LINGER_SECONDS
                if now >= self._orphaned_at.setdefault(each, now) + seconds:
                    due.add(each)
        for parent, (moment, earlier) in list(self._pending.items()):
            if now >= moment:
                del self._pending[parent]
                children = _children(parent, members)
                # A newer child shows that the trap has begun
                if parent in members and children <= earlier and parent.is_shell():
                    due.update(each for each in children if not _is_in_background(each, parent))
        return due

    def take(self, chosen: Iterable[Member], members: set[Member], now: float) -> set[Member]:
        """Record that processes are about to be signaled. Return those for which that is new."""
        new = set(chosen) - self._signaled
        self._signaled |= new
        for each in new:
            self._pending[each] = now + self._patience_seconds, _children(each, members)
        return new


def _orphans(members: set[Member]) -> set[Member]:
    pids = {each.pid for each in members}
    return {each for each in members if each.parent not in pids}


def _children(parent: Member, members: set[Member]) -> set[Member]:
    return {each for each in members if each.parent == parent.pid}


def _is_in_background(child: Member, shell: Member) -> bool:
    """Return whether a script started a child with ``&``, which makes it ignore SIGINT."""
    return child.ignores(signal.SIGINT) and not shell.ignores(signal.SIGINT)
