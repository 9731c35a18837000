"""Counts what is sent to and received from one member, for metrics and benchmarks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

from ..latencies import PEER_SNAPSHOT_BOUNDS_SECONDS, Latencies

ROUND_TRIP_BUCKETS_SECONDS: Final = tuple(0.0001 * 2**n for n in range(16))
"""Upper bounds of the histogram, as in etcd: from 0.1 ms to 3 s."""


@dataclass(slots=True)
class Traffic:
    """Counters of one peer. All but those of what is running only grow."""

    sent_bytes: int = 0
    """Messages, questions and snapshots with their framing, without HTTP's heads and TLS."""
    received_bytes: int = 0
    receive_failures: int = 0
    """How often the peer sent what cannot be read."""
    dropped_messages: int = 0
    """Messages not sent: there was no connection, or the queue was full."""
    disconnections: int = 0
    connection_failures: int = 0
    sent_snapshots: int = 0
    received_snapshots: int = 0
    snapshot_send_failures: int = 0
    snapshot_receive_failures: int = 0
    round_trips: Latencies = field(default_factory=lambda: Latencies(ROUND_TRIP_BUCKETS_SECONDS))
    sending_snapshots: int = 0
    """How many are being sent now."""
    receiving_snapshots: int = 0
    snapshot_sends: Latencies = field(
        default_factory=lambda: Latencies(PEER_SNAPSHOT_BOUNDS_SECONDS)
    )
    """How long they took, also those that failed."""
    snapshot_receipts: Latencies = field(
        default_factory=lambda: Latencies(PEER_SNAPSHOT_BOUNDS_SECONDS)
    )

    @contextmanager
    def sending_snapshot(self) -> Iterator[None]:
        """Count a snapshot that is sent within the block, and how long it takes."""
        self.sending_snapshots += 1
        try:
            with self.snapshot_sends.timed():
                yield
            self.sent_snapshots += 1
        finally:
            self.sending_snapshots -= 1

    @contextmanager
    def receiving_snapshot(self) -> Iterator[None]:
        """Count a snapshot that is received within the block, and how long it takes."""
        self.receiving_snapshots += 1
        try:
            with self.snapshot_receipts.timed():
                yield
            self.received_snapshots += 1
        finally:
            self.receiving_snapshots -= 1
