"""The transaction builder, comparisons and operations."""

import pytest

from etcd_pinwheel import (
    Txn,
    create_revision,
    delete,
    get,
    lease,
    mod_revision,
    put,
    value,
    version,
)
from tests.support.contract import TTL, contents, fill, keys


def holds(etcd, *conditions):
    return etcd.txn().when(*conditions).commit().succeeded


def run(etcd, operation):
    return etcd.txn().then(operation).commit().responses[0]


def test_branches(etcd):
    txn = etcd.txn().when(version("k") == 0).then(put("k", "then")).otherwise(put("k", "else"))
    assert txn.commit().succeeded
    assert contents(etcd) == {"k": "then"}
    assert not txn.commit().succeeded
    assert contents(etcd) == {"k": "else"}


def test_operations_share_one_revision(etcd):
    fill(etcd, "old")
    result = etcd.commit(Txn().then(put("a", "1"), put("b", "2")).then(delete("old"), get("a")))
    assert [kv.mod_revision for kv in etcd.get_prefix("")] == [result.revision] * 2
    assert result.responses[2].deleted == 1
    assert result.responses[3][0].value == b"1"


def test_nested_transaction(etcd):
    inner = Txn().when(version("k") > 0).then(put("k", "then")).otherwise(put("k", "else"))
    assert not run(etcd, inner).succeeded
    assert contents(etcd) == {"k": "else"}


def test_comparison_targets_and_operators(etcd):
    grant = etcd.leases.grant(TTL)
    created = etcd.put("k", "a").revision
    modified = etcd.put("k", "m", lease=grant).revision
    for target, lower, actual, higher in [
        (value, "a", "m", "z"),
        (version, 1, 2, 3),
        (create_revision, created - 1, created, modified),
        (mod_revision, created, modified, modified + 1),
        (lease, 0, grant.id, grant.id + 1),
    ]:
        left = target("k")
        assert holds(etcd, left == actual, left != lower, left > lower, left < higher)
        for false in (left == lower, left != actual, left > actual, left < actual):
            assert not holds(etcd, left == actual, false)


@pytest.mark.parametrize("target", [version, create_revision, mod_revision])
def test_a_prefix_ends_and_from_key_does_not(etcd, target):
    etcd.put("z", "v")
    assert holds(etcd, target("k", prefix=True) == 0)
    assert not holds(etcd, target("k", from_key=True) == 0)


@pytest.mark.parametrize("bounds", [{"range_end": "l"}, {"prefix": True}, {"from_key": True}])
def test_ranges(etcd, bounds):
    first, _ = fill(etcd, "k", "k1")
    etcd.put("k1", "other", ttl=TTL)
    for target, operand in [
        (value, "k"),
        (version, 1),
        (create_revision, first),
        (mod_revision, first),
        (lease, 0),
    ]:
        assert holds(etcd, target("k") == operand)
        assert not holds(etcd, target("k", **bounds) == operand)
    assert keys(run(etcd, get("k", **bounds))) == ["k", "k1"]
    assert keys(run(etcd, delete("k", prev_kv=True, **bounds)).prev_kvs) == ["k", "k1"]


def test_put_options(etcd):
    grant = etcd.leases.grant(TTL)
    run(etcd, put("k", "1", lease=grant))
    assert run(etcd, put("k", "2", ignore_lease=True, prev_kv=True)).prev_kv.value == b"1"
    assert etcd.get("k").lease == grant.id
    run(etcd, put("k", ignore_value=True))
    assert (etcd.get("k").value, etcd.get("k").lease) == (b"2", 0)


def test_get_options(etcd):
    first, middle, last, _ = fill(etcd, "a", "b", "c", "a")
    for options, expected in [
        ({"limit": 1}, "a"),
        ({"revision": first}, "a"),
        ({"sort_by": "mod_revision", "order": "descend"}, "acb"),
        ({"min_create_revision": middle}, "bc"),
        ({"max_create_revision": middle}, "ab"),
        ({"min_mod_revision": last}, "ac"),
        ({"max_mod_revision": middle}, "b"),
    ]:
        assert keys(run(etcd, get("a", "z", **options))) == list(expected), options
    assert run(etcd, get("a", keys_only=True))[0].value == b""
    counted = run(etcd, get("a", "z", count_only=True))
    assert (counted.count, counted.kvs) == (3, ())
