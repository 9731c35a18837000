"""One run of a command under a lock: when to stop its processes, and when the lock can go."""

from __future__ import annotations

import signal
import sys
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from math import inf
from queue import Empty, SimpleQueue
from typing import Final

from ...client.platforms import MAX_WAIT_SECONDS
from ..output import stderr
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
_LINGER_SECONDS: Final = 1.0
"""The time that a failed command's leftovers get to exit, such as a ``tee`` with its last lines."""
_NOTICE_SECONDS: Final = 5.0
_MAX_SHOWN_PROCESSES: Final = 10


class Run:
    """A command that must not outlive its lock.

    ``on_signal`` and ``on_lost`` only queue their event, so they are safe in a signal handler, on
    another thread and before ``start``.

    Attributes:
        was_signaled: A signal other than SIGINT asked us to stop.
        was_cut_short: Part of the work may have been killed, even if the command exits with 0.
    """

    def __init__(self, ttl_seconds: float) -> None:
        self.was_signaled = False
        self.was_cut_short = False
        self._ttl_seconds = ttl_seconds
        self._events: SimpleQueue[int | str | None] = SimpleQueue()
        """Signal numbers, notices about a lost lock, and None when the command exits."""
        self._return_code: int | None = None
        self._members: set[Member] = set()
        """The processes at the last poll."""
        self._poll_seconds = _POLL_SECONDS
        self._at_ctrl_c: set[Member] = set()
        self._terminated: set[Member] | None = None
        """The processes that last received SIGTERM, or None until the tree is being stopped."""
        self._kill_at = inf

    def on_signal(self, number: int, _frame: object = None) -> None:
        """Stop the tree. Leave SIGINT to the command, which also gets it from the terminal."""
        self._events.put(number)

    def on_lost(self, notice: str) -> None:
        """Stop the tree and print a notice. Kill whatever still runs after one TTL."""
        self._events.put(notice)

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
            if code or self._at_ctrl_c & self._members or self._terminated is not None:
                self._stop_leftovers()
        except BaseException:
            self._tree.kill()
            raise
        finally:
            self._tree.detach()
        return code

    def _wait_for_command(self) -> None:
        self._return_code = self._tree.wait()
        self._events.put(None)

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
            self.was_cut_short = True
            self._tree.kill()

    def _handle(self, event: int | str | None) -> None:
        if event == signal.SIGINT:
            self._at_ctrl_c = set(self._tree.members())
        elif isinstance(event, str):
            self._kill_at = time.monotonic() + self._ttl_seconds
            if self._terminated is None:
                self._terminate()
            _notice(event)
        elif event is not None:
            self.was_signaled = True
            # A terminal also sends SIGHUP and SIGQUIT to the tree, so the work may be dead.
            self.was_cut_short |= event != signal.SIGTERM
            if self._terminated is None:
                self._terminate()
            elif event == signal.SIGTERM:
                self._tree.terminate_command()  # but not the programs that its cleanup runs

    def _terminate(self) -> None:
        self._terminated = set(self._tree.terminate())
        # The last poll counts too, because a SIGTERM for our group may have ended children.
        self.was_cut_short |= any(
            each.pid != self._tree.pid and not each.ignores(signal.SIGTERM)
            for each in self._terminated | self._members
        )

    def _stop_leftovers(self) -> None:
        """Stop the processes that have outlived the command, and wait until they are gone."""
        ended_at, has_noticed = time.monotonic(), False
        while not self._tree.is_gone():
            seconds = time.monotonic() - ended_at
            members = self._members
            if members and not self._may_be_cleaning_up(members, seconds):
                self._terminate()
            elif members and seconds >= _NOTICE_SECONDS and not has_noticed:
                has_noticed = True
                pids = sorted(each.pid for each in members)[:_MAX_SHOWN_PROCESSES]
                _notice(f"Waiting for the command's processes to exit: {', '.join(map(str, pids))}")
            self._step(min(max(seconds / 10, _MIN_POLL_SECONDS), self._poll_seconds))

    def _may_be_cleaning_up(self, members: set[Member], seconds_since_end: float) -> bool:
        """Return whether to leave the remaining processes alone for now."""
        if self._terminated is not None:  # newer processes may be the programs of a trap
            return bool(members & self._terminated)
        if any(each.receives_ctrl_c() for each in members & self._at_ctrl_c):
            return seconds_since_end < self._ttl_seconds
        return seconds_since_end < _LINGER_SECONDS


def _notice(text: str) -> None:
    with suppress(OSError):  # the terminal has hung up, or the reader has gone
        stderr.notice(text)
