"""``get_many``, ``put_many`` and ``delete_many``."""

import asyncio
import pickle
from collections import Counter
from functools import partial

import pytest

from etcd_pinwheel import BulkWriteError, FutureRevision, InvalidArgument, LeaseNotFound
from tests.support.contract import TTL, contents, granted_ttls

ITEMS = {f"k/{number:03}": str(number) for number in range(130)}


def test_round_trip(etcd):
    progress = []
    written = etcd.put_many(ITEMS, progress=progress.append)
    assert (written.count, progress[-1]) == (130, 130)
    assert contents(etcd) == ITEMS

    found = etcd.get_many(iter(["absent", *reversed(ITEMS), b"k/000"]))
    assert [kv.text for kv in found.values()] == [*reversed(ITEMS.values())]
    assert (found.revision, found.missing) == (written.revision, (b"absent",))
    assert found["k/007"] == found[b"k/007"] == etcd.get("k/007")
    assert ("k/007" in found, "absent" in found, 7 in found) == (True, False, False)
    assert pickle.loads(pickle.dumps(found)) == found

    deleted = etcd.delete_many(["absent", *found, "k/000"])
    assert (deleted.deleted, contents(etcd)) == (130, {})
    assert deleted.revision > written.revision
    assert not etcd.delete_many(["absent"])


def test_empty_input(etcd):
    assert etcd.put_many({}).count == etcd.delete_many(iter(())).deleted == 0
    assert etcd.get_many([]) == {}


def test_last_value_wins(etcd):
    etcd.put_many(((f"k/{number % 3}", str(number)) for number in range(12)), batch_size=4)
    assert contents(etcd) == {"k/0": "9", "k/1": "10", "k/2": "11"}


def test_all_batches_read_one_revision(etcd, direct):
    old = etcd.put_many({"a": "1", "b": "1", "c": "1"}).revision
    found = etcd.get_many(["a", "b", "c"], batch_size=1, progress=lambda _: direct.put("c", "2"))
    assert [(kv.text, kv.revision) for kv in found.values()] == [("1", old)] * 3
    assert etcd.get_many(["c"], revision=old, serializable=True)["c"].text == "1"
    with pytest.raises(FutureRevision):
        etcd.get_many(["c"], revision=old + 100)


def test_namespace_view_and_lease(etcd):
    lease = etcd.leases.grant(TTL)
    view = etcd.namespace("app/").with_options(retry="exactly_once")
    view.put_many({"a": "1", "b": "2"}, lease=lease)
    assert etcd.get("app/a").lease == lease.id
    assert [kv.key for kv in view.get_many(["a", "b"]).values()] == [b"a", b"b"]
    assert view.delete_many(["a", "c"]).deleted == 1
    assert etcd.get_many(["app/a", "app/b"]).missing == (b"app/a",)


def test_rejected_write(etcd):
    with pytest.raises(BulkWriteError) as raised:
        etcd.put_many({"a": "1", "b": "2", "c": "3"}, lease=404, batch_size=1, concurrency=2)
    error = pickle.loads(pickle.dumps(raised.value))
    assert (error.written, error.not_written, error.unknown) == ((), (b"a", b"b", b"c"), ())
    assert isinstance(error.__cause__, LeaseNotFound)
    assert "0 written, 3 not written, 0 unknown: LeaseNotFound" in str(error)


def test_invalid_item_in_a_collection_sends_nothing(etcd):
    with pytest.raises(InvalidArgument, match=r"items\[1\]: value must be str or bytes"):
        etcd.put_many({"a": "1", "b": 2}, batch_size=1)
    with pytest.raises(InvalidArgument, match="progress must be"):
        etcd.put_many({"a": "1"}, progress=True)
    assert contents(etcd) == {}


def test_resuming_after_an_invalid_item(etcd):
    items = iter([("a", "1"), ("b", "2"), ("c", "3"), ("d", None), ("e", "5")])
    with pytest.raises(BulkWriteError, match=r"items\[3\]") as raised:
        etcd.put_many(items, batch_size=2)
    error = raised.value
    assert (error.written, error.unfinished) == ((b"a", b"b"), ((b"c", b"3"),))
    assert not error.exhausted
    etcd.put_many([*error.unfinished, *items])
    assert contents(etcd) == {"a": "1", "b": "2", "c": "3", "e": "5"}


def test_the_error_has_the_rest_of_an_iterator(etcd):
    with pytest.raises(BulkWriteError) as raised:
        etcd.put_many((item for item in ITEMS.items()), lease=404, batch_size=2)
    error = raised.value
    assert pickle.loads(pickle.dumps(error)).unread is None
    assert not error.exhausted
    etcd.put_many([*error.unfinished, *error.unread])
    assert contents(etcd) == ITEMS


def test_the_blocking_client_rejects_an_async_callback_up_front(direct):
    class Reporter:
        async def __call__(self, done): ...

    for progress in (asyncio.sleep, partial(asyncio.sleep), Reporter()):
        with pytest.raises(InvalidArgument, match="an async function requires AsyncClient"):
            direct.put_many(ITEMS, progress=progress)
    assert contents(direct) == {}


def test_failing_progress_callback(etcd):
    etcd.put_many({"a": "1", "b": "2"})
    with pytest.raises(BulkWriteError) as raised:
        etcd.delete_many(["a", "b"], batch_size=1, concurrency=1, progress=lambda _: 1 / 0)
    assert isinstance(raised.value.__cause__, ZeroDivisionError)
    assert (raised.value.written, raised.value.unfinished) == ((b"a",), (b"b",))
    with pytest.raises(ZeroDivisionError):
        etcd.get_many(["b"], progress=lambda _: 1 / 0)


def test_a_ttl_gives_each_batch_its_own_lease(etcd):
    etcd.namespace("ns/").put_many({f"{n:03}": "v" for n in range(300)}, ttl=TTL)
    keys_per_lease = Counter(kv.lease for kv in etcd.get_prefix("ns/"))
    assert list(keys_per_lease.values()) == [128, 128, 44]
    assert granted_ttls(etcd, "ns/") == {TTL}
    with pytest.raises(InvalidArgument, match="ttl cannot be combined with lease"):
        etcd.put_many({"k": "v"}, ttl=TTL, lease=1)
