"""The interface of a local member, in its own process or in this one."""

from __future__ import annotations

import shutil
import tempfile
import weakref
from abc import abstractmethod
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final, Self, TypedDict, Unpack

from .calls import Login, MemberStatus, status_of
from .errors import LocalMemberError
from .ports import HOST, ReservedPorts
from .startable import Startable

READY_SECONDS: Final = 30.0
STOP_SECONDS: Final = 20.0
STATUS_SECONDS: Final = 2.0


class Place(TypedDict, total=False):
    """A member's name, directory, ports and cluster. Everything is optional."""

    name: str
    data_dir: Path | str | None
    """None: a temporary directory, which is removed at the end. A given one is kept."""
    ports: ReservedPorts | tuple[int, int] | None
    """The client port and the peer port; None: free ones. Reserved ones are released at the end."""
    cluster: str | None
    """``--initial-cluster``; None: a cluster of this member only."""
    cluster_state: str
    """``--initial-cluster-state``: ``new`` or ``existing``."""
    client_scheme: str
    peer_scheme: str
    advertised_peer_url: str | None
    """The peer URL for the other members, if it differs from the one it listens on."""


class AnyMember(Startable):
    """One member with its ports and directory. Not thread-safe.

    A context manager that starts it on entry. ``flags`` are etcd's, and override those set here.
    """

    def __init__(self, *flags: str, **place: Unpack[Place]) -> None:
        _refuse_unknown(type(self).__name__, flags, place)
        self.name = place.get("name", "default")
        self.flags = flags
        ports = place.get("ports") or ReservedPorts(2)
        self._reserved = ports if isinstance(ports, ReservedPorts) else None
        self.client_port, self.peer_port = ports if isinstance(ports, tuple) else ports.numbers
        self._cluster = place.get("cluster")
        self._cluster_state = place.get("cluster_state", "new")
        self._client_scheme = place.get("client_scheme", "http")
        self._peer_scheme = place.get("peer_scheme", "http")
        self._advertised_peer_url = place.get("advertised_peer_url")
        self._login: Login | None = None
        self._remove_directory: Callable[[], object] | None = None
        data_dir = place.get("data_dir")
        self.data_dir = Path(data_dir) if data_dir else self._new_directory()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name} at {self.endpoint}>"

    # State

    @property
    def endpoint(self) -> str:
        """Where clients reach it, as host:port."""
        return f"{HOST}:{self.client_port}"

    @property
    def client_url(self) -> str:
        """Where clients reach it, as a URL."""
        return f"{self._client_scheme}://{self.endpoint}"

    @property
    def listen_peer_url(self) -> str:
        """Where it listens for other members."""
        return f"{self._peer_scheme}://{HOST}:{self.peer_port}"

    @property
    def peer_url(self) -> str:
        """Where other members reach it."""
        return self._advertised_peer_url or self.listen_peer_url

    @property
    @abstractmethod
    def is_alive(self) -> bool:
        """Whether it is running; also True while it is paused."""

    @property
    @abstractmethod
    def output(self) -> str:
        """The last lines of its output."""

    def status(self, timeout_seconds: float = STATUS_SECONDS) -> MemberStatus:
        """Return its view of the cluster; raises ``CallFailed``."""
        return status_of(self.endpoint, timeout_seconds, self._login)

    def log_in(self, username: str, password: str) -> None:
        """Ask for its status as this user, for a member with authentication on."""
        self._login = Login(username, password)

    # Starting and stopping

    def start(self) -> Self:
        """Start it, and wait until it serves clients. Raises ``LocalMemberError``."""
        self.launch()
        self.wait_until_ready()
        return self

    @abstractmethod
    def launch(self) -> None:
        """Start it without waiting; see ``wait_until_ready``."""

    def wait_until_ready(self, timeout_seconds: float = READY_SECONDS) -> None:
        """Wait until it serves clients; otherwise kill it and raise ``LocalMemberError``."""
        if not self.is_ready_in(timeout_seconds):
            raise self.given_up(f"was not ready in {timeout_seconds} s")

    @abstractmethod
    def is_ready_in(self, timeout_seconds: float) -> bool:
        """Wait until it serves clients; return False if it has ended or the time is over."""

    @abstractmethod
    def given_up(self, reason: str) -> LocalMemberError:
        """Kill it, and return the error to raise: with ``reason``, or why it ended before."""

    @abstractmethod
    def kill(self) -> None:
        """Kill it, as by SIGKILL. Does nothing if it is not running."""

    @abstractmethod
    def stop(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Stop it gracefully; return the exit code.

        If it takes longer than ``timeout_seconds``, kills it and raises ``LocalMemberError``.
        """

    @abstractmethod
    def wait(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Wait until it ends; return the exit code.

        Raises ``LocalMemberError`` if it takes longer than ``timeout_seconds``.
        """

    @abstractmethod
    def pause(self) -> None:
        """Pause it: it keeps its ports and connections, and does nothing."""

    @abstractmethod
    def resume(self) -> None:
        """Continue after ``pause``."""

    def restart(self) -> Self:
        """Stop it if it is running, and start it again with the same ports and directory."""
        if self.is_alive:
            self.stop()
        return self.start()

    def close(self) -> None:
        """Kill it, release its ports, and remove its directory if it is a temporary one."""
        try:
            self.kill()
        finally:
            if self._reserved is not None:
                self._reserved.release()
            if self._remove_directory is not None:
                self._remove_directory()

    # For subclasses

    def command_line(self) -> Sequence[str]:
        """Return the flags it is started with."""
        return (
            f"--name={self.name}",
            f"--data-dir={self.data_dir / 'data'}",
            f"--listen-client-urls={self.client_url}",
            f"--advertise-client-urls={self.client_url}",
            f"--listen-peer-urls={self.listen_peer_url}",
            f"--initial-advertise-peer-urls={self.peer_url}",
            f"--initial-cluster={self._cluster or f'{self.name}={self.peer_url}'}",
            f"--initial-cluster-state={self._cluster_state}",
            *self.flags,
        )

    def _new_directory(self) -> Path:
        """Create a directory that is removed at the end, also if ``close`` is never called."""
        directory = Path(tempfile.mkdtemp(prefix="etcd-pinwheel-"))
        self._remove_directory = weakref.finalize(
            self, shutil.rmtree, directory, ignore_errors=True
        )
        return directory

    def _change_ports(self) -> None:
        """Reserve other ports. Only possible before other members know the old ones."""
        assert self._reserved is not None
        self._reserved.release()
        self._reserved = ReservedPorts(2)
        self.client_port, self.peer_port = self._reserved.numbers


def _refuse_unknown(kind: str, flags: Sequence[object], place: Place) -> None:
    """Raise ``TypeError`` for unknown arguments, which nothing else checks at run time."""
    for name in place.keys() - Place.__annotations__.keys():
        known = ", ".join(sorted(Place.__annotations__))
        raise TypeError(
            f"{kind}() has no argument {name!r}: it accepts etcd's flags, as"
            f" '--{name.replace('_', '-')}=...', and {known}"
        )
    for flag in flags:
        if not isinstance(flag, str):
            raise TypeError(f"{kind}() accepts etcd's flags as strings, not {flag!r}")
