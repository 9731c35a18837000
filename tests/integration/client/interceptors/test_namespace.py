"""Namespaces: the same operations for the keys with a prefix."""

from typing import Any

import pytest

from etcd_pinwheel import Client, InvalidArgument, Txn, delete, get, put, version
from etcd_pinwheel.client.interceptors.namespace import NamespaceInterceptor
from etcd_pinwheel.protos.etcdserverpb import RangeRequest

WAIT_SECONDS = 30.0


@pytest.mark.parametrize(
    ("prefix", "key", "end", "whole"),
    [
        (b"a/", b"x", b"", (b"a/x", b"")),
        (b"a/", b"x", b"y", (b"a/x", b"a/y")),
        (b"a/", b"x", b"\0", (b"a/x", b"a0")),
        (b"a/", b"\0", b"\0", (b"a/\0", b"a0")),
        (b"a/", b"", b"", (b"", b"")),
        (b"\xff", b"x", b"\0", (b"\xffx", b"\0")),
    ],
)
def test_ranges_stay_inside_the_namespace(
    prefix: bytes, key: bytes, end: bytes, whole: tuple[bytes, bytes]
) -> None:
    request = RangeRequest(key=key, range_end=end)
    sent = NamespaceInterceptor(prefix).add_to(request)
    assert (sent.key, sent.range_end) == whole
    assert (request.key, request.range_end) == (key, end), "it may be sent again"


pytestmark = pytest.mark.process


def test_returned_keys_omit_the_prefix(etcd: Any, direct: Client) -> None:
    direct.put("other", "1")
    direct.put("a/", "not a key of the namespace, where it would have no name")
    inside = etcd.namespace("a/")
    inside.put("x", "1", prev_kv=True)
    assert inside.put("x", "2", prev_kv=True).prev_kv.key == b"x"
    assert direct.get("a/x").value == inside.get("x").value == b"2"
    assert [kv.key for kv in inside.range("", prefix=True)] == [b"x"]
    assert [kv.key for page in inside.pages("", prefix=True) for kv in page] == [b"x"]
    with pytest.raises(InvalidArgument):
        etcd.namespace("")
    deleted = inside.delete("", prefix=True, prev_kv=True)
    assert [kv.key for kv in deleted.prev_kvs] == [b"x"]
    assert direct.count("", prefix=True) == 2


def test_transactions_and_nested_namespaces(etcd: Any, direct: Client) -> None:
    inside = etcd.namespace("a/").namespace("b/")
    inner = Txn().then(put("deep", "1"), get("", prefix=True))
    result = inside.txn().when(version("x") == 0).then(put("x", "1"), inner).commit()
    assert [kv.key for kv in result.responses[1].responses[1]] == [b"deep", b"x"]
    assert [kv.key for kv in direct.get_prefix("")] == [b"a/b/deep", b"a/b/x"]
    assert (
        inside.txn().then(delete("x", prev_kv=True)).commit().responses[0].prev_kvs[0].key == b"x"
    )


def test_watches_leases_and_locks(etcd: Any, direct: Client) -> None:
    inside = etcd.namespace("a/")
    with inside.watch("", prefix=True, prev_kv=True) as watch, inside.lease(ttl=60) as lease:
        direct.put("a/x", "1", lease=lease.id)
        direct.put("elsewhere", "1", lease=lease.id)
        direct.put("a/x", "2", lease=lease.id)
        assert watch.next_event(WAIT_SECONDS).key == b"x"
        event = watch.next_event(WAIT_SECONDS)
        assert (event.key, event.prev_kv.key) == (b"x", b"x")
        assert lease.time_to_live(keys=True).keys == (b"x",)
    with (
        inside.lock("door", ttl=60) as lock,
        etcd.lock("door", ttl=60, timeout=WAIT_SECONDS) as other,
    ):
        assert (lock.key[:5], other.key[:5]) == (b"door/", b"door/")
        assert direct.count("a/door/", prefix=True) == direct.count("door/", prefix=True) == 1
        assert inside.txn().when(lock.condition).commit().succeeded


def test_the_marker_of_an_exactly_once_write_is_outside(etcd: Any, direct: Client) -> None:
    etcd.namespace("a/").put("x", "1", retry="exactly_once")
    assert (direct.count("a/", prefix=True), direct.count("", prefix=True)) == (1, 2)
