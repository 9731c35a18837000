"""The one-liners: put_if_absent, compare_and_swap and watch_prefix."""

import pytest

from etcd_pinwheel import InvalidArgument, LeaseNotFound
from tests.support.contract import DEADLINE, TTL, fill, granted_ttls


def test_put_if_absent(etcd):
    created, refused = etcd.put_if_absent("k", "1"), etcd.put_if_absent("k", "2")
    assert (bool(created), created.current) == (True, None)
    assert (bool(refused), refused.current) == (False, etcd.get("k"))
    assert (refused.current.text, refused.current.mod_revision) == ("1", created.revision)


def test_compare_and_swap_by_value(etcd):
    missing = etcd.compare_and_swap("k", "", "1")
    assert (missing.succeeded, missing.current) == (False, None)
    assert etcd.compare_and_swap("k", None, "")
    assert etcd.compare_and_swap("k", b"", "1")
    assert etcd.compare_and_swap("k", "0", "2").current.text == "1"


def test_compare_and_swap_by_revision_in_a_namespace(etcd):
    inner = etcd.namespace("app/")
    inner.put("k", "same")
    stale = inner.get("k")
    fill(etcd, "other")
    inner.put("k", "same")
    failed = inner.compare_and_swap("k", stale, "new")
    assert (bool(failed), failed.current.key) == (False, b"k")
    assert inner.compare_and_swap("k", failed.current, "new")
    assert etcd.get("app/k").text == "new"


def test_leases(etcd):
    before = set(etcd.leases.list())
    assert etcd.put_if_absent("k", ttl=TTL)
    assert not etcd.put_if_absent("k", ttl=TTL)
    assert set(granted_ttls(etcd, "k")) == {TTL}
    (lease,) = set(etcd.leases.list()) - before
    assert etcd.compare_and_swap("k", "", "1", lease=lease)
    assert etcd.get("k").lease == lease
    etcd.leases.revoke(lease)
    with pytest.raises(LeaseNotFound):
        etcd.put_if_absent("k", lease=lease)


def test_invalid_arguments(etcd):
    etcd.put("other")
    with pytest.raises(InvalidArgument, match="must be a KeyValue of b'k'; got b'other'"):
        etcd.compare_and_swap("k", etcd.get("other"), "v")
    with pytest.raises(InvalidArgument, match="expected must be a KeyValue, str, bytes or None"):
        etcd.compare_and_swap("k", 5, "v")
    with pytest.raises(InvalidArgument, match="ttl cannot be combined with lease"):
        etcd.put_if_absent("k", lease=1, ttl=TTL)
    with pytest.raises(InvalidArgument, match=r"^prefix"):
        etcd.watch_prefix(None)


def test_watch_prefix(etcd):
    first, *_ = fill(etcd, "app/a/1", "app/b", "app/a/2")
    with etcd.namespace("app/").watch_prefix("a/", start_revision=first) as watch:
        assert [watch.next_event(DEADLINE).key for _ in range(2)] == [b"a/1", b"a/2"]
