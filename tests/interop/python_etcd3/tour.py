"""A program for python-etcd3 that prints what it gets: ``tour.py PORT``, on a new member."""

import io
import queue
import sys

import etcd3
import grpc

etcd = etcd3.client(host="127.0.0.1", port=sys.argv[1], timeout=30)
tx = etcd.transactions


def plain(value):
    """Return a result without what differs between runs, and between releases of protobuf."""
    if isinstance(value, etcd3.events.Event):
        return type(value).__name__, value.key, value.value, value.prev_value, value.mod_revision
    if hasattr(value, "ListFields"):
        fields = {field.name: plain(each) for field, each in value.ListFields()}
        hidden = ("cluster_id", "member_id", "raft_term")
        return type(value).__name__, {name: fields[name] for name in fields if name not in hidden}
    if type(value).__name__ in ("KVMetadata", "WatchResponse", "Alarm"):
        return type(value).__name__, {name: plain(each) for name, each in vars(value).items()}
    if isinstance(value, tuple):
        return tuple(map(plain, value))
    if isinstance(value, str | bytes | int | None):
        return value
    return [plain(each) for each in value]


def show(code):
    try:
        result = plain(eval(code))
    except grpc.RpcError as error:
        result = "RpcError", error.code().name, error.details()
    except Exception as error:
        result = type(error).__name__, vars(error)
    print(f"{code}\n    {result}")


show('etcd.put("a/1", "one")')
show('etcd.put(b"a/2", "zwölf")')
show('etcd.put("a/1", b"", prev_kv=True)')
show('etcd.put("a/1", 5)')
show('etcd.put("", "no key")')
show('etcd.put("a/3", "v", lease=404)')
show('etcd.put("a/3", b"x" * 1_600_000)')
show('etcd.get("a/1"), etcd.get("a/2", serializable=True), etcd.get("missing")')
show('etcd.get_prefix("a/", sort_order="descend", sort_target="mod", keys_only=True)')
show('etcd.get_prefix("a/", sort_order="sideways")')
show('etcd.get_range("a/2", "b"), etcd.get_all()')
show('etcd.get_prefix_response("a/")')
show('etcd.put_if_not_exists("a/1", "v"), etcd.put_if_not_exists("b", "v")')
show('etcd.replace("b", "x", "y"), etcd.replace("b", "v", "w")')
show('etcd.transaction([tx.mod("b") > "1"], [tx.put("c", "v"), tx.get("a/", "a0")], [])')
show('etcd.transaction([tx.value("b") != "w"], [], [tx.txn([], [tx.delete("c", None, True)], [])])')
show('etcd.transaction([tx.value("b")], [], [])')
show('etcd.delete("b"), etcd.delete("b"), etcd.delete("a/2", prev_kv=True, return_response=True)')
show('etcd.delete_prefix("a/")')

lease = etcd.lease(100, lease_id=7)
etcd.put("leased", "v", lease=lease)
show('lease.id, lease.ttl, lease.granted_ttl, lease.keys, etcd.get("leased")[1].lease_id')
show("[(reply.ID, reply.TTL) for reply in lease.refresh()]")
show("etcd.lease(100, lease_id=7)")
show("lease.revoke(), lease.remaining_ttl, lease.keys, lease.refresh()[0].TTL")
show("lease.revoke()")

events, cancel = etcd.watch_prefix("w/", prev_kv=True)
responses = queue.Queue()
watch_id = etcd.add_watch_callback("w/1", responses.put)
etcd.put("w/1", "first")
show("responses.get(timeout=30)")
etcd.cancel_watch(watch_id)
revision = etcd.delete("w/1", return_response=True).header.revision
show("next(events), next(events), cancel(), list(events)")
show('etcd.watch_once("w/1", start_revision=revision)')
show('etcd.watch_prefix_once_response("w/", start_revision=2)')
show('etcd.watch_once("w/1", timeout=0.01)')
show("etcd.compact(revision), etcd.compact(revision)")
show('next(etcd.watch("w/1", start_revision=2)[0])')

lock = etcd.lock("door", ttl=100)
show("lock.refresh()")
show("lock.acquire(), lock.key, len(lock.uuid), lock.is_acquired(), etcd.lock('door').acquire(0)")
show("lock.refresh()[0].TTL, lock.release(), lock.release(), lock.is_acquired()")

(member,) = etcd.members
status = etcd.status()
show("status.leader.id == member.id, status.db_size > 0, len(member.client_urls)")
show("etcd.remove_member(404)")
show("etcd.create_alarm(), list(etcd.list_alarms())")
show('etcd.put("full", "v")')
show(
    "etcd.disarm_alarm(), list(member.active_alarms), etcd.defragment(), type(etcd.hash()).__name__"
)
snapshot = io.BytesIO()
show("etcd.snapshot(snapshot), snapshot.tell() % 512")

rpc = etcd3.etcdrpc
show('etcd.kvstub.Range(rpc.RangeRequest(key=b"a"), 30, metadata=etcd.metadata).count')
show("rpc.AuthStub(etcd.channel).UserList(rpc.AuthUserListRequest(), 30).users")
show("rpc.kv_pb2.Event.DELETE, etcd.call_credentials, etcd.uses_secure_channel")
etcd.close()
show('etcd.get("a")')
