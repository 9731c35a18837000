"""The lease that all keys of a job are on."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from hashlib import sha256
from threading import Lock
from typing import TypeVar

from ...errors import ConnectionLost, LeaseExists, LeaseNotFound, TimedOut, Unavailable
from ...runtime.clock import monotonic
from ...sync.client import Client
from ...sync.lease import Lease

T = TypeVar("T")


class JobLease:
    """One lease that all agents renew and none revokes: the keys outlive the last agent by its TTL.

    Its id follows from the job's prefix, so the agents need not agree on one. An agent renews it
    from its first write on. One that finds the job closed writes nothing, so a supervisor that
    starts it again and again does not keep the job closed for ever.
    """

    def __init__(self, etcd: Client, job_prefix: str, ttl_seconds: int) -> None:
        digest = sha256(job_prefix.encode()).digest()
        self._id = int.from_bytes(digest[:8]) >> 1 or 1  # a positive int64
        self._etcd = etcd
        self._ttl_seconds = ttl_seconds
        self._mutex = Lock()
        self._renewed: Lease | None = None

    def write(self, call: Callable[[int], T]) -> T:
        """Make a call that puts keys on the lease, whose id it gets."""
        with self._mutex:
            if self._renewed is None or self._renewed.lost:
                self._renew()
        try:
            return call(self._id)
        except LeaseNotFound:  # it was revoked, and the next renewal has not told yet
            with self._mutex:
                self._renew()
            return call(self._id)

    def _renew(self) -> None:
        """Renew it from now on, and grant it if there is none."""
        leases = self._etcd.leases
        if self._renewed is not None:
            self._renewed.close()
        deadline = monotonic() + self._etcd.config.timeout
        while True:
            try:
                leases.keep_alive_once(self._id)  # it may be about to expire
                self._renewed = leases.keep_alive(self._id).open()
                return
            except LeaseNotFound:
                if monotonic() > deadline:
                    raise
            # Another agent may be first, or the answer lost: the next renewal tells if it exists
            with suppress(LeaseExists, ConnectionLost, TimedOut, Unavailable):
                leases.grant(self._ttl_seconds, id=self._id)
