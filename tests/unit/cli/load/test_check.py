"""``pinwheel check`` against a member."""

import re

from etcd_pinwheel import Client


def test_speed(pinwheel, etcd_member):
    """The result depends on this machine, but every limit has its line, and no key stays."""
    ended = pinwheel("check", "perf", "--duration=200ms", "--auto-compact", "--auto-defrag")
    assert re.match(r'Compacting .*\nCompacted .*\nDefragmenting ".*"\nDefragmented', ended.out)
    assert re.search(r"(PASS|FAIL|UNDECIDED): Throughput .* \d+ writes/s\n", ended.out)
    assert ended.code == {"PASS": 0, "FAIL": 1, "UNDECIDED": 6}[ended.out.split()[-1]]
    with Client(etcd_member.endpoint) as etcd:
        found = etcd.get_prefix("/etcdctl-check-perf/")
        assert not found
        assert found.header.revision > 5


def test_what_is_refused(pinwheel):
    assert pinwheel("put", "mine/1", "x").code == 0
    refused = pinwheel("check", "perf", "--prefix=mine/")
    assert (refused.code, "has keys" in refused.err) == (3, True)
    assert pinwheel("get", "mine/1", "--print-value-only").out == "x\n"
    assert pinwheel("check", "perf", "--prefix=").code == 128
    assert pinwheel("check", "perf", "--load=huge").code == 4
