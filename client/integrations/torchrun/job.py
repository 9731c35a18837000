"""The shared state of one torchrun job in etcd. This module does not depend on torch."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import NamedTuple
from urllib.parse import quote

from ...errors import Compacted, InvalidArgument, WaitTimedOut
from ...operations.compare import mod_revision
from ...operations.txn import get, put
from ...process.clock import monotonic
from ...results import RangeResult
from ...sync.client import Client
from .job_lease import JobLease
from .options import Options


class State(NamedTuple):
    """The state of a rendezvous."""

    encoded: bytes
    token: int
    """The mod_revision of the state key."""


class Job:
    """A job's rendezvous state, and a key-value store with the semantics of ``TCPStore``.

    Each write is applied exactly once, even if its response is lost. The class is thread-safe.
    """

    def __init__(self, etcd: Client, run_id: str, options: Options) -> None:
        if not run_id:
            raise InvalidArgument("a run ID is required; pass --rdzv-id")
        prefix = f"{options.prefix}jobs/{quote(run_id, safe='')}/"
        self._etcd = etcd
        self._state = f"{prefix}state"
        self._store = f"{prefix}store/"
        self._lease = JobLease(etcd, prefix, options.ttl_seconds)

    # Rendezvous state

    def get_state(self) -> State | None:
        """Return the state, if there is one."""
        found = self._etcd.get(self._state)
        return State(found.value, found.mod_revision) if found else None

    def set_state(self, encoded: bytes, token: int | None) -> tuple[State | None, bool]:
        """Replace the state if its token matches, or create it if ``token`` is None.

        Returns the resulting state, and whether this call set it.
        """
        key = self._state
        txn = self._etcd.txn().when(mod_revision(key) == (token or 0)).otherwise(get(key))
        response = self._lease.write(
            lambda lease_id: txn.then(put(key, encoded, lease=lease_id)).commit()
        )
        if response:
            return State(encoded, response.revision), True
        found = response.responses[0]
        assert isinstance(found, RangeResult)
        return (State(found[0].value, found[0].mod_revision) if found else None), False

    # Key-value store

    def set(self, key: str, value: bytes) -> None:
        """Set the value of a key."""
        self._lease.write(lambda lease_id: self._etcd.put(self._store + key, value, lease=lease_id))

    def add(self, key: str, amount: int) -> int:
        """Add to a decimal counter that starts at 0, and return the sum."""
        return int(self._update(key, lambda old: b"%d" % (int(old or 0) + amount)))

    def append(self, key: str, value: bytes) -> None:
        """Append to a value. A missing key counts as empty."""
        self._update(key, lambda old: (old or b"") + value)

    def compare_set(self, key: str, expected: bytes, desired: bytes) -> bytes:
        """Compare and swap a value, and return the resulting value.

        A missing key counts as empty. If it stays missing, ``expected`` is returned.
        """
        new = self._update(key, lambda old: desired if (old or b"") == expected else old)
        return expected if new is None else new

    def _update[New: bytes | None](self, key: str, change: Callable[[bytes | None], New]) -> New:
        return self._lease.write(
            lambda lease_id: self._etcd.update(self._store + key, change, lease=lease_id)
        )

    def delete(self, key: str) -> bool:
        """Delete a key; return whether it existed."""
        return bool(self._etcd.delete(self._store + key))

    def has(self, keys: Iterable[str]) -> bool:
        """Return whether all these keys exist."""
        return all(self._etcd.get(self._store + key) for key in keys)

    def count(self) -> int:
        """Return the number of keys."""
        return self._etcd.count(self._store, prefix=True)

    def wait(self, keys: Iterable[str], seconds: float | None) -> list[bytes]:
        """Wait for the keys and return their values. Raises WaitTimedOut after ``seconds``."""
        deadline = None if seconds is None else monotonic() + seconds
        values = []
        for key in keys:
            try:
                values.append(self._value(self._store + key, deadline))
            except WaitTimedOut:
                raise WaitTimedOut(f"{key!r} was not set within {seconds:g} s") from None
        return values

    def _value(self, key: str, deadline: float | None) -> bytes:
        while not (found := self._etcd.range(key)):
            changes = self._etcd.watch(key, start_revision=found.revision + 1)
            with suppress(Compacted), changes:
                changes.next_event(None if deadline is None else max(deadline - monotonic(), 0))
        return found[0].value
