"""A simulated host that runs the bundled server."""

import asyncio
import logging
import shutil
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from typing import Any, Final, Self

from ... import server_stub
from ...base import environment
from ..extras import how_to_install
from ..local.base_member import READY_SECONDS, STOP_SECONDS
from ..local.errors import LocalMemberError
from ..local.in_process_member import GRACE_SECONDS
from ..metering import METER
from ..race import completes
from .blocking import blocks_in_threads
from .capacity import Capacity, check_capacity
from .host import SimulatedHost, check_seconds
from .meter import MemberMeter, Received
from .network_loop import NetworkLoop
from .process import HostProcess
lazy from ..config import FlagError, Settings, parse
lazy from ..config.restore_command import RestoreRequest
lazy from ..member.member import Member
lazy from ..member.restore import RestoreError, restore
lazy from ..process import EXPECTED_ERRORS
lazy from ..server import Server

CLIENT_PORT: Final = 2379
PEER_PORT: Final = 2380


class SimulatedMember(SimulatedHost):
    """A member of a simulated cluster.

    Methods that take virtual time are coroutines in async code, and block on a simulated thread.
    """

    def __init__(
        self,
        loop: NetworkLoop,
        name: str,
        directory: Path,
        flags: Sequence[str],
        capacity: Capacity | None = None,
    ) -> None:
        super().__init__(loop, name)
        self.endpoint = f"{self.address}:{CLIENT_PORT}"
        """The client address, as ``host:port``."""
        self.client_url = f"http://{self.endpoint}"
        """The client address, as a URL."""
        self.peer_url = f"http://{self.address}:{PEER_PORT}"
        """The URL that peers dial."""
        self.client_settings: dict[str, Any] = {}
        """Always empty. It lets a fixture work with both kinds of member."""
        self.id = 0
        """The member ID, or 0 before the first start."""
        self.output = ""
        """The error that stopped the member, if any. Its logs go to ``logging``."""
        self._flags = flags
        self._meter = MemberMeter(self._process, capacity)
        self._directory = directory / name
        self._cluster_flags: Sequence[str] = ()
        self._is_standalone = self._must_wipe = False
        self._run: asyncio.Task[None] | None = None
        self._ready, self._stopping = asyncio.Event(), asyncio.Event()
        self._serving: Member | None = None

    @property
    def is_alive(self) -> bool:
        """Whether the member is starting or running. A paused member counts as running."""
        return self._run is not None and not self._process.is_killed

    @property
    def is_ready(self) -> bool:
        """Whether the member is running, and has begun to serve clients."""
        return self.is_alive and self._ready.is_set()

    @blocks_in_threads
    async def start(self) -> Self:
        """Start the member and wait until it serves clients, which requires a quorum.

        Returns:
            The member itself.

        Raises:
            LocalMemberError: The member is already running, exited, or was not ready within 30 s.
        """
        self.launch()
        await self.wait_until_ready()
        return self

    def launch(self) -> None:
        """Start the member without waiting.

        Raises:
            LocalMemberError: The member is already running, or a flag is invalid.
        """
        if self.is_alive:
            raise LocalMemberError(f"member {self.name} is already running")
        settings = self._settings()
        if self._run is not None:
            self._record("fault", "start")
        self._process = process = self._new_process()
        self._meter.start(process)
        self._ready, self._stopping, self.output = asyncio.Event(), asyncio.Event(), ""
        main = self._main(process, settings, self._run, self._stopping)
        self._run = self._loop.create_task(main, context=process.new_context())

    @blocks_in_threads
    async def wait_until_ready(self, timeout_seconds: float = READY_SECONDS) -> None:
        """Wait until the member serves clients, and kill it on timeout.

        Args:
            timeout_seconds: The maximum time to wait.

        Raises:
            LocalMemberError: The member was never started, exited, or was not ready in time.
        """
        ended = asyncio.wait([self._started()], timeout=timeout_seconds)
        await completes(self._ready.wait(), before=ended)
        if not self.is_alive:
            raise LocalMemberError(f"member {self.name} exited: {self.output or 'it was stopped'}")
        if not self._ready.is_set():
            self.kill()
            raise LocalMemberError(
                f"member {self.name} was not ready within {timeout_seconds} s; it needs a quorum,"
                " so start several members with cluster.start()"
            )

    def kill(self) -> None:
        """Kill the member, as SIGKILL would. Does nothing if it is not running."""
        if self.is_alive:
            self._record("fault", "kill")
            self._serving = None
            self._process.kill()
            self._stopping.set()
            self._process.resume()  # it has to release its files

    @blocks_in_threads
    async def stop(self, timeout_seconds: float = STOP_SECONDS) -> int:
        """Shut the member down gracefully, as SIGTERM would, and kill it on timeout.

        Args:
            timeout_seconds: The maximum time to wait.

        Returns:
            0 after a clean shutdown, or 1 if the member failed.

        Raises:
            LocalMemberError: The member was never started, or did not stop in time.
        """
        run = self._started()
        if self.is_alive:
            self._record("fault", "stop")
        self._stopping.set()
        await asyncio.wait([run], timeout=timeout_seconds)
        if not run.done():
            self.kill()
            raise LocalMemberError(f"member {self.name} did not stop within {timeout_seconds} s")
        return int(bool(self.output))

    @blocks_in_threads
    async def restart(self) -> Self:
        """Stop the member if it is running, and start it with the same address and data.

        Returns:
            The member itself.

        Raises:
            LocalMemberError: The member failed to stop or to start.
        """
        if self.is_alive:
            await self.stop()
        return await self.start()

    def pause(self) -> None:
        """Freeze the member, as SIGSTOP would. Does nothing if it is not running."""
        if self.is_alive:
            super().pause()

    def slow_disk(self, seconds: float) -> None:
        """Delay each fsync of the write-ahead log, including one that is in progress.

        Args:
            seconds: The added time. 0 removes it.

        Raises:
            ValueError: ``seconds`` is negative or not finite.
        """
        check_seconds(seconds)
        self._record("fault", "slow_disk", seconds=seconds)
        self._disk.set_delay(seconds)

    def set_capacity(self, capacity: Capacity | None) -> None:
        """Change the member's CPU, for example to slow it down. The change outlasts a restart.

        Args:
            capacity: The new capacity. With None, further work takes no time.

        Raises:
            TypeError: ``capacity`` has another type.
        """
        check_capacity(capacity)
        shown = {"cores": capacity.cores, "slowdown": capacity.slowdown} if capacity else {}
        self._record("fault", "set_capacity", **shown)
        self._meter.set_capacity(capacity)

    def received(self, sender: SimulatedHost | None = None) -> Received:
        """Count the connections and RPCs that the member has received, across its restarts.

        A paused member receives nothing until it resumes.

        Args:
            sender: The host to count, which may be a load balancer. None stands for all.

        Returns:
            The counts so far.

        Raises:
            TypeError: The sender is not a host.
        """
        if not isinstance(sender, SimulatedHost | None):
            raise TypeError(f"sender must be a simulated host or None; got {sender!r}")
        meter = self._meter
        return Received() + (meter.by_address[sender.address] if sender else meter.total)

    def wipe(self, *, standalone: bool = False) -> None:
        """Kill the member and delete its data. Only ``cluster.replace`` lets it rejoin.

        Args:
            standalone: Make the next start create a single-member cluster at the same address,
                as a member does that has lost its flags too.
        """
        self.kill()
        self._record("fault", "wipe")
        self._must_wipe = True
        if standalone:
            self._configure([self], "new", token="standalone")
            self._is_standalone = True

    def _configure(self, members: Sequence[SimulatedMember], state: str, token: str = "") -> None:
        """Choose the cluster that the member creates or joins when it starts without data."""
        self._is_standalone = False
        self._cluster_flags = (
            "--initial-cluster=" + ",".join(f"{each.name}={each.peer_url}" for each in members),
            f"--initial-cluster-state={state}",
            f"--initial-cluster-token={token or 'etcd-cluster'}",
        )

    def _settings(self) -> Settings:
        _load_server()
        flags = (
            f"--name={self.name}",
            f"--data-dir={self._directory}",
            f"--listen-client-urls={self.client_url}",
            f"--advertise-client-urls={self.client_url}",
            f"--listen-peer-urls={self.peer_url}",
            f"--initial-advertise-peer-urls={self.peer_url}",
            "--bcrypt-cost=4",  # the minimum, because hashing takes real time
            *self._cluster_flags,
            *self._flags,
        )
        try:
            return parse(flags, {})
        except FlagError as error:
            raise LocalMemberError(f"member {self.name} has invalid flags: {error}") from error

    def _started(self) -> asyncio.Task[None]:
        if self._run is None:
            raise LocalMemberError(f"member {self.name} was never started")
        return self._run

    async def _restore(self, snapshot: Path, bump_revision: int) -> None:
        """Create the data of a wiped member from a snapshot."""
        await self._prepare_directory(self._run)
        settings = self._settings()
        request = RestoreRequest(
            snapshot, settings, skip_hash_check=True, bump_revision=bump_revision
        )
        try:
            await restore(request)
        except RestoreError as error:
            raise LocalMemberError(str(error)) from error

    async def _prepare_directory(self, previous: asyncio.Task[None] | None) -> None:
        if previous is not None:
            await asyncio.wait([previous])  # it has the files open
        if self._must_wipe and self._directory.exists():
            shutil.rmtree(self._directory)
        self._must_wipe = False

    async def _main(
        self,
        process: HostProcess,
        settings: Settings,
        previous: asyncio.Task[None] | None,
        stopping: asyncio.Event,
    ) -> None:
        """Run the member's process until it exits."""
        METER.set(self._meter)
        fields = {}
        try:
            await self._prepare_directory(previous)
            if not stopping.is_set():
                await self._serve(process, Server(settings), stopping)
        except EXPECTED_ERRORS as error:
            fields["error"] = str(error).replace(str(self._directory), self.name)
        except Exception as error:
            error.add_note(f"This error crashed the simulated member {self.name}.")
            self._loop.fail(error)
        if not process.is_killed:
            self._serving, self.output = None, fields.get("error", "")
            self._record("member", "exited", **fields)
            process.kill()

    async def _serve(self, process: HostProcess, server: Server, stopping: asyncio.Event) -> None:
        if not await completes(server.start(), before=stopping.wait()):
            return
        elections = asyncio.create_task(self._record_elections(process, server.member))
        grace_seconds = 0.0
        try:
            if not process.is_killed:
                self._serving, self.id = server.member, server.member.id
                self._ready.set()
            await completes(server.failed(), before=stopping.wait())
            grace_seconds = GRACE_SECONDS
        finally:
            elections.cancel()
            await (server.abandon() if process.is_killed else server.stop(grace_seconds))

    async def _record_elections(self, process: HostProcess, member: Member) -> None:
        was_leader = False
        while not process.is_killed:
            if member.raft.is_leader:
                self._record("member", "elected", term=member.raft.term)
            elif was_leader:
                self._record("member", "stepped_down")
            was_leader = member.raft.is_leader
            await member.leadership.change()


@cache
def _load_server() -> None:
    """Import the server, and keep a killed member from logging while it releases its files."""
    try:
        from .. import process as _  # noqa: F401
    except ModuleNotFoundError as error:
        raise LocalMemberError(f"{error}; {how_to_install(error)}") from error
    for name in list(logging.root.manager.loggerDict):
        if name.startswith(server_stub.__name__):
            logging.getLogger(name).addFilter(_is_from_live_process)


def _is_from_live_process(record: logging.LogRecord) -> bool:
    process = environment.current()
    return not (isinstance(process, HostProcess) and process.is_killed)
