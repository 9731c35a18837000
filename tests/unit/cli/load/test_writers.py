"""The pace of writes, and how a load is spread over processes."""

import pytest

from etcd_pinwheel.cli.load.processes import spread
from etcd_pinwheel.cli.load.writers import Pace, Task
from etcd_pinwheel.client.config import Config


def task(**limits):
    return Task(Config(), b"p/", 16, 4, **{"writers": 10, **limits})


def test_an_even_pace():
    pace = Pace(task(per_second=4.0, seconds=1.0), 10.0)
    assert [pace.seconds_until_next(10.0) for _ in range(5)] == [0.0, 0.25, 0.5, 0.75, None]


def test_a_pause_is_not_made_up_for():
    pace = Pace(task(per_second=4.0, seconds=2.0), 10.0)
    assert pace.seconds_until_next(11.0) == 0.0
    assert pace.seconds_until_next(11.0) == 0.25


def test_a_number_of_keys():
    pace = Pace(task(keys=2), 10.0)
    assert [pace.seconds_until_next(10.0) for _ in range(3)] == [0.0, 0.0, None]


def test_every_process_gets_its_part():
    parts = spread(task(keys=11, per_second=9.0), 3)
    assert sum(each.writers for each in parts) == 10
    assert sum(each.keys for each in parts) == 11
    assert sum(each.per_second for each in parts) == pytest.approx(9)
