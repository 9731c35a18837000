"""Software transactional memory, atomic updates and counters."""

import pytest

from tests.support.contract import DEADLINE, TTL, contents, fill


def test_transact(etcd, work):
    def move(txn):
        txn.put("to", txn.get("from"))
        txn.delete("from")
        return txn.get("from"), txn.get("to")

    etcd.put("from", "v")
    assert etcd.transact(work(move)) == (None, b"v")
    assert (etcd.get("from"), etcd.get("to").value) == (None, b"v")


def test_transact_writes_nothing_after_an_error(etcd, work):
    def fail(txn):
        txn.put("k", "v")
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        etcd.transact(work(fail))
    assert contents(etcd, "k") == {}


def test_transact_with_leases(etcd, work):
    lease = etcd.leases.grant(TTL)
    etcd.transact(work(lambda txn: txn.put("k", "1", lease=lease)))
    etcd.transact(work(lambda txn: txn.put("k", "2", ignore_lease=True)))
    assert (etcd.get("k").value, etcd.get("k").lease) == (b"2", lease.id)


@pytest.mark.parametrize(
    ("isolation", "conflict", "expected_runs"),
    [
        ("serializable_snapshot", "written", 2),
        ("serializable", "written", 1),
        ("serializable", "read_later", 2),
        ("repeatable_reads", "read_later", 1),
        ("repeatable_reads", "read", 2),
        ("read_committed", "read", 1),
    ],
)
def test_isolation(etcd, direct, work, isolation, conflict, expected_runs):
    def function(txn):
        runs.append(txn.get("read"))
        if len(runs) == 1:
            fill(direct, conflict)
        txn.get("read_later")
        txn.put("written", "v")

    runs = []
    etcd.transact(work(function), isolation=isolation)
    assert len(runs) == expected_runs


def test_update(etcd):
    lease = etcd.leases.grant(TTL)
    assert etcd.update("k", lambda old: old or b"a", lease=lease) == b"a"
    assert etcd.update("k", lambda old: old + b"b") == b"ab"
    assert (etcd.get("k").value, etcd.get("k").lease) == (b"ab", lease.id)
    etcd.update("k", lambda old: None)
    assert etcd.get("k") is None


def test_counter(etcd, background):
    counter = etcd.counter("c")
    assert counter.value() == 0
    increments = [background(counter.add) for _ in range(4)]
    assert sorted(each.result(DEADLINE) for each in increments) == [1, 2, 3, 4]
    assert counter.add(-10) == counter.value() == -6
    assert etcd.get("c").value == b"-6"
