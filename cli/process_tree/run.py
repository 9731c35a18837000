"""One run of a command under a lock: when to stop its processes, and when the lock can go."""

import signal
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from math import inf
from queue import Empty, SimpleQueue
from typing import Final, Literal

from ...client.platforms import MAX_WAIT_SECONDS
from ..output import stderr
from .order import StopOrder
from .tree import Member, Tree

if sys.platform == "win32":
    from .windows import start_tree
elif sys.platform == "linux":
    from .linux import start_tree
else:
    from .posix import start_tree

_POLL_SECONDS: Final = 0.5
_MAX_POLL_LOAD: Final = 0.02
"""The share of time spent listing processes, which slows polling on a machine with many of them."""
_MIN_POLL_SECONDS: Final = 0.01
_MAX_POLL_SECONDS: Final = 2.0
_NOTICE_SECONDS: Final = 5.0
_MAX_SHOWN_PROCESSES: Final = 10


class Run:
    """A command that must not outlive its lock.

    ``on_signal`` and ``on_lost`` only record their event, so they are safe in a signal handler, on
    another thread and before ``start``.

    Args:
        ttl_seconds: The lock's TTL.
        may_survive_ctrl_c: Whether a command that exits with 0 after Ctrl-C has succeeded, so that
            its remaining processes keep running.

    Attributes:
        first_signal: The first signal that we received, or None.
    """

    def __init__(self, ttl_seconds: float, *, may_survive_ctrl_c: bool) -> None:
        self.first_signal: int | None = None
        self._may_survive_ctrl_c = may_survive_ctrl_c
        self._ttl_seconds = ttl_seconds
        self._events: SimpleQueue[int | Literal["lost", "exited"]] = SimpleQueue()
        self._return_code: int | None = None
        self._members: set[Member] = set()
        """The processes at the last poll."""
        self._poll_seconds = _POLL_SECONDS
        self._at_ctrl_c: set[Member] = set()
        self._order: StopOrder | None = None
        """None until the tree is being stopped."""
        self._kill_at = inf
        self._has_offered_kill = False

    def on_signal(self, number: int, _frame: object = None) -> None:
        """Stop the tree. Leave SIGINT to the command, which also gets it from the terminal."""
        self.first_signal = self.first_signal or number
        self._events.put(number)

    def on_lost(self) -> None:
        """Stop the tree, and kill whatever still runs after one TTL."""
        self._events.put("lost")

    def start(
        self, command: Sequence[str], environment: Mapping[str, str], stdin: int | None
    ) -> None:
        """Start the command. Raises OSError if it cannot be executed."""
        # The lease is renewed every third of its TTL, so it outlives us by two thirds.
        self._tree: Tree = start_tree(command, environment, stdin, self._ttl_seconds / 3)

    def wait(self) -> int:
        """Wait until the lock can be released, and return the command's return code."""
        try:
            threading.Thread(target=self._wait_for_command, name="command", daemon=True).start()
            while (code := self._return_code) is None:
                self._step(self._poll_seconds)
            self._step(0)  # a signal that ended the command may still be queued
            has_failed = code != 0 or not self._may_survive_ctrl_c
            was_interrupted = has_failed and self._at_ctrl_c & self._members
            if self._order is not None or code < 0 or was_interrupted:
                self._stop_leftovers()
        except BaseException:
            self._tree.kill()
            raise
        finally:
            self._tree.detach()
        return code

    def _wait_for_command(self) -> None:
        self._return_code = self._tree.wait()
        self._events.put("exited")

    def _step(self, timeout_seconds: float) -> None:
        """Wait for an event, and then handle all events and poll the tree."""
        with suppress(Empty):
            self._handle(self._events.get(timeout=min(timeout_seconds, MAX_WAIT_SECONDS)))
        while not self._events.empty():
            self._handle(self._events.get())
        now = time.monotonic()
        self._members = set(self._tree.members())
        cost_seconds = time.monotonic() - now
        self._poll_seconds = min(
            max(_POLL_SECONDS, cost_seconds / _MAX_POLL_LOAD), _MAX_POLL_SECONDS
        )
        if now >= self._kill_at:
            self._tree.kill()
        elif self._order is not None:
            has_exited = self._return_code is not None
            due = self._order.due(self._members, now, has_command_exited=has_exited)
            self._terminate(self._order.take(due, self._members, now))

    def _handle(self, event: int | Literal["lost", "exited"]) -> None:
        if event == "exited":
            return
        if event == "lost":
            self._kill_at = time.monotonic() + self._ttl_seconds
            members = set(self._tree.members())  # all at once, because the next holder is starting
            self._terminate(self._stop_command().take(members, members, time.monotonic()))
        elif self._has_offered_kill and event in (signal.SIGINT, signal.SIGTERM):
            self._kill_at = 0.0
        elif event == signal.SIGINT:
            self._at_ctrl_c = set(self._tree.members())
        elif self._order is None or event == signal.SIGTERM:
            self._stop_command()

    def _stop_command(self) -> StopOrder:
        """Send SIGTERM to the command, and return the order in which the others get it."""
        if self._order is None:
            members = set(self._tree.members())
            interrupted = {each for each in members & self._at_ctrl_c if each.receives_ctrl_c()}
            now = time.monotonic()
            self._order = StopOrder(self._tree.pid, members, interrupted, now, self._ttl_seconds)
        self._tree.terminate_command()
        return self._order

    def _terminate(self, descendants: set[Member]) -> None:
        if descendants:
            self._tree.terminate(descendants)

    def _stop_leftovers(self) -> None:
        """Stop the processes that have outlived the command, and wait until they are gone."""
        self._stop_command()  # it is still running if its supervisor was killed
        ended_at = time.monotonic()
        while not self._tree.is_gone():
            seconds = time.monotonic() - ended_at
            # A write can block, so it must not precede a pending kill
            if self._members and seconds >= _NOTICE_SECONDS and self._kill_at == inf:
                self._offer_kill({each.pid for each in self._members})
            self._step(min(max(seconds / 10, _MIN_POLL_SECONDS), self._poll_seconds))

    def _offer_kill(self, pids: set[int]) -> None:
        if self._has_offered_kill:
            return
        self._has_offered_kill = True
        shown = ", ".join(map(str, sorted(pids)[:_MAX_SHOWN_PROCESSES]))
        with suppress(OSError):  # the terminal has hung up, or the reader has gone
            stderr.notice(f"Waiting for the command's processes to exit: {shown}")
            stderr.notice("Press Ctrl-C or send SIGTERM to kill them.")
