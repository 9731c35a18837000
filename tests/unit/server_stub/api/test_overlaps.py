"""The duplicate-key check of transactions: its verdicts and its cost."""

import random

import pytest

from etcd_pinwheel.protos.errors import DUPLICATE_KEY, Refused
from etcd_pinwheel.protos.etcdserverpb import TxnRequest
from etcd_pinwheel.server_stub.api.validation import MAX_NESTING, check_txn_in_slices
from etcd_pinwheel.server_stub.mvcc import slices
from etcd_pinwheel.server_stub.mvcc.slices import run_to_end
from tests.support.effort import scaled
from tests.support.server_stub.random_txns import random_txn
from tests.support.steps import count_steps


def naive_writes(ops):
    """Return a branch's puts and deletes, comparing every put with every earlier write."""
    puts = []
    deletes = [op.request_delete_range for op in ops if op.HasField("request_delete_range")]

    def add_puts(keys):
        for key in keys:
            if key in puts or any(
                each.key <= key < each.range_end if each.range_end else key == each.key
                for each in deletes
            ):
                raise Refused(DUPLICATE_KEY)
        puts.extend(keys)

    for op in ops:
        then_puts, then_deletes = naive_writes(op.request_txn.success)
        else_puts, else_deletes = naive_writes(op.request_txn.failure)
        add_puts(then_puts + else_puts)
        deletes += then_deletes + else_deletes
    for op in ops:
        if op.HasField("request_put"):
            add_puts([op.request_put.key])
    return puts, deletes


def naive_check(txn):
    naive_writes(txn.success)
    naive_writes(txn.failure)


def check(txn):
    run_to_end(check_txn_in_slices(txn, 10**6))


def is_accepted(checker, txn):
    try:
        checker(txn)
    except Refused as refused:
        assert refused.refusal is DUPLICATE_KEY  # noqa: PT017
        return False
    return True


@pytest.mark.scaled
def test_verdicts_match_a_naive_reference():
    seeds, accepted = scaled(500, 20_000), 0
    for seed in range(seeds):
        txn = random_txn(random.Random(seed))
        expected = is_accepted(naive_check, txn)
        assert is_accepted(check, txn) == expected, f"seed {seed}"
        accepted += expected
    assert 0.25 < accepted / seeds < 0.75


def add_writes(ops, name, count):
    """Add a transaction whose `then` branch deletes each key that its `else` branch puts."""
    txn = ops.add().request_txn
    for number in range(count):
        key = f"{name}-{number}".encode()
        txn.success.add(request_delete_range={"key": key})
        txn.failure.add(request_put={"key": key})


def wide(leaves):
    txn = TxnRequest()
    for leaf in range(leaves):
        add_writes(txn.success, leaf, 10)
    return txn


def test_cost_is_near_linear_in_the_number_of_operations():
    small, large = wide(10), wide(80)
    assert count_steps(lambda: check(large)) < 12 * count_steps(lambda: check(small))


@pytest.mark.parametrize("branch", ["success", "failure"])
def test_depth_does_not_multiply_the_cost(branch):
    flat = wide(20)
    deep = innermost = TxnRequest()
    for _ in range(MAX_NESTING - 1):
        innermost = getattr(innermost, branch).add().request_txn
    innermost.CopyFrom(flat)
    assert count_steps(lambda: check(deep)) < 2 * count_steps(lambda: check(flat))


def test_a_large_transaction_is_checked_in_short_slices(monkeypatch):
    monkeypatch.setattr(slices, "KEYS_PER_SLICE", 20)
    work, steps = check_txn_in_slices(wide(50), 128), []
    while work.gi_frame is not None:
        steps.append(count_steps(lambda: next(work, None)))
    assert max(steps) < sum(steps) / 25


def test_a_small_transaction_takes_one_slice():
    assert list(check_txn_in_slices(wide(3), 128)) == []
