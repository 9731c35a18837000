"""Local etcd and ZooKeeper servers, on loopback ports with temporary data directories."""

import signal
import socket
import subprocess
import tempfile
import time
import zipfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final, Protocol, Self

from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.server_stub.local import AnyMember, LocalCluster
from etcd_pinwheel.server_stub.local.ports import HOST, ReservedPorts

JAR: Final = Path("/usr/share/java/zookeeper.jar")
"""The JAR of Debian's ``zookeeper`` package. Its manifest lists all dependencies."""
MAIN: Final = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
DEFAULTS: Final = {"tickTime": 2000, "initLimit": 10, "syncLimit": 5}
"""The settings of ZooKeeper's sample configuration."""
START_SECONDS: Final = 60.0


def zookeeper_version() -> str:
    """Return the version that ZooKeeper's JAR declares."""
    with zipfile.ZipFile(JAR) as jar:
        properties = jar.read("META-INF/maven/org.apache.zookeeper/zookeeper/pom.properties")
    return properties.decode().partition("version=")[2].split()[0]


class Servers(Protocol):
    """A single server, or a three-server cluster with a leader."""

    @property
    def endpoints(self) -> Sequence[str]: ...
    def kill_leader(self) -> None: ...
    def pause_leader(self) -> None: ...
    def restore(self) -> None:
        """Start or resume the former leader, and wait until there is a leader."""
        ...


class EtcdServers:
    """A cluster of etcd or of the bundled server."""

    def __init__(self, cluster: LocalCluster) -> None:
        self._cluster = cluster
        self._faulted: AnyMember | None = None

    @property
    def endpoints(self) -> Sequence[str]:
        return self._cluster.endpoints

    def kill_leader(self) -> None:
        self._faulted = self._cluster.wait_for_leader()
        self._faulted.kill()

    def pause_leader(self) -> None:
        self._faulted = self._cluster.wait_for_leader()
        self._faulted.pause()

    def restore(self) -> None:
        assert self._faulted is not None
        self._faulted.resume()
        self._cluster.start()
        self._cluster.wait_for_leader()


class ZooKeeperServer:
    """One ZooKeeper server process."""

    def __init__(self, folder: Path, port: int, ensemble: Mapping[int, str], number: int) -> None:
        self.port = port
        settings = {**DEFAULTS, "dataDir": folder, "clientPortAddress": HOST, "clientPort": port}
        settings |= {"admin.enableServer": "false", "4lw.commands.whitelist": "srvr"}
        if len(ensemble) > 1:
            settings |= {f"server.{each}": address for each, address in ensemble.items()}
        (folder / "myid").write_text(str(number))
        self._configuration = folder / "zoo.cfg"
        self._configuration.write_text("".join(f"{k}={v}\n" for k, v in settings.items()))
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        if self._process is None:
            self._process = subprocess.Popen(
                ["java", "-cp", JAR, MAIN, self._configuration],
                stdout=subprocess.DEVNULL,
                stderr=subprocess.DEVNULL,
            )

    def kill(self) -> None:
        if self._process is not None:
            self._process.kill()
            self._process.wait()
        self._process = None

    def send(self, number: signal.Signals) -> None:
        if self._process is not None:
            self._process.send_signal(number)

    def mode(self) -> str:
        """Return ``leader``, ``follower`` or ``standalone``, or "" if the server is not serving."""
        try:
            with socket.create_connection((HOST, self.port), 1.0) as connection:
                connection.sendall(b"srvr")
                response = b"".join(iter(lambda: connection.recv(4096), b"")).decode()
        except OSError:
            return ""
        _, _, mode = response.partition("Mode: ")
        return mode.partition("\n")[0]


class ZooKeeperServers:
    """A standalone ZooKeeper server, or an ensemble of three."""

    def __init__(self, folder: Path, size: int) -> None:
        self._reserved = ReservedPorts(3 * size)
        ports = self._reserved.numbers
        ensemble = {
            number: f"{HOST}:{ports[size + number]}:{ports[2 * size + number]}"
            for number in range(size)
        }
        self._members = []
        for number in range(size):
            data_dir = folder / str(number)
            data_dir.mkdir()
            self._members.append(ZooKeeperServer(data_dir, ports[number], ensemble, number))
        self._faulted: ZooKeeperServer | None = None

    def __enter__(self) -> Self:
        try:
            self._start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for each in self._members:
            each.kill()
        self._reserved.release()

    @property
    def endpoints(self) -> Sequence[str]:
        return [f"{HOST}:{each.port}" for each in self._members]

    def kill_leader(self) -> None:
        self._faulted = self._leader()
        self._faulted.kill()

    def pause_leader(self) -> None:
        self._faulted = self._leader()
        self._faulted.send(signal.SIGSTOP)

    def restore(self) -> None:
        assert self._faulted is not None
        self._faulted.send(signal.SIGCONT)
        self._start()

    def _leader(self) -> ZooKeeperServer:
        deadline = time.monotonic() + START_SECONDS
        while True:
            for each in self._members:
                if each.mode() == "leader":
                    return each
            if time.monotonic() > deadline:
                raise TimeoutError(f"ZooKeeper has no leader after {START_SECONDS:g} s")
            time.sleep(0.1)

    def _start(self) -> None:
        """Start the stopped servers, and wait until all are serving."""
        for each in self._members:
            each.start()
        deadline = time.monotonic() + START_SECONDS
        while not all(each.mode() for each in self._members):
            if time.monotonic() > deadline:
                raise TimeoutError(f"ZooKeeper did not start serving within {START_SECONDS:g} s")
            time.sleep(0.1)


@contextmanager
def etcd(size: int) -> Iterator[Servers]:
    with LocalCluster(size=size, binary=etcd_binary()) as cluster:
        yield EtcdServers(cluster)


@contextmanager
def bundled(size: int) -> Iterator[Servers]:
    with LocalCluster(size=size, processes=True) as cluster:
        yield EtcdServers(cluster)


@contextmanager
def zookeeper(size: int) -> Iterator[Servers]:
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        yield stack.enter_context(ZooKeeperServers(Path(folder), size))
