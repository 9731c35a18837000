"""Write pacing, and the split of a workload across processes."""

import pytest

from etcd_pinwheel.cli.load.processes import split
from etcd_pinwheel.cli.load.writers import Pacer, Task
from etcd_pinwheel.client.config import Config


def task(**limits):
    return Task(Config(), b"p/", 16, 4, **{"writers": 10, **limits})


def test_writes_are_evenly_spaced():
    pacer = Pacer(task(per_second=4.0, seconds=1.0), 10.0)
    assert [pacer.seconds_until_next(10.0) for _ in range(5)] == [0.0, 0.25, 0.5, 0.75, None]


def test_no_burst_after_a_stall():
    pacer = Pacer(task(per_second=4.0, seconds=2.0), 10.0)
    assert pacer.seconds_until_next(11.0) == 0.0
    assert pacer.seconds_until_next(11.0) == 0.25


def test_pacer_stops_at_the_key_count():
    pacer = Pacer(task(keys=2), 10.0)
    assert [pacer.seconds_until_next(10.0) for _ in range(3)] == [0.0, 0.0, None]


def test_split_preserves_the_totals():
    parts = split(task(keys=11, per_second=9.0), 3)
    assert sum(each.writers for each in parts) == 10
    assert sum(each.keys for each in parts) == 11
    assert sum(each.per_second for each in parts) == pytest.approx(9)


def test_split_gives_no_keys_to_a_process_without_writers():
    """A large machine has more CPUs than ``--load=m`` has writers."""
    parts = split(task(keys=1000), 16)
    assert sum(each.keys for each in parts if each.writers) == 1000
