"""The clients under test and their worker processes."""

import json
import subprocess
import sys
import tempfile
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from benchmarks.support import third_party_clients
from benchmarks.support.real_etcd import BUILT
from benchmarks.support.report import ROOT
from benchmarks.support.third_party_clients import Peer

WORKER = Path(__file__).with_name("worker.py")
DEFAULT_POLICY = "health_aware"
GRACE_SECONDS = 30.0
"""Grace period after a measurement before a worker counts as hung."""


@dataclass(frozen=True, slots=True)
class Contender:
    """A client to measure, or one of the references ``bare`` and ``wire``."""

    name: str
    """The name in ``worker.py``. For etcd-pinwheel, it is ``name:policy:transport``."""
    title: str
    """The name in tables."""
    peer: Peer | None = None
    """A third-party client, which has a separate environment."""
    script: Path = WORKER

    def under(self, policy: str, transport: str = "http2") -> Contender:
        """Return this etcd-pinwheel client with another policy and transport."""
        client = self.title.partition(",")[0]
        title = f"{client}, {policy}" + (", grpcio transport" if transport == "grpcio" else "")
        return Contender(f"{self.name.partition(':')[0]}:{policy}:{transport}", title)

    def command(self, target: str) -> list[str]:
        """Return the command that starts the worker. Raises ``PeerUnavailable``."""
        if self is WIRE:
            return [sys.executable, "-m", "benchmarks.client.throughput.wire", target]
        if self.script.suffix == ".go":
            return [str(third_party_clients.go_program(self.script)), target]
        python = third_party_clients.interpreter(self.peer) if self.peer else Path(sys.executable)
        # Without -P, the modules next to worker.py would shadow the libraries it imports
        name, *settings = self.name.split(":")
        return [str(python), "-P", str(self.script), name, target, *settings]


BARE = Contender("bare", "grpcio stub")
PINWHEEL = Contender("pinwheel", "Client").under("round_robin")
BARE_AIO = Contender("bare-aio", "grpc.aio stub")
PINWHEEL_AIO = Contender("pinwheel-aio", "AsyncClient").under("round_robin")
WIRE = Contender("wire", "raw-frame generator")
GO = Contender("clientv3", f"Go clientv3 {BUILT['3.7']}", script=WORKER.with_name("clientv3.go"))
"""etcd's official client. Its callers are goroutines, so both runtimes are compared with it."""


def third_party(name: str, peer: Peer) -> Contender:
    """Return another project's client, titled with its exact package and version."""
    return Contender(name, peer.requirements[0], peer)


@dataclass(frozen=True, slots=True)
class Runtime:
    """Clients that use threads, or asyncio, and are compared with the same bare stub."""

    name: str
    bare: Contender
    pinwheel: Contender
    others: tuple[Contender, ...]
    variants: tuple[Contender, ...] = ()
    """etcd-pinwheel with other policies or transports."""

    @property
    def contenders(self) -> tuple[Contender, ...]:
        return (self.bare, self.pinwheel, *self.variants, *self.others)

    @property
    def default(self) -> Contender:
        """etcd-pinwheel with its default policy and transport."""
        return self.pinwheel.under(DEFAULT_POLICY)


THREADS = Runtime(
    "threads",
    bare=BARE,
    pinwheel=PINWHEEL,
    variants=(PINWHEEL.under("health_aware"), PINWHEEL.under("round_robin", "grpcio")),
    others=(third_party("python-etcd3", third_party_clients.PYTHON_ETCD3),),
)
TASKS = Runtime(
    "asyncio",
    bare=BARE_AIO,
    pinwheel=PINWHEEL_AIO,
    variants=(PINWHEEL_AIO.under("health_aware"), PINWHEEL_AIO.under("round_robin", "grpcio")),
    others=(
        third_party("aetcd", third_party_clients.AETCD),
        third_party("etcd3aio", third_party_clients.ETCD3AIO),
        third_party("etcd-client-py", third_party_clients.ETCD_CLIENT_PY),
    ),
)


class WorkerFailed(Exception):
    """A worker failed to start, died or hung. The message has its last line of output."""


class Worker:
    """A client's process, connected to one server and waiting for turns."""

    def __init__(self, contender: Contender, process: subprocess.Popen[str], errors: Path) -> None:
        self.contender = contender
        self.releases: dict[str, str] = {}
        self._process = process
        self._errors = errors

    def turn(self, operation: str, callers: int, seconds: float, **more: object) -> dict[str, Any]:
        """Run one measurement, and return the fields of its tally. Raises ``WorkerFailed``."""
        assert self._process.stdin is not None
        line = json.dumps({"operation": operation, "callers": callers, "seconds": seconds, **more})
        try:
            self._process.stdin.write(line + "\n")
            self._process.stdin.flush()
        except OSError as error:
            raise self._failed() from error
        return self.receive(seconds)

    def receive(self, seconds: float) -> dict[str, Any]:
        """Return the worker's next message. A worker that hangs is killed."""
        assert self._process.stdout is not None
        watchdog = threading.Timer(seconds + GRACE_SECONDS, self._process.kill)
        watchdog.start()
        try:
            line = self._process.stdout.readline()
        finally:
            watchdog.cancel()
        if not line:
            raise self._failed()
        fields: dict[str, Any] = json.loads(line)
        return fields

    def _failed(self) -> WorkerFailed:
        self._process.kill()
        self._process.wait()
        lines = self._errors.read_text(errors="replace").strip().splitlines()
        return WorkerFailed(f"{self.contender.name}: {lines[-1] if lines else 'died or hung'}")


@contextmanager
def working(contender: Contender, target: str) -> Iterator[Worker]:
    """Start a worker, and stop it at the end of the block. Raises WorkerFailed, PeerUnavailable."""
    command = contender.command(target)
    with tempfile.NamedTemporaryFile(prefix="worker-", suffix=".log") as errors:
        process = subprocess.Popen(
            command,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=errors,
            text=True,
            cwd=ROOT,
        )
        try:
            worker = Worker(contender, process, Path(errors.name))
            worker.releases = worker.receive(GRACE_SECONDS)["releases"]
            yield worker
        finally:
            stop(process)


def stop(process: subprocess.Popen[str]) -> None:
    """Stop a worker by closing its stdin, or else kill it."""
    if process.stdin is not None:
        # The worker may have died with data still buffered for its stdin
        with suppress(OSError):
            process.stdin.close()
    try:
        process.wait(timeout=5.0)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
    if process.stdout is not None:
        process.stdout.close()
