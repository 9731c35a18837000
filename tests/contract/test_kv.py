"""Reads, writes, paging and compaction."""

import pytest

from etcd_pinwheel import Compacted, FutureRevision, KeyNotFound, LeaseNotFound
from tests.support.contract import TTL, contents, fill, granted_ttls, keys

KEYS = ["a", "b", "b1", "c", "d"]
RANGES = [
    ({}, ["b"]),
    ({"range_end": "d"}, ["b", "b1", "c"]),
    ({"prefix": True}, ["b", "b1"]),
    ({"from_key": True}, ["b", "b1", "c", "d"]),
]


def test_put_and_get(etcd):
    assert etcd.get("k") is None
    created = etcd.put("k", "old").revision
    modified = etcd.put(b"k", b"\x00\xff").revision
    kv = etcd.get("k")
    assert (kv.key, kv.value, kv.version, kv.lease) == (b"k", b"\x00\xff", 2, 0)
    assert (kv.create_revision, kv.mod_revision) == (created, modified)
    assert modified == created + 1


def test_value_as_text_and_json(etcd):
    etcd.put("k", '["é"]')
    assert etcd.get("k").text == '["é"]'
    assert etcd.get("k").json() == ["é"]


def test_reads_at_a_revision(etcd):
    old = etcd.put("k", "old").revision
    fill(etcd, "k", "k2")
    assert etcd.get("k", revision=old).value == b"old"
    assert etcd.range("k", revision=old)[0].value == b"old"
    assert keys(etcd.get_prefix("k", revision=old)) == ["k"]
    assert etcd.count("k", prefix=True, revision=old) == 1
    assert [keys(page) for page in etcd.pages("k", prefix=True, revision=old)] == [["k"]]
    with pytest.raises(FutureRevision):
        etcd.get("k", revision=old + 1000)


def test_put_returns_previous_value(etcd):
    etcd.put("k", "1")
    assert etcd.put("k", "2", prev_kv=True).prev_kv.value == b"1"
    assert etcd.put("k", "3").prev_kv is None


def test_put_with_lease(etcd):
    lease = etcd.leases.grant(TTL)
    etcd.put("k", "1", lease=lease)
    assert etcd.get("k").lease == lease.id
    etcd.put("k", "2", ignore_lease=True)
    assert (etcd.get("k").value, etcd.get("k").lease) == (b"2", lease.id)
    etcd.put("k", ignore_value=True)
    assert (etcd.get("k").value, etcd.get("k").lease) == (b"2", 0)
    with pytest.raises(KeyNotFound):
        etcd.put("missing", ignore_value=True)
    etcd.leases.revoke(lease)
    with pytest.raises(LeaseNotFound):
        etcd.put("k", "3", lease=lease.id)


def test_put_with_ttl(etcd):
    etcd.put("k", "v", ttl=TTL)
    assert granted_ttls(etcd, "k") == {TTL}


@pytest.mark.parametrize(("bounds", "expected"), RANGES)
def test_range_bounds(etcd, bounds, expected):
    fill(etcd, *KEYS)
    assert keys(etcd.range("b", **bounds)) == expected
    assert etcd.count("b", **bounds) == len(expected)
    assert [keys(page) for page in etcd.pages("b", **bounds)] == [expected]
    assert etcd.delete("b", **bounds).deleted == len(expected)
    assert set(contents(etcd)) == set(KEYS) - set(expected)


def test_limit_and_keys_only(etcd):
    fill(etcd, "k1", "k2", "k3", "other")
    options = {"limit": 2, "keys_only": True}
    for result in (etcd.range("k", prefix=True, **options), etcd.get_prefix("k", **options)):
        assert [(kv.key, kv.value) for kv in result] == [(b"k1", b""), (b"k2", b"")]
        assert (result.count, result.more) == (3, True)


def test_sorting(etcd):
    values = {"a": "3", "b": "2", "c": "1"}
    for key in "bcaaacbbb":  # Each sort field gives a different order.
        etcd.put(key, values[key])
    for sort_by, expected in [
        ("key", "abc"),
        ("create_revision", "bca"),
        ("mod_revision", "acb"),
        ("version", "cab"),
        ("value", "cba"),
    ]:
        for order, step in [("ascend", 1), ("descend", -1)]:
            options = {"sort_by": sort_by, "order": order}
            assert keys(etcd.range("a", "z", **options)) == list(expected[::step]), options
            assert keys(etcd.get_prefix("", **options)) == list(expected[::step]), options


def test_revision_filters(etcd):
    _, middle, _, _ = fill(etcd, "a", "b", "c", "a")
    assert keys(etcd.range("a", "z", min_create_revision=middle)) == ["b", "c"]
    assert keys(etcd.range("a", "z", max_create_revision=middle)) == ["a", "b"]
    assert keys(etcd.range("a", "z", min_mod_revision=middle + 1)) == ["a", "c"]
    assert keys(etcd.range("a", "z", max_mod_revision=middle)) == ["b"]


def test_pages_share_one_revision(etcd):
    fill(etcd, *KEYS)
    pages = iter(etcd.pages("", prefix=True, page_size=2))
    assert keys(next(pages)) == ["a", "b"]
    etcd.delete("d")
    assert [keys(page) for page in pages] == [["b1", "c"], ["d"]]


def test_pages_skip_no_adjacent_key(etcd):
    adjacent = ["a", "a\0", "a\0\0", "a\1"]
    fill(etcd, *adjacent)
    assert [keys(page) for page in etcd.pages("a", "b", page_size=1)] == [[k] for k in adjacent]


def test_pages_keys_only(etcd):
    fill(etcd, "a", "b")
    pages = etcd.pages("a", "z", page_size=1, keys_only=True)
    assert [kv.value for page in pages for kv in page] == [b"", b""]


def test_delete_returns_previous_values(etcd):
    fill(etcd, "a", "b")
    assert [kv.value for kv in etcd.delete("a", prev_kv=True).prev_kvs] == [b"a"]
    assert etcd.delete("b").prev_kvs == ()
    assert etcd.delete("b").deleted == 0


def test_delete_prefix(etcd):
    fill(etcd, *KEYS)
    result = etcd.delete_prefix("b", prev_kv=True)
    assert (result.deleted, keys(result.prev_kvs)) == (2, ["b", "b1"])
    assert list(contents(etcd)) == ["a", "c", "d"]


@pytest.mark.parametrize("physical", [False, True])
def test_compact(etcd, physical):
    first, second, _ = fill(etcd, "k", "k", "k")
    etcd.compact(second, physical=physical)
    assert etcd.get("k", revision=second).version == 2
    with pytest.raises(Compacted):
        etcd.get("k", revision=first)
