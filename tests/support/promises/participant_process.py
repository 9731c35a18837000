"""The test's side of ``participant.py``."""

import json
import os
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from tests.support.waiting import TIMEOUT_SECONDS

PROGRAM = Path(__file__).with_name("participant.py")


class CommandFailed(Exception):
    """A command raised. The message starts with the name of the exception's class."""


class Participant:
    """A process that imports the package from ``source``, and runs commands concurrently."""

    def __init__(self, source: Path) -> None:
        self._calls: list[Future[Any]] = []
        self._process = subprocess.Popen(
            [sys.executable, "-P", PROGRAM],
            env=os.environ | {"PYTHONPATH": str(source)},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        )
        self._reader = threading.Thread(target=self._read_outcomes)
        self._reader.start()

    def start(self, method: str, *arguments: Any, **options: Any) -> Future[Any]:
        """Start a command without waiting for it."""
        self._calls.append(call := Future())
        line = json.dumps([len(self._calls) - 1, method, arguments, options])
        print(line, file=self._process.stdin, flush=True)
        return call

    def call(self, method: str, *arguments: Any, **options: Any) -> Any:
        """Run a command, and return its result."""
        return self.start(method, *arguments, **options).result(TIMEOUT_SECONDS)

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Stop the process, and leave its connections open."""
        self._process.send_signal(signal.SIGSTOP)
        try:
            os.waitpid(self._process.pid, os.WUNTRACED)
            yield
        finally:
            self._process.send_signal(signal.SIGCONT)

    def close(self) -> None:
        with self._process:
            self._process.kill()
            self._reader.join()

    def _read_outcomes(self) -> None:
        for number, result, error in map(json.loads, self._process.stdout):
            if error:
                self._calls[number].set_exception(CommandFailed(error))
            else:
                self._calls[number].set_result(result)
