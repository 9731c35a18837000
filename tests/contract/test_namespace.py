"""Namespaces."""

from contextlib import closing

import pytest

from etcd_pinwheel import Config, InvalidArgument, MirrorConflict, Txn, get, put, value
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs, v3lockpb
from tests.support.contract import DEADLINE, TTL, contents, fill, keys


def test_keys_are_prefixed(etcd):
    fill(etcd, "a", "z")
    namespace = etcd.namespace("ns/")
    namespace.put("a", "1")
    namespace.namespace("inner/").put("b", "2")
    assert contents(etcd, "ns/") == {"ns/a": "1", "ns/inner/b": "2"}
    assert namespace.get("a").key == b"a"
    assert keys(namespace.range("a", from_key=True)) == ["a", "inner/b"]
    assert [keys(page) for page in namespace.pages("a", "z", page_size=1)] == [["a"], ["inner/b"]]
    assert namespace.delete_prefix("").deleted == 2
    assert list(contents(etcd)) == ["a", "z"]


def test_transaction(etcd):
    etcd.put("ns/a", "1")
    txn = etcd.namespace("ns/").txn().when(value("a") == "1").then(put("b", "2"), get("a"))
    assert keys(txn.commit().responses[1]) == ["a"]
    assert contents(etcd) == {"ns/a": "1", "ns/b": "2"}


def test_watch(etcd):
    with etcd.namespace("ns/").watch("", prefix=True) as watch:
        fill(etcd, "outside", "ns/inside")
        assert watch.next_event(DEADLINE).key == b"inside"


def test_previous_values_have_no_prefix(etcd):
    namespace = etcd.namespace("ns/")
    namespace.put("k", "1")
    with namespace.watch("k", prev_kv=True) as watch:
        assert namespace.put("k", "2", prev_kv=True).prev_kv.key == b"k"
        assert keys(namespace.delete("k", prev_kv=True).prev_kvs) == ["k"]
        assert [watch.next_event(DEADLINE).prev_kv.key for _ in range(2)] == [b"k", b"k"]


def test_lock(etcd):
    with etcd.namespace("ns/").lock("l", ttl=TTL) as lock:
        assert etcd.lock("ns/l", ttl=TTL).holder().key == b"ns/" + lock.key


def take_job(namespace):
    namespace.queue("inner/q").put("job")
    return namespace.queue("inner/q").take(ttl=TTL)


CLAIMS = {
    "lock": lambda namespace: namespace.lock("inner/l", ttl=TTL),
    "leadership": lambda namespace: namespace.election("inner/e").campaign(ttl=TTL),
    "job": take_job,
}


@pytest.mark.parametrize("kind", CLAIMS)
def test_a_claims_condition_works_in_every_namespace_that_contains_its_key(etcd, kind):
    scopes = [etcd, etcd.namespace("ns/"), etcd.namespace("ns/inner/")]
    with CLAIMS[kind](etcd.namespace("ns/")) as claim:
        guarded = Txn().when(claim.condition)
        assert [each.commit(guarded).succeeded for each in scopes] == [True] * 3
        assert etcd.commit(Txn().then(guarded)).responses[0].succeeded
        with pytest.raises(InvalidArgument, match="outside the transaction's namespace b'other/'"):
            etcd.namespace("other/").commit(guarded)
    assert [each.commit(guarded).succeeded for each in scopes] == [False] * 3


def test_short_lived_namespaces_share_markers_that_none_of_them_lists(etcd):
    leases = len(etcd.leases.list())
    for number in range(20):
        etcd.namespace(f"tenants/{number}/").counter("visits").add(1)
    assert len(etcd.leases.list()) <= leases + 1
    assert etcd.count("tenants/", prefix=True) == 20
    assert etcd.count("", prefix=True) == 21


def test_the_setting_confines_the_whole_client(etcd, connect, server):
    confined = connect([server.endpoint], namespace="ns/")
    first = fill(etcd, "outside", "ns/a")[0]
    with confined.lease(TTL) as lease, confined.lock("l", lease=lease) as lock:
        confined.with_options(timeout=DEADLINE).namespace("inner/").put("b", "2")
        assert confined.leases.time_to_live(lease, keys=True).keys == (lock.key,)
        assert keys(etcd.get_prefix("ns/")) == ["ns/a", "ns/inner/b", f"ns/{lock.key.decode()}"]
    assert keys(confined.call(rpcs.KV_RANGE, pb.RangeRequest(key=b"a")).kvs) == ["a"]
    create = pb.WatchCreateRequest(key=b"\0", range_end=b"\0", start_revision=first)
    with closing(confined.stream(rpcs.WATCH_WATCH, pb.WatchRequest(create_request=create))) as raw:
        assert next(each for each in raw if each.events).events[0].kv.key == b"a"
    with pytest.raises(InvalidArgument, match="does not support namespaces"):
        confined.call(rpcs.LOCK_LOCK, v3lockpb.LockRequest(name=b"l"))


def test_every_source_has_the_setting(tmp_path):
    (file := tmp_path / "etcd.toml").write_text('namespace = "ns/"')
    configs = (
        Config.from_toml(file),
        Config.from_url("etcd://host?namespace=ns/"),
        Config.from_environment({"ETCD_PINWHEEL_NAMESPACE": "ns/"}),
    )
    assert [each.namespace for each in configs] == ["ns/"] * 3


@pytest.mark.parametrize(("prefix", "dest_prefix"), [("p/sub/", "a/p/"), ("x/", "a/x/y/")])
def test_a_mirror_finds_an_overlap_across_namespaces(etcd, server, connect, prefix, dest_prefix):
    etcd.put("a/p/keep", "")
    source = connect([server.endpoint], namespace="a/")
    with pytest.raises(MirrorConflict, match="the destination is the source itself"):
        source.make_mirror(etcd, prefix=prefix, dest_prefix=dest_prefix, overwrite=True).open()
    assert etcd.count("a/", prefix=True) == 1


def test_a_mirror_may_keep_its_prefix_in_another_namespace(etcd, server, connect):
    etcd.put("a/p/k", "v")
    with connect([server.endpoint], namespace="a/").make_mirror(
        connect([server.endpoint], namespace="b/"), prefix="p/"
    ) as mirror:
        mirror.sync()
    assert etcd.get("b/p/k").text == "v"


def test_the_namespace_hides_a_marker_prefix_that_lies_in_it(server, connect):
    etcd = connect([server.endpoint], namespace="app/", exactly_once_prefix="app/once/")
    etcd.put("k", "v", retry="exactly_once")
    assert [kv.key for kv in etcd.get_prefix("")] == [b"k"]


def test_a_claims_condition_works_in_a_raw_transaction(etcd):
    with etcd.namespace("ns/").lock("l", ttl=TTL) as lock:
        assert etcd.call(rpcs.KV_TXN, Txn().when(lock.condition).to_request()).succeeded


def test_a_claims_condition_works_in_a_raw_transaction_with_the_setting(server, connect):
    etcd = connect([server.endpoint], namespace="ns/")
    with etcd.lock("l", ttl=TTL) as lock:
        assert etcd.call(rpcs.KV_TXN, etcd.txn().when(lock.condition).to_request()).succeeded
