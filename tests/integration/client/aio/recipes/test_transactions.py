"""STM: isolation levels, and no lost updates under concurrent writers."""

from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from etcd_pinwheel import (
    Client,
    InvalidArgument,
    KeyValue,
    NotSent,
    RangeResult,
    TimedOut,
    WaitTimedOut,
)
from etcd_pinwheel.client.operations.stm import ISOLATIONS, StmAttempt
from etcd_pinwheel.protos.etcdserverpb import ResponseHeader

pytestmark = pytest.mark.process

WAIT_SECONDS = 30.0


def read(key: bytes, revision: int, at: int = 9) -> RangeResult:
    kvs = (KeyValue(key, b"1", revision, revision, 1, 0),) if revision else ()
    return RangeResult(at, ResponseHeader(revision=at), kvs, len(kvs), False)


@pytest.mark.parametrize(
    ("isolation", "expected"),
    [
        ("serializable_snapshot", ["a == 5", "b == 0", "c < 10"]),
        ("serializable", ["a == 5", "b == 0"]),
        ("repeatable_reads", ["a == 5", "b == 0"]),
        ("read_committed", []),
    ],
)
def test_each_isolation_level_detects_its_conflicts(isolation: Any, expected: list[str]) -> None:
    """The levels match clientv3's concurrency.STM."""
    attempt = StmAttempt(isolation)
    assert attempt.read_revision == 0
    attempt.record(b"a", read(b"a", 5))
    attempt.record(b"b", read(b"b", 0))
    assert attempt.read_revision == (9 if isolation.startswith("serializable") else 0)
    attempt.put("a", "2", None, False)
    attempt.put("c", "2", None, False)
    assert (attempt.value(b"a"), attempt.value(b"b")) == (b"2", None)
    txn = attempt.commit()
    assert txn is not None
    shown = [f"{c.key.decode()} {c.operator} {c.operand}" for c in txn.compares]
    assert shown == expected


def test_reads_of_one_revision_need_no_commit() -> None:
    attempt = StmAttempt("serializable")
    attempt.record(b"a", read(b"a", 5))
    attempt.record(b"b", read(b"b", 5))
    assert attempt.commit() is None


def test_transfers_keep_the_sum(etcd: Any, work: Callable[[Any], Any]) -> None:
    accounts = ["a", "b", "c"]
    for name in accounts:
        etcd.put(name, "100")

    def transfer(index: int) -> None:
        source, target = accounts[index % 3], accounts[(index + 1) % 3]

        @work
        def move(tx: Any) -> None:
            tx.put(source, str(int(tx.get(source)) - 1))
            tx.put(target, str(int(tx.get(target)) + 2))
            tx.put(target, str(int(tx.get(target)) - 1))

        etcd.transact(move, timeout=WAIT_SECONDS)

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(transfer, range(32)))
    assert sum(int(etcd.get(name).value) for name in accounts) == 300


def test_concurrent_increments_all_count(etcd: Any) -> None:
    with ThreadPoolExecutor(4) as pool:
        results = list(pool.map(lambda _: etcd.counter("n").add(timeout=WAIT_SECONDS), range(40)))
    assert sorted(results) == list(range(1, 41)), "each result once"
    assert etcd.counter("n").value() == 40
    assert etcd.counter("n").add(-50) == -10
    assert etcd.counter("other").value() == 0


def test_update(etcd: Any, direct: Client) -> None:
    assert etcd.update("k", lambda old: "new" if old is None else old) == "new"
    with etcd.lease(ttl=60) as lease:
        etcd.update("k", lambda old: old + b"!", lease=lease)
        etcd.update("k", lambda old: old + b"!")
        assert (direct.get("k").value, direct.get("k").lease) == (b"new!!", lease.id)
    assert etcd.update("k", lambda old: old) is None, "it ended with its lease"
    etcd.put("k", "1")
    assert etcd.update("k", lambda old: None) is None
    assert etcd.get("k") is None


def test_a_function_that_raises_writes_nothing(etcd: Any, work: Callable[[Any], Any]) -> None:
    def fails(tx: Any) -> None:
        tx.put("k", "1")
        raise ZeroDivisionError

    with pytest.raises(ZeroDivisionError):
        etcd.transact(work(fails))
    assert etcd.get("k") is None


def test_a_conflict_runs_the_function_again(
    etcd: Any, direct: Client, work: Callable[[Any], Any]
) -> None:
    runs: list[bytes | None] = []

    def doubled(tx: Any) -> None:
        runs.append(tx.get("k"))
        if len(runs) < 3:
            direct.put("k", str(len(runs)))
        tx.put("k", int(runs[-1] or 0) * b"*" or b"-")

    etcd.transact(work(doubled), timeout=WAIT_SECONDS)
    assert runs == [None, b"1", b"2"]
    assert direct.get("k").value == b"**"


def test_endless_conflicts_time_out(etcd: Any, direct: Client, work: Callable[[Any], Any]) -> None:
    def interrupted(tx: Any) -> None:
        tx.get("k")
        tx.put("k", "1")
        direct.put("k", "2")

    etcd.put("k", "2")  # also connects, which may take longer than the timeout below
    in_time = "nothing was written|Deadline Exceeded"  # the latter if a call was in flight
    with pytest.raises((WaitTimedOut, TimedOut, NotSent), match=in_time):
        etcd.transact(work(interrupted), timeout=0.2)
    assert direct.get("k").value == b"2"


def test_misuse(etcd: Any, work: Callable[[Any], Any]) -> None:
    assert len(ISOLATIONS) == 4
    with pytest.raises(InvalidArgument, match="isolation must be one of"):
        etcd.transact(work(lambda tx: None), isolation="strict")
