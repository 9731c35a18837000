"""A grpcio read can be raced, unless its connection is busy and fast."""

import sys

import pytest

from etcd_pinwheel.client.transport.grpcio import thread_driver
from etcd_pinwheel.client.transport.grpcio.blocking_reads import BlockingReads


def blocking_count(reads, start, interval):
    """Send 100 fast reads, and return how many of them were blocking calls."""
    count = 0
    for now in (start + number * interval for number in range(100)):
        count += reads.are_allowed(now)
        reads.record(now, now + 0.001, 0.01, 1)
    return count


@pytest.mark.parametrize(("interval", "expected"), [(0.2, 0), (0.01, 80)])
def test_reads_block_only_while_the_connection_is_busy(interval, expected):
    reads = BlockingReads()
    assert [blocking_count(reads, start, interval) for start in (0, 60)] == [expected] * 2


def test_no_read_blocks_for_a_while_after_a_stall():
    reads = BlockingReads()
    reads.record(0, 0.1, 0.01, 1)
    assert [blocking_count(reads, start, 0.01) for start in (28, 31)] == [0, 80]


def test_no_future_is_used_during_interpreter_shutdown(monkeypatch):
    """Python 3.11 would wait forever for the trial thread to start."""
    assert thread_driver._can_start_thread()
    with monkeypatch.context() as patch:
        patch.setattr(sys, "is_finalizing", lambda: True)
        assert not thread_driver._can_start_thread()
