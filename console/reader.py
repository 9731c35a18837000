"""The read-only view of a client that screens use."""

import asyncio
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import contextmanager
from itertools import count
from typing import Any

from ..client.aio.client import AsyncClient
from ..client.channel.endpoint_view import EndpointView, HeldWrites
from ..client.config import Config
from ..client.doctor import examine, judge
from ..client.doctor.findings import Finding
from ..client.doctor.observations import Observations
from ..client.errors import PermissionDenied
from ..client.operations.txn import Txn, get
from ..client.results import KeyValue, RangeResult
from ..client.streams import scan
from ..client.sync.client import Client
from ..client.watch.progress import answers_in_order


class Reader:
    """The read methods of a client, with one user's permissions.

    Views have no other access to etcd, so not even a bug lets a read-only console write.
    """

    is_given = False
    """Whether the client belongs to a host application rather than to ``pinwheel console``."""

    def __init__(self, etcd: AsyncClient) -> None:
        self._etcd = etcd
        self._supports_progress: bool | None = None
        self._streams: set[str] = set()
        self.namespace = (etcd.config.namespace or "").encode()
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

    def scan(self, start: bytes, end: bytes, **options: Any) -> AsyncIterator[RangeResult]:
        """Read a range like ``pages``, with the option to vary the page size."""
        return self._etcd._core.iterate(scan.pages, start, end, **options)

    async def get_each(self, revisions: Mapping[bytes, int]) -> Mapping[bytes, KeyValue | None]:
        """Read up to 100 keys in one call, each at its given revision (0 means the latest)."""
        reads = (get(key, revision=revision) for key, revision in revisions.items())
        result = await self._etcd.commit(Txn().then(*reads))
        found = (each for each in result.responses if isinstance(each, RangeResult))
        return {key: kvs[0] if kvs else None for key, kvs in zip(revisions, found, strict=True)}

    async def supports_progress(self) -> bool:
        """Return whether etcd reports when a watch has caught up, as 3.4.25+ and 3.5.8+ do."""
        if self._supports_progress is None:
            try:
                self._supports_progress = answers_in_order((await self.status()).version)
            except PermissionDenied:  # Only newer releases restrict Status to root.
                self._supports_progress = True
        return self._supports_progress

    @contextmanager
    def own_stream(self) -> Iterator[str]:
        """Reserve the name of a watch stream for the caller's exclusive use."""
        names = (f"console {number}" for number in count())
        name = next(each for each in names if each not in self._streams)
        self._streams.add(name)
        try:
            yield name
        finally:
            self._streams.remove(name)

    @property
    def username(self) -> str | None:
        """The etcd user, or None if the client has no username."""
        return self._etcd.config.username

    @property
    def config(self) -> Config:
        return self._etcd._resolved_config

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
        """Collect the doctor's observations, which is slow if a member hangs.

        The members' hashes are not compared, because each member would have to read all its data.
        """
        etcd = Client(config=self._etcd._resolved_config)
        try:
            examined = await asyncio.to_thread(examine, etcd, with_hashes=False)
        finally:
            # Closing also ends the calls in flight. Without the shield, a cancellation would take
            # it off the executor's queue. Unlike a task, this future survives a loop's shutdown.
            await asyncio.shield(asyncio.get_running_loop().run_in_executor(None, etcd.close))
        return examined.seen

    def judge(self, seen: Observations) -> Sequence[Finding]:
        """Return the doctor's findings, most severe first."""
        return judge(self._etcd.config, seen)
