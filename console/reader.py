"""The read-only view of a client that screens use."""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import count

from ..client.aio.client import AsyncClient
from ..client.channel.endpoint_view import EndpointView, HeldWrites
from ..client.config import Config
from ..client.doctor import examine, judge
from ..client.doctor.findings import Finding
from ..client.doctor.observations import Observations
from ..client.errors import PermissionDenied
from ..client.operations.txn import Txn, get
from ..client.results import KeyValue, RangeResult
from ..client.streams.progress import answers_in_order
from ..client.sync.client import Client


class Reader:
    """The reading methods of a client, with the rights of one person.

    Screens get nothing else. So a console without ``write`` cannot write, whatever they do.
    """

    is_given = False
    """Whether it is the client of a program that shows the console, and not the console's own."""

    def __init__(self, etcd: AsyncClient) -> None:
        self._etcd = etcd
        self._tells_progress: bool | None = None
        self._streams: set[str] = set()
        self.get = etcd.get
        self.range = etcd.range
        self.count = etcd.count
        self.pages = etcd.pages
        self.watch = etcd.watch
        self.members = etcd.members.list
        self.status = etcd.maintenance.status
        self.alarms = etcd.maintenance.alarms
        self.leases = etcd.leases.list
        self.time_to_live = etcd.leases.time_to_live
        self.auth_status = etcd.auth.status
        self.users = etcd.auth.users
        self.roles_of = etcd.auth.roles_of
        self.roles = etcd.auth.roles
        self.permissions_of = etcd.auth.permissions_of

    async def get_each(self, revisions: Mapping[bytes, int]) -> Mapping[bytes, KeyValue | None]:
        """Read up to 100 keys in one call, each at its given revision (0 means the latest)."""
        reads = (get(key, revision=revision) for key, revision in revisions.items())
        answer = await self._etcd.commit(Txn().then(*reads))
        found = (each for each in answer.responses if isinstance(each, RangeResult))
        return {key: kvs[0] if kvs else None for key, kvs in zip(revisions, found, strict=True)}

    async def tells_progress(self) -> bool:
        """Return whether etcd says when a watch has caught up: from 3.4.25 and 3.5.8 on."""
        if self._tells_progress is None:
            try:
                self._tells_progress = answers_in_order((await self.status()).version)
            except PermissionDenied:  # only later ones keep their status for root
                self._tells_progress = True
        return self._tells_progress

    @contextmanager
    def own_stream(self) -> Iterator[str]:
        """Lend the name of a stream of watches that nothing else uses."""
        names = (f"console {number}" for number in count())
        name = next(each for each in names if each not in self._streams)
        self._streams.add(name)
        try:
            yield name
        finally:
            self._streams.remove(name)

    @property
    def username(self) -> str | None:
        """Whose rights these are; None: nobody's in particular."""
        return self._etcd.config.username

    @property
    def config(self) -> Config:
        return self._etcd.config

    @property
    def held_writes(self) -> HeldWrites:
        """The writes that the client is holding until a member confirms a leader."""
        return self._etcd.held_writes

    @property
    def balancer(self) -> str:
        return str(self._etcd.config.balancer)

    @property
    def endpoints(self) -> Mapping[str, EndpointView]:
        """The state of each endpoint, as this client sees it."""
        return self._etcd.endpoints

    async def examine(self) -> Observations:
        """Have the doctor look at the cluster, which takes long if a member hangs.

        It does not compare the members' data: for this they would read all of it.
        """
        etcd = Client(config=self._etcd.config)
        try:
            examined = await asyncio.to_thread(examine, etcd, with_hashes=False)
        finally:
            # Closing also ends the calls in flight. Without the shield, a cancellation would take
            # it off the executor's queue. Unlike a task, this future survives a loop's shutdown.
            await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, etcd.close))
        return examined.seen

    def judge(self, seen: Observations) -> Sequence[Finding]:
        """Return what the doctor concludes, the worst first."""
        return judge(self._etcd.config, seen)
