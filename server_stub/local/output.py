"""Output capture for member processes."""

import threading
import time
from collections import deque
from typing import IO, Final

READY_LINE: Final = "ready to serve client requests"
_MAX_LINES: Final = 400


class Output:
    """The last lines of a process's output. A thread drains the pipe so that it never fills up."""

    def __init__(self, stream: IO[str]) -> None:
        self.ended = threading.Event()
        self._changed = threading.Condition()
        self._is_ready = False
        self._lines: deque[str] = deque(maxlen=_MAX_LINES)
        self._thread = threading.Thread(target=self._read, args=(stream,), daemon=True)
        self._thread.start()

    @property
    def text(self) -> str:
        with self._changed:
            return "".join(self._lines)

    def is_ready_in(self, timeout_seconds: float) -> bool:
        """Wait for ``READY_LINE``. Return False on timeout or at the end of the output."""
        deadline = time.monotonic() + timeout_seconds
        with self._changed:
            while not self._is_ready and not self.ended.is_set():
                if not self._changed.wait(deadline - time.monotonic()):
                    break
            return self._is_ready

    def join(self) -> None:
        """Wait until the process has closed its output."""
        self._thread.join()

    def _read(self, stream: IO[str]) -> None:
        with stream:
            for line in stream:
                with self._changed:
                    self._lines.append(line)
                    self._is_ready |= READY_LINE in line
                    self._changed.notify_all()
        with self._changed:
            self.ended.set()
            self._changed.notify_all()
