"""The parent's handle on a worker process."""

import subprocess
import sys
import threading
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from ...server_stub import system
from .clients import ClientSpec
from .job import AUDIT, BEGIN, DONE, READY, STOP, TRACEBACK_FILE, Job
from .recording import Recording

START_SECONDS: Final = 60.0
START_SECONDS_PER_CLIENT: Final = 0.5
GRACE_SECONDS: Final = 25.0
"""A worker that overruns its load and the last request's timeout by this much is killed."""
AUDIT_SECONDS: Final = 60.0
# -P keeps the working directory off sys.path, where a file could shadow a library. The parent
# has shown the warnings about settings, which must not pass for the reason of a failure.
_OPTIONS: Final = ("-P", "-Wignore::FutureWarning")
_COMMAND: Final = (sys.executable, *_OPTIONS, "-m", f"{__package__}.worker_main")


class WorkerFailed(Exception):
    """A client could not be measured."""

    def __init__(self, reason: str, traceback: str = "") -> None:
        super().__init__(reason)
        self.traceback = traceback


class WorkerProcess:
    """A running worker.

    A worker that fails must not end the run for the others, so only :meth:`recording` raises.
    """

    def __init__(self, client: ClientSpec, job: Job, directory: Path) -> None:
        self.client = client
        self.job = replace(job, recording=str(directory / "recording.json"))
        self._failure = ""
        self._stderr = directory / "stderr"
        self.job.save(directory / "job.json")
        with self._stderr.open("w") as stderr:
            self._process = subprocess.Popen(
                [*(client.command or _COMMAND), str(directory / "job.json")],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=stderr,
                text=True,
            )

    def wait_until_ready(self) -> None:
        seconds = START_SECONDS + START_SECONDS_PER_CLIENT * (self.job.clients - 1)
        self._expect(READY, seconds, "while connecting")

    def begin(self, at: float) -> None:
        """Start the load at a time on the monotonic clock."""
        self._send(f"{BEGIN} {at!r}")

    def stop(self) -> None:
        """End the load early."""
        self._send(STOP)

    def wait_until_done(self) -> None:
        """Wait until the last request has finished."""
        seconds = self.job.seconds + self.client.timeout_seconds + GRACE_SECONDS
        self._expect(DONE, seconds, "under load")

    def audit(self) -> None:
        """Let the worker read its keys back, now that all members are healthy."""
        self._send(AUDIT)

    def recording(self) -> Recording:
        """Wait for the worker to exit, and return its recording. Raises WorkerFailed."""
        try:
            if code := self._process.wait(AUDIT_SECONDS):
                self._fail(f"exited with code {code}")
        except subprocess.TimeoutExpired:
            self._fail("hung during the audit")
        if self._failure:
            path = self._stderr.with_name(TRACEBACK_FILE)
            raise WorkerFailed(self._failure, path.read_text("utf-8") if path.exists() else "")
        return Recording.load(Path(self.job.recording))

    def close(self) -> None:
        """Kill the worker if it is still running."""
        system.kill(self._process)
        for stream in (self._process.stdin, self._process.stdout):
            if stream is not None:
                with suppress(OSError):
                    stream.close()

    def _send(self, line: str) -> None:
        assert self._process.stdin is not None
        try:
            self._process.stdin.write(line + "\n")
            self._process.stdin.flush()
        except OSError:
            self._fail("exited early")

    def _expect(self, word: str, seconds: float, when: str) -> None:
        assert self._process.stdout is not None
        hung = threading.Event()

        def kill() -> None:
            hung.set()
            self._process.kill()

        watchdog = threading.Timer(seconds, kill)
        watchdog.daemon = True
        watchdog.start()
        try:
            line = self._process.stdout.readline().strip()
        finally:
            watchdog.cancel()
        if line != word:
            self._fail(f"{'hung' if hung.is_set() else 'exited'} {when}")

    def _fail(self, what: str) -> None:
        if self._failure:
            return
        system.kill(self._process)
        lines = self._stderr.read_text(errors="replace").strip().splitlines()
        self._failure = f"the client {what}" + (f": {lines[-1]}" if lines else "")
