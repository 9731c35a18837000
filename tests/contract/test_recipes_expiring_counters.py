"""The ``ttl`` of counters and of ``update``."""

from datetime import timedelta

import pytest

from etcd_pinwheel import InvalidArgument
from tests.support.contract import granted_ttls

WINDOW = 777


def test_a_window_starts_at_the_first_addition(etcd):
    counter = etcd.counter("hits", ttl=timedelta(seconds=WINDOW))
    assert counter.add() == 1
    lease = etcd.get("hits").lease
    assert (counter.add(), etcd.counter("hits").add()) == (2, 3)
    assert (etcd.get("hits").lease, granted_ttls(etcd, "hits")) == (lease, {WINDOW})
    etcd.leases.revoke(lease)  # as its expiry would
    assert (counter.value(), counter.add()) == (0, 1)
    assert granted_ttls(etcd, "hits") == {WINDOW}


def test_a_key_without_a_lease_gets_the_ttl(etcd):
    etcd.put("k", "a")
    assert etcd.update("k", lambda old: old + b"b", ttl=float(WINDOW)) == b"ab"
    assert granted_ttls(etcd, "k") == {WINDOW}
    assert etcd.update("k", lambda _: None, ttl=WINDOW) is None
    assert etcd.get("k") is None


def test_invalid_arguments(etcd):
    with pytest.raises(InvalidArgument, match="either ttl or lease"):
        etcd.update("k", lambda _: "v", ttl=1, lease=1)
    for ttl in (0, 1.5, "1"):
        with pytest.raises(InvalidArgument, match="ttl must be"):
            etcd.counter("k", ttl=ttl)
