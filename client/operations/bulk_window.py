"""Congestion control for bulk operations. It does no I/O."""

from dataclasses import dataclass
from typing import Final

MIN_WINDOW_BYTES: Final = 64 * 2**10
"""The initial and smallest window."""
TARGET_SHARE: Final = 1 / 8
"""The share of its timeout that a batch should take. The rest is the margin for a link that slows
down, and for a retry."""
MIN_LEASE_PUTS: Final = 8
LEASE_TARGET_SECONDS: Final = 0.25
"""The time for which puts on one lease may delay the cluster's other writes."""


@dataclass(slots=True)
class Flight:
    """A batch in flight."""

    size_bytes: int
    """The expected size of the transfer."""
    delivered_before: int
    """The bytes that had been delivered when the batch started."""
    is_alone: bool
    """Whether the batch has had the link to itself."""
    seconds: float = 0.0
    """The latency of the batch, once it has succeeded."""


class Window:
    """The limit on the bytes in flight.

    Batches share the link, but each has its own timeout. The window therefore follows the bytes
    that the link delivers within the target latency. It grows to at most twice what was delivered
    during one batch, because buffers along the path make a short burst look fast.
    """

    def __init__(self, timeout_seconds: float) -> None:
        self.limit_bytes = MIN_WINDOW_BYTES
        self._target_seconds = timeout_seconds * TARGET_SHARE
        self._delivered_bytes = 0
        self._flights: dict[object, Flight] = {}

    def __getitem__(self, batch: object) -> Flight:
        return self._flights[batch]

    def admits(self, size_bytes: int) -> bool:
        """Return whether a batch may start. A batch larger than the window is sent alone."""
        used_bytes = sum(flight.size_bytes for flight in self._flights.values())
        return not self._flights or used_bytes + size_bytes <= self.limit_bytes

    def start(self, batch: object, size_bytes: int) -> Flight:
        """Count a batch as in flight."""
        for other in self._flights.values():
            other.is_alone = False
        flight = Flight(size_bytes, self._delivered_bytes, is_alone=not self._flights)
        self._flights[batch] = flight
        return flight

    def delivered(self, batch: object, size_bytes: int) -> None:
        """Resize the window after a batch has succeeded, given its actual size."""
        flight = self._flights[batch]
        self._delivered_bytes += size_bytes
        meanwhile = self._delivered_bytes - flight.delivered_before
        factor = min(2.0, self._target_seconds / flight.seconds) if flight.seconds > 0 else 2.0
        fitting = int(meanwhile * factor)
        if factor >= 1:
            self.limit_bytes = max(self.limit_bytes, fitting)
        else:
            self.limit_bytes = max(MIN_WINDOW_BYTES, min(self.limit_bytes, fitting))

    def reset(self) -> None:
        """Return to the smallest window."""
        self.limit_bytes = MIN_WINDOW_BYTES

    def end(self, batch: object) -> None:
        """Release the bytes of a batch, whatever its outcome."""
        del self._flights[batch]


class LeasePace:
    """The limit on the puts in flight that attach keys to one lease.

    For each put by a user other than root, etcd checks the permission on every key that the lease
    already has, and applies nothing else meanwhile. The limit keeps that queue short.
    """

    def __init__(self, first_puts: int) -> None:
        self.limit = first_puts
        self._base_seconds = 0.0
        """The latency at the lowest limit, which is mostly due to the link and the disk."""
        self._flights: dict[object, tuple[int, int]] = {}
        """The puts of each batch, and all that were in flight when it started."""

    def has_room(self) -> bool:
        """Return whether a batch may start."""
        return self._in_flight < self.limit

    def start(self, batch: object, puts: int) -> None:
        """Count a batch as in flight."""
        self._flights[batch] = puts, self._in_flight + puts

    def end(self, batch: object, seconds: float | None) -> None:
        """Adapt the limit to the latency of a batch. None means that it failed."""
        _, queued = self._flights.pop(batch)
        if seconds is None:
            return
        if queued <= MIN_LEASE_PUTS:
            self._base_seconds = seconds
        target_seconds = max(LEASE_TARGET_SECONDS, 2 * self._base_seconds)
        factor = target_seconds / seconds if seconds > 0 else 2.0
        if factor >= 1:
            self.limit = max(self.limit, int(queued * min(2.0, factor)))
        else:  # at least by half, to find out soon whether the link is slow instead
            self.limit = max(MIN_LEASE_PUTS, min(self.limit, int(queued * min(0.5, factor))))

    @property
    def _in_flight(self) -> int:
        return sum(puts for puts, _ in self._flights.values())
