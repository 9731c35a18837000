"""Hints in error messages about what the caller probably meant."""

import copy
from collections.abc import Callable
from typing import Any

import pytest

from etcd_pinwheel import LeaseNotFound, Refused, put

pytestmark = pytest.mark.process


@pytest.mark.parametrize(
    "write",
    [
        lambda etcd: etcd.put("k", lease=60),
        lambda etcd: etcd.put("k", lease=60, retry="exactly_once"),
        lambda etcd: etcd.txn().then(put("a"), put("k", lease=60)).commit(),
        lambda etcd: etcd.update("k", lambda _: "v", lease=60),
    ],
    ids=["put", "exactly once", "txn", "update"],
)
def test_seconds_passed_as_a_lease_get_a_hint(etcd: Any, write: Callable[[Any], object]) -> None:
    with pytest.raises(LeaseNotFound, match="60 is a lease ID, not a TTL") as caught:
        write(etcd)
    assert "ttl=60" in str(copy.copy(caught.value))
    assert caught.value.text == "etcdserver: requested lease not found"


def test_an_expired_lease_gets_no_hint(etcd: Any, direct: Any) -> None:
    lease = direct.leases.grant(60)
    direct.leases.revoke(lease)
    with pytest.raises(LeaseNotFound) as caught:
        etcd.put("k", lease=lease)
    assert not caught.value.advice


def test_watching_an_empty_key_gets_a_hint(etcd: Any) -> None:
    inside = etcd.namespace("a/")
    for ask in (etcd.get, etcd.watch, inside.get, inside.watch):
        with pytest.raises(Refused, match="key is not provided"):
            ask("")
