"""The servers under test: local processes with temporary data directories."""

import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass

import psutil  # type: ignore[import-untyped]

from benchmarks.client.throughput.contenders import stop
from benchmarks.support.real_etcd import etcd_binary
from benchmarks.support.report import ROOT
from etcd_pinwheel.server_stub.local import LocalMember

ETCD, BUNDLED, ECHO = "etcd", "etcd-pinwheel", "grpc.aio echo"


@dataclass(frozen=True, slots=True)
class Server:
    """A running server process."""

    name: str
    target: str
    """``host:port``."""
    process: psutil.Process

    def cpu_seconds(self) -> float:
        """Return the user and system time of all threads so far."""
        times = self.process.cpu_times()
        return float(times.user + times.system)


def machine_cpu_seconds() -> float:
    """Return the total CPU time of all cores since boot."""
    times = psutil.cpu_times()
    return float(sum(times) - times.idle - getattr(times, "iowait", 0.0))


@contextmanager
def etcd() -> Iterator[Server]:
    """Run a single etcd member."""
    with LocalMember(binary=etcd_binary()) as member:
        yield Server(ETCD, member.endpoint, psutil.Process(member.pid))


@contextmanager
def bundled() -> Iterator[Server]:
    """Run a single member of the bundled server."""
    with LocalMember() as member:
        yield Server(BUNDLED, member.endpoint, psutil.Process(member.pid))


@contextmanager
def echo() -> Iterator[Server]:
    """Run the grpc.aio server for empty calls."""
    process = subprocess.Popen(
        [sys.executable, "-m", "benchmarks.client.throughput.echo"],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
        cwd=ROOT,
    )
    try:
        assert process.stdout is not None
        port = int(process.stdout.readline())
        yield Server(ECHO, f"127.0.0.1:{port}", psutil.Process(process.pid))
    finally:
        stop(process)


START: dict[str, Callable[[], AbstractContextManager[Server]]] = {
    ETCD: etcd,
    BUNDLED: bundled,
    ECHO: echo,
}
