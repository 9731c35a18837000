"""The lease shared by all keys of a job."""

from collections.abc import Callable
from contextlib import suppress
from hashlib import sha256
from threading import Lock

from ...errors import ConnectionLost, LeaseExists, LeaseNotFound, TimedOut, Unavailable
from ...process.clock import monotonic
from ...sync.client import Client
from ...sync.lease import Lease


class JobLease:
    """A lease that every agent renews and none revokes, so keys outlive the last agent by its TTL.

    The lease ID is derived from the job's prefix, so agents need no coordination to share it. An
    agent starts renewing at its first write. An agent that finds the job closed writes nothing, so
    a supervisor that keeps restarting the agent does not keep the job closed forever.
    """

    def __init__(self, etcd: Client, job_prefix: str, ttl_seconds: int) -> None:
        digest = sha256(job_prefix.encode()).digest()
        self._id = int.from_bytes(digest[:8]) >> 1 or 1  # a positive int64
        self._etcd = etcd
        self._ttl_seconds = ttl_seconds
        self._mutex = Lock()
        self._keep_alive: Lease | None = None

    def write[T](self, call: Callable[[int], T]) -> T:
        """Run a write with the lease ID, granting the lease first if necessary."""
        with self._mutex:
            if self._keep_alive is None or self._keep_alive.lost:
                self._start_keep_alive()
        try:
            return call(self._id)
        except LeaseNotFound:  # The lease was revoked, and the keep-alive has not noticed yet.
            with self._mutex:
                self._start_keep_alive()
            return call(self._id)

    def _start_keep_alive(self) -> None:
        """Start the keep-alive, granting the lease if it does not exist."""
        leases = self._etcd.leases
        if self._keep_alive is not None:
            self._keep_alive.close()
        deadline = monotonic() + self._etcd.config.timeout
        while True:
            try:
                leases.keep_alive_once(self._id)  # The lease may be about to expire.
                self._keep_alive = leases.keep_alive(self._id).open()
                return
            except LeaseNotFound:
                if monotonic() > deadline:
                    raise
            # Another agent may grant it first, or the response may be lost. The next keep-alive
            # shows whether the lease exists.
            with suppress(LeaseExists, ConnectionLost, TimedOut, Unavailable):
                leases.grant(self._ttl_seconds, id=self._id)
