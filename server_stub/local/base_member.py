"""The base class of subprocess and in-process members."""

import shutil
import tempfile
import weakref
from abc import abstractmethod
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final, Self, TypedDict, Unpack

from ...base import isolation
from .calls import Login, MemberStatus, status_of
from .certificates import ClientSettings
from .errors import LocalMemberError
from .ports import HOST, ReservedPorts
from .startable import Startable

READY_SECONDS: Final = 30.0
STOP_SECONDS: Final = 20.0
STATUS_SECONDS: Final = 2.0


class MemberSettings(TypedDict, total=False):
    """Optional settings for a member's name, data directory, ports and cluster."""

    name: str
    data_dir: Path | str | None
    """A directory that is kept on close. None creates a temporary directory."""
    ports: ReservedPorts | tuple[int, int] | None
    """The client port and the peer port. None picks free ports."""
    cluster: str | None
    """The value of ``--initial-cluster``. None starts a single-member cluster."""
    cluster_state: str
    """``--initial-cluster-state``: ``new`` or ``existing``."""
    client_scheme: str
    peer_scheme: str
    advertised_peer_url: str | None
    """The URL that peers dial, if it differs from the listen URL."""


class AnyMember(Startable):
    """A local member with its ports and data directory.

    Entering a ``with`` block starts the member, and leaving it closes the member. Instances are
    not thread-safe.

    Args:
        *flags: etcd flags such as ``"--max-txn-ops=10"``. They override the generated flags.
        **settings: Any of these optional settings:

            - ``name``: The member name. Defaults to ``"default"``.
            - ``data_dir``: A directory that is kept on close. Defaults to a temporary directory.
            - ``ports``: The client port and the peer port, as a tuple or as ``ReservedPorts``,
              which are released on close. Defaults to free ports.
            - ``cluster``: The value of ``--initial-cluster``. Defaults to this member alone.
            - ``cluster_state``: ``"new"`` (the default) or ``"existing"``.
            - ``client_scheme``, ``peer_scheme``: ``"http"`` (the default) or ``"https"``.
            - ``advertised_peer_url``: The URL that peers dial. Defaults to the listen URL.

    Raises:
        TypeError: A keyword argument is unknown, or a flag is not a string.
    """

    def __init__(self, *flags: str, **settings: Unpack[MemberSettings]) -> None:
        _check_arguments(type(self).__name__, flags, settings)
        self.name = settings.get("name", "default")
        self.flags = flags
        self.client_settings = ClientSettings()
        """The keyword arguments that a client needs for a member of ``LocalCluster(tls=True)``."""
        ports = settings.get("ports") or ReservedPorts(2)
        self._reserved = ports if isinstance(ports, ReservedPorts) else None
        self.client_port, self.peer_port = ports if isinstance(ports, tuple) else ports.numbers
        self._cluster = settings.get("cluster")
        self._cluster_state = settings.get("cluster_state", "new")
        self._client_scheme = settings.get("client_scheme", "http")
        self._peer_scheme = settings.get("peer_scheme", "http")
        self._advertised_peer_url = settings.get("advertised_peer_url")
        self._login: Login | None = None
        self._remove_directory: Callable[[], object] | None = None
        data_dir = settings.get("data_dir")
        self.data_dir = Path(data_dir) if data_dir else self._new_directory()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.name} at {self.endpoint}>"

    # State

    @property
    def endpoint(self) -> str:
        """The client address, as ``host:port``."""
        return f"{HOST}:{self.client_port}"

    @property
    def client_url(self) -> str:
        """The client address, as a URL."""
        return f"{self._client_scheme}://{self.endpoint}"

    @property
    def listen_peer_url(self) -> str:
        """The URL on which the member listens for peers."""
        return f"{self._peer_scheme}://{HOST}:{self.peer_port}"

    @property
    def peer_url(self) -> str:
        """The URL that peers dial."""
        return self._advertised_peer_url or self.listen_peer_url

    @property
    @abstractmethod
    def is_alive(self) -> bool:
        """Whether the member is running. A paused member counts as running."""

    @property
    @abstractmethod
    def output(self) -> str:
        """The last lines of the member's output."""

    def status(self, timeout_seconds: float = STATUS_SECONDS) -> MemberStatus:
        """Request the member's status.

        Args:
            timeout_seconds: The request timeout.

        Returns:
            The member's view of itself and of its cluster.

        Raises:
            CallFailed: The member rejected the request or did not respond.
        """
        return status_of(self.endpoint, timeout_seconds, self._login, self.client_settings)

    def log_in(self, username: str, password: str) -> None:
        """Set the credentials that ``status`` uses once authentication is enabled.

        Args:
            username: The name of an etcd user.
            password: The user's password.
        """
        self._login = Login(username, password)

    # Starting and stopping

    def start(self) -> Self:
        """Start the member and wait until it serves clients.

        Returns:
            The member itself.

        Raises:
            LocalMemberError: The member is already running, exited, or was not ready within 30 s.
        """
        self.launch()
        self.wait_until_ready()
        return self

    @abstractmethod
    def launch(self) -> None:
        """Start the member without waiting. Call ``wait_until_ready`` afterwards.

        Raises:
            LocalMemberError: The member is already running.
        """

    def wait_until_ready(self, timeout_seconds: float = READY_SECONDS) -> None:
        """Wait until the member serves clients, and kill it on timeout.

        Args:
            timeout_seconds: The maximum time to wait.

        Raises:
            LocalMemberError: The member was never started, exited, or was not ready in time.
        """
        if not self.is_ready_in(timeout_seconds):
            raise self.startup_error(f"was not ready within {timeout_seconds} s")
        isolation.allow(self.endpoint)  # until now, an explicit port could be another server's

    @abstractmethod
    def is_ready_in(self, timeout_seconds: float) -> bool:
        """Wait until the member serves clients, and leave it running on timeout.

        Args:
            timeout_seconds: The maximum time to wait.

        Returns:
            False if the member exited during startup or the timeout expired.

        Raises:
            LocalMemberError: The member was never started.
        """

    @abstractmethod
    def startup_error(self, reason: str) -> LocalMemberError:
        """Kill a member that did not become ready, and build the error for the caller to raise.

        Args:
            reason: The failure to report, unless the member has already exited.

        Returns:
            An error with ``reason``, or with the cause of the exit.
        """

    @abstractmethod
    def kill(self) -> None:
        """Kill the member without a graceful shutdown. Does nothing if it is not running."""

    @abstractmethod
    def stop(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Shut the member down gracefully, and kill it on timeout.

        Args:
            timeout_seconds: The maximum time to wait.

        Returns:
            The exit code.

        Raises:
            LocalMemberError: The member was never started, or did not exit in time.
        """

    @abstractmethod
    def wait(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Wait for the member to exit.

        Args:
            timeout_seconds: The maximum time to wait.

        Returns:
            The exit code.

        Raises:
            LocalMemberError: The member was never started, or did not exit in time.
        """

    @abstractmethod
    def pause(self) -> None:
        """Freeze the member, leaving its ports and connections open."""

    @abstractmethod
    def resume(self) -> None:
        """Resume a paused member."""

    def restart(self) -> Self:
        """Stop the member if it is running, and start it with the same ports and data.

        Returns:
            The member itself.

        Raises:
            LocalMemberError: The member failed to stop or to start.
        """
        if self.is_alive:
            self.stop()
        return self.start()

    def close(self) -> None:
        """Kill the member, release its ports and delete its temporary directory, if it has one."""
        try:
            self.kill()
        finally:
            if self._reserved is not None:
                self._reserved.release()
            if self._remove_directory is not None:
                self._remove_directory()

    # For subclasses

    def command_line(self) -> Sequence[str]:
        """Build the member's command line.

        Returns:
            The generated flags, followed by the constructor's ``flags``.
        """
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
        """Create a temporary directory that is deleted even if ``close`` is never called."""
        directory = Path(tempfile.mkdtemp(prefix="etcd-pinwheel-"))
        self._remove_directory = weakref.finalize(
            self, shutil.rmtree, directory, ignore_errors=True
        )
        return directory

    def _change_ports(self) -> None:
        """Reserve new ports. This is safe only while no peer knows the old ones."""
        assert self._reserved is not None
        self._reserved.release()
        self._reserved = ReservedPorts(2)
        self.client_port, self.peer_port = self._reserved.numbers


def _check_arguments(kind: str, flags: Sequence[object], settings: MemberSettings) -> None:
    """Raise ``TypeError`` for invalid arguments, because ``Unpack`` is not checked at run time."""
    for name in settings.keys() - MemberSettings.__annotations__.keys():
        known = ", ".join(sorted(MemberSettings.__annotations__))
        raise TypeError(
            f"{kind}() got an unexpected keyword argument {name!r}; pass etcd flags as strings such"
            f" as '--{name.replace('_', '-')}=...', or use one of: {known}"
        )
    for flag in flags:
        if not isinstance(flag, str):
            raise TypeError(f"{kind}() flags must be strings; got {flag!r}")
