"""A shell that runs a page's commands as a user would."""

import math
import os
import shlex
import signal
import subprocess
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http.client import IncompleteRead
from pathlib import Path

from etcd_pinwheel.server_stub.local.ports import ReservedPorts
from tests.support.waiting import eventually

WAIT_SECONDS = 60.0
_DIRECT = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def get(address: str, path: str = "/", timeout: float = WAIT_SECONDS) -> tuple[int, str]:
    """Return the HTTP status and body. The status is 0 if the server does not respond."""
    try:
        with _DIRECT.open(f"http://{address}{path}", timeout=timeout) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as refusal:
        with refusal:
            return refusal.code, refusal.read().decode()
    except OSError, IncompleteRead:  # a reloader may end the server during its response
        return 0, ""


class Shell:
    """A working directory, with the tests' programs on the ``PATH`` and etcd's address set."""

    def __init__(self, folder: Path, endpoint: str) -> None:
        self.folder = folder
        self.environ = {
            **os.environ,
            "PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}",
            "HOME": str(folder),  # gunicorn and IPython store files there
            "ETCD_PINWHEEL_ENDPOINTS": endpoint,
            "ETCD_PINWHEEL_TRANSPORT": "http2",  # the default; grpcio has other rules for forks
            "PYTHONUNBUFFERED": "1",
            "PYTHONWARNINGS": "always::ResourceWarning:etcd_pinwheel",
        }

    @property
    def log(self) -> str:
        """The output of the started programs."""
        return (self.folder / "log").read_text()

    def run(self, command: str, **environ: str) -> str:
        """Run a command that must succeed without warnings, and return its output."""
        ran = subprocess.run(
            ["sh", "-c", command],
            cwd=self.folder,
            env=self.environ | environ,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=WAIT_SECONDS,
            check=False,
        )
        assert (ran.stderr, ran.returncode) == ("", 0)
        return ran.stdout

    @contextmanager
    def start(self, command: str) -> Iterator[subprocess.Popen[bytes]]:
        """Start a program in a new process group, and stop the whole group afterward."""
        with (
            (self.folder / "log").open("a") as log,
            subprocess.Popen(
                shlex.split(command),
                cwd=self.folder,
                env=self.environ,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            ) as process,
        ):
            try:
                yield process
            finally:
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                print(self.log)  # shown if the test fails

    @contextmanager
    def serve(self, command: str) -> Iterator[tuple[subprocess.Popen[bytes], str]]:
        """Start a web server on a free port instead of 8000, and yield it with its address."""
        ports = ReservedPorts(1)
        address = f"127.0.0.1:{ports.numbers[0]}"
        try:
            with self.start(command.replace("8000", str(ports.numbers[0]))) as process:
                eventually(lambda: get(address, "/missing")[0] != 0, WAIT_SECONDS)
                yield process, address
        finally:
            ports.release()

    def save_until(self, name: str, old: str, new: str, reloaded: Callable[[], bool]) -> None:
        """Edit a file, and keep saving it until the reloader, which may be starting, notices."""
        file = self.folder / name
        changed = file.read_text().replace(old, new)
        saved_at = -math.inf

        def save_and_check() -> bool:
            nonlocal saved_at
            if time.monotonic() - saved_at > WAIT_SECONDS / 20:  # each save restarts the reload
                file.write_text(changed)
                saved_at = time.monotonic()
            return reloaded()

        eventually(save_and_check, WAIT_SECONDS, message=f"{name} was not reloaded")

    def assert_no_complaints(self) -> None:
        """Assert that no program has logged an exception or a Python warning."""
        assert "Traceback" not in self.log
        assert "Warning: " not in self.log.replace(
            "SecurityWarning: ", ""
        )  # Celery's warning about running as root


def stop(process: subprocess.Popen[bytes], number: int = signal.SIGTERM) -> int:
    """Send a signal, and return the exit code."""
    process.send_signal(number)
    return process.wait(WAIT_SECONDS)
