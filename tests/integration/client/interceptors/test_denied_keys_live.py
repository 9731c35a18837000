"""Every path to a denial names the request's keys, as the server saw them."""

import pytest

from etcd_pinwheel import BulkWriteError, PermissionDenied, put, value
from etcd_pinwheel.protos import etcdserverpb as pb
from etcd_pinwheel.protos import rpcs
from tests.support.secured.etcds import ALICE, secured

pytestmark = pytest.mark.process
ROOT = {"username": "root", "password": "root's"}


@pytest.fixture(scope="module", params=["etcd", "bundled"])
def server_kind(request):
    return request.param


@pytest.fixture(scope="module")
def endpoints(server_kind):
    with secured(server_kind=server_kind) as etcd:
        yield etcd.endpoints


def needs(call):
    with pytest.raises(PermissionDenied) as caught:
        call()
    assert f"; the request needs {caught.value.needs}" in str(caught.value)
    return caught.value.needs


def test_calls_and_watches_name_their_keys_with_the_namespace(endpoints, connect):
    etcd = connect(endpoints, **ALICE, namespace="x/", batch_reads=True)
    assert needs(lambda: etcd.get("k")) == "read permission on 'x/k'"
    assert needs(lambda: etcd.put("k", "v")) == "write permission on 'x/k'"
    assert needs(lambda: etcd.put("k", "v", retry="exactly_once")) == "write permission on 'x/k'"
    assert needs(lambda: etcd.delete_prefix("p/")) == "write permission on the prefix 'x/p/'"
    assert needs(lambda: etcd.get_prefix("")) == "read permission on the prefix 'x/'"
    assert needs(lambda: list(etcd.pages("p/", prefix=True))).endswith("the prefix 'x/p/'")
    assert needs(lambda: etcd.watch_prefix("p/").open()) == "read permission on the prefix 'x/p/'"
    update = etcd.txn().when(value("k") == "1").then(put("k", "2"))
    assert needs(update.commit) == "readwrite permission on 'x/k'"
    with pytest.raises(BulkWriteError, match="write permission on 'x/k' and 'x/l'"):
        etcd.put_many({"k": "v", "l": "v"})


def test_lease_calls_name_the_lease(endpoints, connect):
    root, etcd = connect(endpoints, **ROOT), connect(endpoints, **ALICE)
    lease = root.leases.grant(600).id
    root.put("x", "", lease=lease)
    keys = f"every key of lease {lease:x}"
    assert needs(lambda: etcd.put("a", "", lease=lease)) == f"write permission on 'a' and {keys}"
    assert needs(lambda: etcd.leases.revoke(lease)) == f"write permission on {keys}"


@pytest.mark.parametrize("server_kind", ["bundled"], indirect=True)
def test_streams_that_only_new_releases_check_name_their_keys(endpoints, connect):
    root, etcd = connect(endpoints, **ROOT), connect(endpoints, **ALICE)
    lease = root.leases.grant(600).id
    root.put("x", "", lease=lease)
    keys = f"every key of lease {lease:x}"
    assert needs(lambda: etcd.leases.keep_alive_once(lease)) == f"write permission on {keys}"
    stream = etcd.stream(rpcs.KV_RANGE_STREAM, pb.RangeRequest(key=b"x"))
    assert needs(lambda: list(stream)) == "read permission on 'x'"
