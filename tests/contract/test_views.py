"""Views with other options, and calls with protobuf messages."""

import gc

import pytest
from tenacity import stop_after_attempt

from etcd_pinwheel import InvalidArgument, NotSent, RetryPolicy
from etcd_pinwheel.client.interceptors import AttemptFailed, Code, Delivery
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import (
    PutRequest,
    RangeRequest,
    SnapshotRequest,
    StatusRequest,
)
from tests.support.client.interceptors import interceptor, raising
from tests.support.contract import BRIEF, DEADLINE, TTL
from tests.support.waiting import eventually


@pytest.fixture
def calls():
    return []


@pytest.fixture
def etcd(connect, server, calls):
    recorder = interceptor(before=calls.append, on_stream=calls.append)
    return connect([server.endpoint], interceptors=[recorder], metadata={"a": "1"})


def test_a_view_shares_the_connections_but_not_the_options(etcd, calls):
    view = etcd.with_options(timeout=99, metadata={"b": "2"})
    view.put("k", "v")
    view.with_options(metadata={"A": "3"}).leases.grant(TTL)
    view.namespace("ns/").get("k")
    etcd.get("k")
    assert [(call.options.timeout, dict(call.metadata)) for call in calls] == [
        (99, {"a": "1", "b": "2"}),
        (99, {"a": "3", "b": "2"}),
        (99, {"a": "1", "b": "2"}),
        (DEADLINE, {"a": "1"}),
    ]
    assert [each.calls for each in etcd.endpoints.values()] == [len(calls)]


def test_a_view_of_a_namespace_keeps_its_prefix(etcd):
    etcd.namespace("ns/").with_options(timeout=DEADLINE).put("k", "v")
    assert etcd.get("ns/k").text == "v"


def test_watches_carry_the_views_metadata(etcd, calls):
    with etcd.watch("k"), etcd.with_options(metadata={"a": "2"}).watch("k"):
        assert [call.metadata["a"] for call in calls if call.rpc is rpcs.WATCH_WATCH] == ["1", "2"]


def test_retry(connect, server):
    etcd = connect([server.endpoint], exactly_once_prefix="markers/")
    view = etcd.with_options(retry="exactly_once")
    view.put("k", "v", retry="safe")
    assert etcd.count("markers/", prefix=True) == 0
    view.put("k", "v")
    assert etcd.count("markers/", prefix=True) == 1


def test_retry_policy(connect, server):
    fault = AttemptFailed(Code.UNAVAILABLE, "injected", Delivery.NOT_SENT)
    etcd = connect(
        [server.endpoint],
        interceptors=[interceptor(before=raising(fault), per_attempt=True)],
        retry_policy=RetryPolicy(stop=stop_after_attempt(1)),
    )
    view = etcd.with_options(retry_policy=RetryPolicy(stop=stop_after_attempt(2)))
    for client, attempts in ((etcd, 1), (view, 2)):
        with pytest.raises(NotSent) as caught:
            client.get("k")
        assert caught.value.attempts == attempts


def test_endpoint_timeout(connect, unused_urls):
    with pytest.raises(NotSent):
        connect(unused_urls, timeout=1e6).with_options(endpoint_timeout=BRIEF).get("k")


@pytest.mark.parametrize("option", ["timeout", "retry", "retry_policy", "metadata"])
def test_invalid_options(etcd, option):
    with pytest.raises(InvalidArgument, match=f"^{option}"):
        etcd.with_options(**{option: "x"})
    with pytest.raises(TypeError, match=f"{option}s"):
        etcd.with_options(**{f"{option}s": None})


def test_call(etcd, server, calls):
    revision = etcd.call(rpcs.KV_PUT, PutRequest(key=b"k", value=b"v")).header.revision
    assert etcd.call(rpcs.KV_RANGE, RangeRequest(key=b"k")).kvs[0].mod_revision == revision
    assert etcd.call(rpcs.MAINTENANCE_STATUS, StatusRequest(), endpoint=server.endpoint).version
    assert [call.rpc.name for call in calls] == ["Put", "Range", "Status"]


def test_stream(etcd, calls):
    responses = list(etcd.stream(rpcs.MAINTENANCE_SNAPSHOT, SnapshotRequest()))
    assert responses[0].blob
    assert responses[-1].remaining_bytes == 0
    assert [call.rpc.name for call in calls] == ["Snapshot"]


@pytest.mark.parametrize(
    ("method", "rpc", "message", "problem"),
    [
        ("call", "Put", PutRequest(), "rpc must be an RPC"),
        ("call", rpcs.KV_PUT, RangeRequest(), "must be a PutRequest"),
        ("call", rpcs.MAINTENANCE_SNAPSHOT, SnapshotRequest(), r"use stream\(\)"),
        ("stream", rpcs.KV_PUT, PutRequest(), r"use call\(\)"),
    ],
)
def test_invalid_calls(etcd, method, rpc, message, problem):
    with pytest.raises(InvalidArgument, match=problem):
        getattr(etcd, method)(rpc, message)


def test_short_lived_views_and_stream_names_leave_nothing_behind(etcd):
    with etcd.lock("door", ttl=TTL):  # opens the client's own streams
        pumps = len(etcd._core._pumps())
    for number in range(20):
        view = etcd.with_options(metadata={"x-request-id": str(number)})
        with view.lock("door", ttl=TTL), etcd.watch("k", stream=f"replay-{number}"):
            pass
    eventually(lambda: sum(each.streams for each in etcd.endpoints.values()) <= pumps, 3)

    def is_forgotten():
        gc.collect()
        return len(etcd._core._pumps()) == pumps

    eventually(is_forgotten)
