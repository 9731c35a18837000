"""put_many on one lease, against a server that checks all of the lease's keys for each put."""

from collections import deque

import pytest

from etcd_pinwheel.client.operations.bulk import PutMany
from etcd_pinwheel.protos.etcdserverpb import TxnResponse
from tests.support.client.harness import A, ClientHarness

KEYS = 20_000


def load(*, check_seconds, round_trip_seconds=0.001, attached=0):
    """Return the duration, and the longest queue at the server after the first batch."""
    options = {"lease": 7, "retry": None, "batch_size": None, "concurrency": 8, "timeout": 60}
    bulk = PutMany(
        ClientHarness("round_robin", A).call, {str(n): "" for n in range(KEYS)}, **options
    )
    bulk.input.open(allow_async=False)
    now, busy_until, queues, in_flight = 0.0, 0.0, [], deque()
    while not bulk.is_finished:
        if bulk.needs_input:
            bulk.input.fill()
        while taken := bulk.take():
            batch = taken[0]
            busy_until = max(now, busy_until) + len(batch.items) * attached * check_seconds
            attached += len(batch.items)
            queues.append(busy_until - now)
            in_flight.append((batch, now, busy_until + round_trip_seconds))
        if bulk.must_wait:
            batch, started, now = in_flight.popleft()
            bulk._window[batch].seconds = now - started
            bulk.settle(batch, TxnResponse())
    assert bulk.result().count == KEYS
    return now, max(queues[1:])


@pytest.mark.parametrize("attached", [0, 10_000])
def test_other_writes_wait_only_briefly(attached):
    _, longest = load(check_seconds=3e-6, attached=attached)
    assert longest < 1.5  # without the limit, it reaches a minute


@pytest.mark.parametrize("round_trip_seconds", [0.001, 0.2, 0.8])
def test_without_checks_the_batches_still_overlap(round_trip_seconds):
    seconds, _ = load(check_seconds=0, round_trip_seconds=round_trip_seconds)
    assert seconds < KEYS / 128 * round_trip_seconds / 3
