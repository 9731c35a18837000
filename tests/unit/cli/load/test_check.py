"""``pinwheel check`` against a member."""

import re

from etcd_pinwheel import Client


def test_perf_prints_a_verdict_and_deletes_its_keys(pinwheel, etcd_member):
    """The verdict depends on this machine, so only its format and exit code are checked."""
    result = pinwheel("check", "perf", "--duration=200ms", "--auto-compact", "--auto-defrag")
    assert re.match(r'Compacting .*\nCompacted .*\nDefragmenting ".*"\nDefragmented', result.out)
    assert re.search(r"(PASS|FAIL|UNDECIDED): Throughput .* \d+ writes/s\n", result.out)
    assert result.code == {"PASS": 0, "FAIL": 1, "UNDECIDED": 6}[result.out.split()[-1]]
    with Client(etcd_member.endpoint) as etcd:
        found = etcd.get_prefix("/etcdctl-check-perf/")
        assert not found
        assert found.header.revision > 5


def test_invalid_flags_are_rejected(pinwheel):
    assert pinwheel("put", "mine/1", "x").code == 0
    rejected = pinwheel("check", "perf", "--prefix=mine/")
    assert (rejected.code, "has keys" in rejected.err) == (3, True)
    assert pinwheel("get", "mine/1", "--print-value-only").out == "x\n"
    assert pinwheel("check", "perf", "--prefix=").code == 128
    assert pinwheel("check", "perf", "--load=huge").code == 4


def test_a_zero_duration_is_rejected_instead_of_failing_the_cluster(pinwheel):
    result = pinwheel("check", "perf", "--duration=0s")
    assert (result.code, result.out) == (128, "")
    assert "--duration must be greater than zero" in result.err
