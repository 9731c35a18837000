"""``pinwheel check`` with several worker processes."""

import pytest

from etcd_pinwheel import Client
from etcd_pinwheel.cli.load.processes import write_in_processes
from etcd_pinwheel.cli.load.writers import Task
from etcd_pinwheel.client.config import Config


@pytest.mark.process
def test_workers_write_every_key(etcd_member):
    config = Config(endpoints=(etcd_member.endpoint,))
    seen = []
    task = Task(config, b"p/", key_bytes=16, value_bytes=4, writers=10, keys=101)
    stats = write_in_processes(task, 2, seen.append)
    assert (stats.writes, stats.errors) == (101, {})
    with Client(etcd_member.endpoint) as etcd:
        assert etcd.get_prefix("p/").count == 101
