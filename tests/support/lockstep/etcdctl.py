"""etcdctl, run with the same arguments against both servers."""

import json
import os
import re
import signal
import subprocess
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from .comparison import Delta, between
from .differences import Excuses
from .pair import Disagreement, Pair
from .remote import Remote
from .servers import BINARIES

ETCDCTL = str(BINARIES / "etcdctl")
COMMAND_SECONDS = 30.0
ENVIRONMENT = {k: v for k, v in os.environ.items() if not k.startswith(("ETCD_", "ETCDCTL_"))}

MASKS = (
    # Values that differ in every run: durations, ids chosen by the server, remaining times.
    (re.compile(r"took (= )?[\d.]+[µnm]?s"), r"took \1SOME"),
    (re.compile(r"remaining\(\d+s\)"), "remaining(SOME)"),
    (re.compile(r"(?:(?<= ) +)?\b[0-9a-f]{13,16}\b"), "ID"),  # padded if it begins with zeros
    (re.compile(r'("(?:ID|id|Lease|lease)" ?: ?)\d{15,}'), r"\1ID"),
    (re.compile(r'("(?:TTL|ttl)" ?: ?)\d+'), r"\1SOME"),
    (re.compile(r"\d{4}-\d\d-\d\dT[\d:.]+Z?(\+\d+)?"), "TIME"),
)
MASKED_JSON = {"took", "dbSize", "dbSizeInUse", "raftIndex", "raftAppliedIndex"}


def timeout_flags(words: Sequence[str]) -> tuple[str, ...]:
    """Return generous timeout flags, unless the command already sets a timeout.

    A busy machine can exceed the defaults, which are 2 s to connect and 5 s for the command.
    """
    if any(word.startswith(("--dial-timeout", "--command-timeout")) for word in words):
        return ()
    if "snapshot" in words:  # has no command timeout by default
        return ("--dial-timeout=20s",)
    return ("--dial-timeout=20s", "--command-timeout=20s")


def run_one(
    side: Remote,
    *words: str,
    stdin: str = "",
    binary: str = ETCDCTL,
    timeout_seconds: float = COMMAND_SECONDS,
) -> subprocess.CompletedProcess[str]:
    """Run etcdctl against one server. ``binary`` selects another release."""
    return subprocess.run(
        [binary, "--endpoints", side.endpoint, *timeout_flags(words), *words],
        input=stdin,
        capture_output=True,
        text=True,
        errors="surrogateescape",  # -w protobuf
        timeout=timeout_seconds,
        env=ENVIRONMENT,
        check=False,
    )


def masked_output(side: Remote, ended: subprocess.CompletedProcess[str]) -> str:
    """Return the output of a command without values that differ in every run."""
    lines = [f"exit {ended.returncode}", *ended.stdout.splitlines()]
    lines += [line for line in ended.stderr.splitlines() if not line.startswith('{"level"')]
    text = "\n".join(lines).replace(side.endpoint, "ENDPOINT")
    for pattern, word in MASKS:
        text = pattern.sub(word, text)
    return text


class Ctl:
    """Runs commands against both servers and compares their output."""

    def __init__(self, pair: Pair) -> None:
        self.pair = pair

    def __call__(self, *words: str, stdin: str = "") -> str:
        """Run a command on both; return the common output."""
        return self.each(lambda _side: words, stdin=stdin)

    def each(self, words: Callable[[Remote], tuple[str, ...]], stdin: str = "") -> str:
        """Run a command whose arguments depend on the server, such as ids of leases."""
        etcd, bundled = self.pair.on_each(
            lambda side: masked_output(side, run_one(side, *words(side), stdin=stdin))
        )
        if etcd != bundled:
            command = "etcdctl " + " ".join(words(self.pair.bundled))
            raise Disagreement(f"{command}\n--- etcd\n{etcd}\n--- bundled\n{bundled}", [])
        return str(etcd)

    def json(self, *words: str) -> Any:
        """Run a command with JSON output on both; return etcd's."""
        etcd, bundled = self.pair.on_each(lambda side: self._json_of(side, words))
        left = unexplained_json(self.pair.excuses, etcd, bundled)
        if left:
            raise Disagreement(f"etcdctl {' '.join(words)} -w json", left)
        return etcd

    def _json_of(self, side: Remote, words: tuple[str, ...]) -> Any:
        ended = run_one(side, *words, "-w", "json")
        assert ended.returncode == 0, (side.name, ended)
        return _masked(json.loads(ended.stdout.replace(side.endpoint, "ENDPOINT")))


def unexplained_json(excuses: Excuses, etcd: Any, bundled: Any) -> list[Delta]:
    return list(excuses.unexplained("etcdctl", between(etcd, bundled)))


def _masked(value: Any) -> Any:
    if isinstance(value, list):
        return [_masked(each) for each in value]
    if isinstance(value, dict):
        return {k: "some" if k in MASKED_JSON and v else _masked(v) for k, v in value.items()}
    return value


class Background:
    """A long-running etcdctl, such as a watch, or another ``program``; call ``stop`` at the end."""

    def __init__(self, side: Remote, *words: str, program: Sequence[str] = (ETCDCTL,)) -> None:
        self._process = subprocess.Popen(
            [*program, "--endpoints", side.endpoint, *words],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            env=ENVIRONMENT,
        )
        self._lines: list[str] = []
        self._changed = threading.Condition()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def _read(self) -> None:
        assert self._process.stdout is not None
        for line in self._process.stdout:
            with self._changed:
                self._lines.append(line.rstrip("\n"))
                self._changed.notify_all()
        with self._changed:
            self._changed.notify_all()

    def send_line(self, text: str) -> None:
        """Send a line to its input."""
        assert self._process.stdin is not None
        self._process.stdin.write(text + "\n")
        self._process.stdin.flush()

    def lines(self, count: int) -> list[str]:
        """Wait for `count` lines; return all lines."""
        return self.until(lambda lines: len(lines) >= count)

    def until(
        self, enough: Callable[[list[str]], object], timeout_seconds: float = COMMAND_SECONDS
    ) -> list[str]:
        """Wait until `enough` is true or the timeout; return all lines."""
        with self._changed:
            self._changed.wait_for(lambda: enough(self._lines), timeout_seconds)
            return list(self._lines)

    def interrupt(self) -> None:
        """Send SIGINT, as Ctrl-C does."""
        self._process.send_signal(signal.SIGINT)

    def wait(self, timeout_seconds: float = COMMAND_SECONDS) -> int:
        """Wait until it has ended and all its output has been read; return its exit code."""
        code = self._process.wait(timeout_seconds)
        self._reader.join(COMMAND_SECONDS)
        return code

    def stop(self) -> None:
        self._process.kill()
        self._process.wait()
        self._reader.join()
        for pipe in (self._process.stdin, self._process.stdout):
            if pipe is not None:
                pipe.close()


def snapshot_to(side: Remote, directory: Path) -> Path:
    """Save a snapshot of one server with etcdctl, which checks its size and digest."""
    path = directory / f"{side.name}.db"
    ended = run_one(side, "snapshot", "save", str(path))
    assert ended.returncode == 0, ended
    return path
