"""Per-peer traffic statistics, for metrics and benchmarks."""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

from ..latencies import PEER_SNAPSHOT_BOUNDS_SECONDS, Latencies

ROUND_TRIP_BUCKETS_SECONDS: Final = tuple(0.0001 * 2**n for n in range(16))
"""Upper bounds of the histogram, as in etcd: from 0.1 ms to 3 s."""


@dataclass(slots=True)
class Traffic:
    """The statistics of one peer. All are cumulative except the in-progress snapshot gauges."""

    sent_bytes: int = 0
    """Messages, requests and snapshots with their framing, excluding HTTP headers and TLS."""
    received_bytes: int = 0
    receive_failures: int = 0
    """The number of times that the peer sent invalid data."""
    dropped_messages: int = 0
    """Messages dropped because there was no connection or the queue was full."""
    disconnections: int = 0
    connection_failures: int = 0
    sent_snapshots: int = 0
    received_snapshots: int = 0
    snapshot_send_failures: int = 0
    snapshot_receive_failures: int = 0
    round_trips: Latencies = field(default_factory=lambda: Latencies(ROUND_TRIP_BUCKETS_SECONDS))
    sending_snapshots: int = 0
    """The number of snapshots being sent now."""
    receiving_snapshots: int = 0
    snapshot_sends: Latencies = field(
        default_factory=lambda: Latencies(PEER_SNAPSHOT_BOUNDS_SECONDS)
    )
    """The durations of outgoing transfers, including failed ones."""
    snapshot_receipts: Latencies = field(
        default_factory=lambda: Latencies(PEER_SNAPSHOT_BOUNDS_SECONDS)
    )

    @contextmanager
    def sending_snapshot(self) -> Iterator[None]:
        """Count and time the snapshot that the block sends."""
        self.sending_snapshots += 1
        try:
            with self.snapshot_sends.timed():
                yield
            self.sent_snapshots += 1
        finally:
            self.sending_snapshots -= 1

    @contextmanager
    def receiving_snapshot(self) -> Iterator[None]:
        """Count and time the snapshot that the block receives."""
        self.receiving_snapshots += 1
        try:
            with self.snapshot_receipts.timed():
                yield
            self.received_snapshots += 1
        finally:
            self.receiving_snapshots -= 1
