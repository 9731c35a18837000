"""The interface of a process tree on any operating system."""

from collections.abc import Collection, Hashable
from typing import Any, Protocol


class Member(Hashable, Protocol):
    """A running process in a tree."""

    @property
    def pid(self) -> int: ...

    @property
    def parent(self) -> int:
        """The parent's process ID, or 0 if it is unknown."""
        ...

    def ignores(self, number: int) -> bool:
        """Return whether the process is known to ignore a signal."""
        ...

    def is_shell(self) -> bool:
        """Return whether the process is known to be a POSIX shell."""
        ...

    def receives_ctrl_c(self) -> bool:
        """Return whether Ctrl-C at our terminal interrupts the process."""
        ...


class Tree(Protocol):
    """A command and its descendants."""

    pid: int
    """The command's process ID."""

    def wait(self) -> int:
        """Wait for the command itself, and return its return code. Any thread can call this."""
        ...

    def members(self) -> Collection[Member]:
        """Return the running processes that can be found. Call this regularly to find orphans."""
        ...

    def is_gone(self) -> bool:
        """Return whether every process has exited."""
        ...

    def terminate(self, members: Collection[Any]) -> None:
        """Ask these of its members to exit."""

    def terminate_command(self) -> None:
        """Ask only the command itself to exit."""

    def kill(self) -> None:
        """Kill every process. Repeat this until the tree is gone."""

    def detach(self) -> None:
        """Let the remaining processes outlive this one, and free the tree's resources."""
