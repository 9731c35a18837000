"""Writes to a server that acknowledges them as kine does."""

from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest

from etcd_pinwheel import AsyncClient, Client, OutcomeUnknown, Refused
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos.mvccpb import KeyValue
from etcd_pinwheel.protos.rpcs import KV_PUT, KV_RANGE, KV_TXN


class Kine(grpc.GenericRpcHandler):
    """A store of one key. ``rivals`` has a value for each write that another client overtakes."""

    def __init__(self):
        self.history = [KeyValue(), KeyValue(key=b"k", value=b"old", mod_revision=1)]
        self.rivals, self.received = [], []
        self.cluster_id, self.is_readable, self.is_writable = 0, True, True

    def service(self, details):
        for rpc, handle in (KV_PUT, self.put), (KV_RANGE, self.range), (KV_TXN, self.txn):
            if rpc.path == details.method:
                return grpc.unary_unary_rpc_method_handler(
                    handle, rpc.request.FromString, rpc.reply.SerializeToString
                )
        return None

    @property
    def header(self):
        return pb.ResponseHeader(cluster_id=self.cluster_id, revision=len(self.history) - 1)

    def update(self, put, expected):
        """Write the key if it still has the expected revision. A rival's None deletes it."""
        revision = len(self.history)
        if self.rivals:
            value = self.rivals.pop(0)
            rival = KeyValue(key=b"k", value=value, mod_revision=revision)
            self.history.append(KeyValue() if value is None else rival)
        if not self.is_writable or self.history[-1].mod_revision != expected:
            return False
        entry = KeyValue(key=b"k", value=put.value, lease=put.lease, mod_revision=revision)
        self.history.append(entry)
        return True

    def read(self, revision=0):
        entry = self.history[revision or -1]
        return pb.RangeResponse(header=self.header, kvs=[entry] if entry.key else [])

    def put(self, request, _):
        self.received.append("put")
        self.update(request, self.history[-1].mod_revision)
        return pb.PutResponse(header=self.header)

    def range(self, request, context):
        if request.key == b"k":
            self.received.append("range")
        if not self.is_readable:
            context.abort(
                grpc.StatusCode.OUT_OF_RANGE,
                "etcdserver: mvcc: required revision has been compacted",
            )
        return self.read(request.revision)

    def txn(self, request, _):
        if not request.compare:
            return pb.TxnResponse(header=self.header)
        self.received.append("txn")
        if self.update(request.success[0].request_put, request.compare[0].mod_revision):
            return pb.TxnResponse(header=self.header, succeeded=True)
        return pb.TxnResponse(header=self.header, responses=[{"response_range": self.read()}])


@pytest.fixture
def kine():
    kine = Kine()
    with ThreadPoolExecutor(1) as pool:
        server = grpc.server(pool, handlers=[kine])
        kine.endpoint = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        yield kine
        server.stop(None).wait()


@pytest.fixture
def etcd(kine):
    with Client(kine.endpoint, timeout=30) as etcd:
        yield etcd


@pytest.mark.parametrize(("cluster_id", "requests"), [(0, ["put", "range"]), (7, ["put"])])
def test_only_a_put_without_a_cluster_id_is_confirmed(kine, etcd, cluster_id, requests):
    kine.cluster_id = cluster_id
    assert etcd.put("k", "new").revision == 2
    assert kine.received == requests


@pytest.mark.parametrize("rivals", [[b"a"], [b"a", b"b", b"c"], [None], [b"a", None], [b"new"]])
def test_a_dropped_put_is_applied(kine, etcd, rivals):
    kine.rivals = list(rivals)
    result = etcd.put("k", "new", lease=60, prev_kv=True)
    written = kine.history[-1]
    assert (written.value, written.lease, written.mod_revision) == (b"new", 60, result.revision)
    assert len(kine.history) == 2 + len(rivals) + 1, "it was applied once"
    assert (result.prev_kv and result.prev_kv.value) == rivals[-1]


async def test_the_async_client_applies_a_dropped_put(kine):
    kine.rivals = [b"a"]
    async with AsyncClient(kine.endpoint, timeout=30) as etcd:
        assert (await etcd.put("k", "new", retry="at_least_once")).prev_kv is None
    assert kine.history[-1].value == b"new"


def test_a_put_that_cannot_be_applied_is_rejected(kine, etcd):
    kine.is_writable = False
    with pytest.raises(Refused, match="did not apply the put"):
        etcd.put("k", "new")
    assert kine.received == ["put", "range", "txn"]


def test_a_put_that_cannot_be_confirmed_has_an_unknown_outcome(kine, etcd):
    kine.is_readable = False
    with pytest.raises(OutcomeUnknown, match="the read that confirms its put failed"):
        etcd.put("k", "new")
    assert kine.received == ["put", "range"]


PUT, GET = {"request_put": {"key": b"k"}}, {"request_range": {"key": b"k"}}
DELETE = {"request_delete_range": {"key": b"k"}}


def guarded(success, *failure, revision=1):
    unchanged = pb.Compare(key=b"k", target=pb.Compare.MOD, mod_revision=revision)
    return pb.TxnRequest(compare=[unchanged], success=[success], failure=failure)


@pytest.mark.parametrize(
    "request_",
    [
        guarded({"request_put": {"key": b"other"}}, GET),
        guarded({"request_put": {"key": b"k", "ignore_value": True}}, GET),
        guarded({"request_put": {"key": b"k", "prev_kv": True}}, GET),
        guarded({"request_delete_range": {"key": b"k", "range_end": b"l"}}, GET),
        guarded(PUT, PUT),
        guarded(PUT, {"request_range": {"key": b"other"}}),
        guarded(DELETE, GET, revision=0),
        pb.TxnRequest(success=[GET, {"request_delete_range": {"key": b"other"}}]),
    ],
)
def test_a_misread_transaction_is_no_success_and_is_sent_only_once(kine, etcd, request_):
    with pytest.raises(OutcomeUnknown, match="written the compared key instead"):
        etcd.call(KV_TXN, request_)
    kine.received.clear()
    with pytest.raises(Refused, match="may misread"):
        etcd.call(KV_TXN, request_)
    assert kine.received == []


def test_the_last_read_shows_whether_a_transaction_may_be_sent(kine, etcd):
    etcd.get("k")
    with pytest.raises(Refused, match="may misread"):
        etcd.call(KV_TXN, guarded(PUT, PUT))
    kine.cluster_id = 7
    etcd.get("k")
    assert etcd.call(KV_TXN, guarded(PUT, PUT)).succeeded


def test_the_transactions_of_kubernetes_are_sent(kine, etcd):
    for request in guarded(PUT, revision=0), guarded(PUT, GET), guarded(DELETE, GET):
        etcd.call(KV_TXN, request)
    assert kine.received == ["txn"] * 3


def test_a_compare_and_swap_needs_no_confirmation(kine, etcd):
    assert etcd.compare_and_swap("k", etcd.get("k"), "new")
    assert kine.received == ["range", "txn"]
