"""Behavior that ``compat.etcd3`` adds to python-etcd3, against a real server."""

import gc
import pickle
import queue
import subprocess
import sys
import threading
import weakref
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import grpc
import pytest

from etcd_pinwheel import NotSent
from etcd_pinwheel.compat import etcd3
from etcd_pinwheel.compat.etcd3 import calls, exceptions
from etcd_pinwheel.server_stub.local import FaultProxy, LocalCluster, LocalMember
from tests.support.certificates import sign
from tests.support.secured.etcds import ALICE, secured
from tests.support.waiting import eventually, wait_until_disconnected

WAIT_SECONDS = 30.0
process = pytest.mark.process


def run(program: str) -> None:
    subprocess.run([sys.executable, "-W", "error", "-c", program], check=True)


# Importing, and arguments


@process
def test_importing_loads_only_the_client_and_its_own_modules() -> None:
    run(
        "import sys; from etcd_pinwheel import Client\n"
        "from etcd_pinwheel import Lease, Watch; import etcd_pinwheel.protos.authpb\n"
        "Client().close(); before = set(sys.modules)\n"
        "from etcd_pinwheel.compat import etcd3; etcd3.client().close()\n"
        "new = {name for name in set(sys.modules) - before if '.compat' not in name}\n"
        "assert not new and 'etcd3' not in sys.modules, new"
    )


@process
def test_after_install_every_form_of_import_works() -> None:
    run(
        "from etcd_pinwheel.compat import etcd3 as ours; ours.install(); ours.install()\n"
        "import etcd3, etcd3.exceptions, etcd3.etcdrpc.rpc_pb2_grpc as stubs\n"
        "from etcd3.client import KVMetadata; from etcd3.events import PutEvent\n"
        "from etcd3.etcdrpc.kv_pb2 import Event; from etcd3.etcdrpc import rpc_pb2, KVStub\n"
        "assert etcd3 is ours and PutEvent is ours.events.PutEvent and stubs.KVStub is KVStub\n"
        "assert isinstance(etcd3.client(), etcd3.Etcd3Client)"
    )


@process
def test_bugs_of_python_etcd3_are_not_reproduced(etcd: Any) -> None:
    for key in (b"ab\xff1", b"ac"):
        revision = etcd.put(key, "v").header.revision
    etcd.put(b"ab\xff1", "w")
    assert [kv.key for _, kv in etcd.get_prefix("a", min_create_revision=revision)] == [b"ac"]
    assert etcd.get("ac", count_only=True) == (None, None)
    assert etcd.delete_prefix(b"ab\xff").deleted == 1
    with pytest.raises(grpc.RpcError, match="key is not provided"):
        etcd.delete_prefix("")


@process
def test_subclasses_keep_working(member: LocalMember) -> None:
    class Own(etcd3.Etcd3Client):
        def __init__(self, host: str) -> None:
            super().__init__(host)
            self.endpoints = [self._url]
            self.channel = grpc.insecure_channel(self._url)
            self.kvstub = etcd3.etcdrpc.KVStub(self.channel)

        def lease(self, ttl: int, lease_id: int | None = None) -> Any:
            return super().lease(ttl + 1, lease_id)

    class OwnLock(etcd3.Lock):
        def acquire(self) -> bool:
            return super().acquire(1)

    with Own(member.endpoint) as etcd, etcd.channel, OwnLock("door", 60, etcd) as lock:
        assert (lock.is_acquired(), lock.lease.ttl) == (True, 61)


@process
def test_a_program_survives_a_leader_failure() -> None:
    with LocalCluster() as cluster, etcd3.client(",".join(cluster.endpoints)) as etcd:
        leader, responses = cluster.wait_for_leader(), queue.Queue()
        etcd.pinwheel.set_endpoints(leader.endpoint)
        events, _ = etcd.watch("k")
        etcd.add_watch_callback("k", responses.put)
        lease = etcd.lease(60)
        etcd.pinwheel.set_endpoints(cluster.endpoints)
        leader.kill()
        cluster.wait_for_leader()
        etcd.put("k", "v", lease=lease)
        assert next(events).value == responses.get(timeout=WAIT_SECONDS).events[0].value == b"v"
        assert lease.refresh()[0].TTL == 60
        eventually(
            lambda: etcd.channel and etcd.endpoint_in_use.netloc != leader.endpoint, message="moved"
        )


@process
def test_an_outage_is_reported_soon_and_watches_miss_nothing(
    etcd: Any, member: LocalMember, monkeypatch: pytest.MonkeyPatch
) -> None:
    with FaultProxy(member.endpoint) as proxy, etcd3.client(proxy.endpoint) as cut_off:
        events, _ = cut_off.watch_prefix("k")
        proxy.refuse()
        proxy.cut()
        wait_until_disconnected(cut_off.pinwheel)
        monkeypatch.setattr(calls, "ENDPOINT_TIMEOUT_SECONDS", 0.05)
        with pytest.raises(exceptions.ConnectionFailedError) as caught:
            cut_off.get("k")
        assert isinstance(caught.value.__cause__.error, NotSent)
        assert caught.value.__cause__.error.elapsed_seconds < calls.DEFAULT_TIMEOUT_SECONDS / 2
        with pytest.raises(grpc._channel._InactiveRpcError, match="UNAVAILABLE"):
            next(cut_off.members)
        monkeypatch.setattr(calls, "ENDPOINT_TIMEOUT_SECONDS", WAIT_SECONDS)
        etcd.put("k1", "v")
        etcd.delete("k1")
        proxy.heal()
        assert [type(next(events)).__name__ for _ in "12"] == ["PutEvent", "DeleteEvent"]
        assert cut_off.get("k1") == (None, None)
        assert not cut_off.endpoint_in_use.is_failed()


@process
def test_a_watch_fails_when_the_cluster_has_lost_its_history() -> None:
    with LocalMember() as first, LocalMember() as second, etcd3.client(first.endpoint) as etcd:
        etcd.put("k", "v")
        events, _ = etcd.watch("k")
        outcomes: queue.Queue[Any] = queue.Queue()
        etcd.add_watch_callback("k", outcomes.put)
        etcd.pinwheel.set_endpoints(second.endpoint)
        with pytest.raises(exceptions.ConnectionFailedError):
            next(events)
        assert outcomes.get(timeout=WAIT_SECONDS).code() is grpc.StatusCode.UNAVAILABLE


@process
def test_a_forked_child_continues_and_responses_may_be_large(member: LocalMember) -> None:
    run(
        "import os, queue, warnings; from etcd_pinwheel.compat import etcd3\n"
        "warnings.simplefilter('ignore', DeprecationWarning)\n"
        f"etcd, responses = etcd3.client({member.endpoint!r}), queue.Queue()\n"
        "etcd.add_watch_callback('other', print)\n"
        "if os.fork() == 0:\n"
        "    etcd.add_watch_callback('0', responses.put)\n"
        "    for key in '0123': etcd.put(key, bytes(1_400_000))\n"
        "    assert responses.get(timeout=30).events[0].key == b'0'\n"
        "    etcd.close()\n"
        "else:\n"
        "    assert os.wait()[1] == 0 and len(list(etcd.get_all())) == 4"
    )


@process
def test_a_silent_member_times_out(member: LocalMember) -> None:
    with FaultProxy(member.endpoint) as proxy, etcd3.client(proxy.endpoint) as etcd:
        events, cancel = etcd.watch("k")
        etcd.timeout = 0.2
        proxy.stall()
        with pytest.raises(exceptions.ConnectionTimeoutError):
            etcd.put("k", "v")
        with pytest.raises(exceptions.WatchTimedOut):
            etcd.watch("k")
        cancel()
        assert list(events) == []


@process
def test_a_token_is_renewed() -> None:
    with secured(server_kind="bundled") as server:
        (host,) = server.endpoints
        with pytest.raises(grpc.RpcError, match="invalid user ID or password"):
            etcd3.client(host, user="alice", password="wrong")
        with etcd3.client(host, user=b"alice", password=ALICE["password"]) as etcd:
            server.outdate_tokens()
            etcd.put("a", "v")
            request = etcd3.etcdrpc.RangeRequest(key=b"a")
            own_stub = etcd3.etcdrpc.KVStub(etcd.channel)
            assert own_stub.Range(request, WAIT_SECONDS, metadata=etcd.metadata).count == 1
            assert etcd.kvstub.Range(request, WAIT_SECONDS, metadata=etcd.metadata).count == 1
            with pytest.raises(ValueError, match="another token"):
                etcd.kvstub.Range(request, WAIT_SECONDS, metadata=[("token", "root's")])
            with pytest.raises(grpc.RpcError) as caught:
                etcd.watch("b")
            copied = pickle.loads(pickle.dumps(caught.value))
            assert copied.code() is copied.args[0].code is grpc.StatusCode.PERMISSION_DENIED


@process
def test_tls_by_files_and_by_credentials(tmp_path: Path) -> None:
    authority = sign(tmp_path, "ca")
    server, own = sign(tmp_path, "server", authority, dns="etcd"), sign(tmp_path, "own", authority)
    flags = {"cert": server.certificate_file, "key": server.key_file}
    flags["trusted-ca"] = authority.certificate_file
    files = authority.certificate_file, own.key_file, own.certificate_file
    options = [("grpc.ssl_target_name_override", "etcd")]
    creds = etcd3.MultiEndpointEtcd3Client.get_secure_creds(*files)
    with LocalMember(
        *(f"--{k}-file={v}" for k, v in flags.items()), client_scheme="https"
    ) as member:
        endpoint = etcd3.Endpoint("127.0.0.1", member.client_port, creds=creds, opts=options)
        with (
            etcd3.client("127.0.0.1", member.client_port, *files, grpc_options=options) as one,
            etcd3.MultiEndpointEtcd3Client([endpoint]) as several,
        ):
            one.put("k", "v")
            assert several.get("k")[0] == b"v"
            grpc.channel_ready_future(one.channel).result(WAIT_SECONDS)
    with pytest.raises(ValueError, match="get_secure_creds"):
        etcd3.Endpoint("etcd", 2379, creds=grpc.local_channel_credentials())


# Callbacks


def callback_threads() -> list[threading.Thread]:
    return [each for each in threading.enumerate() if each.name == "etcd-pinwheel callbacks"]


@process
def test_callbacks_run_in_order_on_one_thread_and_survive_errors(etcd: Any, caplog: Any) -> None:
    seen: queue.Queue[Any] = queue.Queue()

    def callback(response: Any) -> None:
        for event in response.events:
            seen.put((event.key, event.value, threading.current_thread()))
        raise ZeroDivisionError

    ids = [etcd.add_watch_callback(key, callback) for key in "ab"]
    written = [(key, b"%d" % number) for key in (b"a", b"b") for number in range(20)]
    for key, value in written:
        etcd.put(key, value)
    got = [seen.get(timeout=WAIT_SECONDS) for _ in written]
    assert sorted((each[:2] for each in got), key=lambda each: each[0]) == written
    (thread,) = {each[2] for each in got}
    for watch_id in (*ids, 404):
        etcd.cancel_watch(watch_id)
    thread.join(WAIT_SECONDS)
    assert not thread.is_alive()
    assert "ZeroDivisionError" in caplog.text


@process
def test_slow_callbacks_get_the_events_of_all_watches_in_order(etcd: Any) -> None:
    """Programs write their data, and then a key that says so."""
    seen: queue.Queue[int] = queue.Queue()
    all_written = threading.Event()

    def callback(response: Any) -> None:
        all_written.wait(WAIT_SECONDS)
        for event in response.events:
            seen.put(event.mod_revision)

    for key in "ab":
        etcd.add_watch_callback(key, callback)
    events, _ = etcd.watch("a", range_end="c")
    written = [(etcd.put(key, "v"), next(events))[1].mod_revision for key in "abaabbba"]
    all_written.set()
    assert [seen.get(timeout=WAIT_SECONDS) for _ in written] == written


@process
def test_a_callback_may_watch_and_close(etcd: Any) -> None:
    seen: queue.Queue[bytes] = queue.Queue()

    def callback(response: Any) -> None:
        etcd.add_watch_callback("other", print)
        event = etcd.watch_once("k", start_revision=response.header.revision)
        etcd.close()
        seen.put(event.value)

    etcd.add_watch_callback("k", callback, start_revision=etcd.put("k", "v").header.revision)
    assert seen.get(timeout=WAIT_SECONDS) == b"v"
    eventually(lambda: not callback_threads(), message="the thread has ended")


@process
def test_a_callback_gets_the_error_that_ends_its_watch(etcd: Any) -> None:
    outcomes: queue.Queue[Any] = queue.Queue()
    etcd.put("k", "v")
    etcd.compact(revision := etcd.put("k", "v").header.revision)
    etcd.add_watch_callback("k", outcomes.put, start_revision=1)
    assert outcomes.get(timeout=WAIT_SECONDS).compacted_revision == revision
    eventually(lambda: not callback_threads(), message="the thread has ended")


@process
def test_closing_the_client_ends_an_iteration(etcd: Any) -> None:
    with ThreadPoolExecutor(1) as pool:
        events = pool.submit(list, etcd.watch("k")[0])
        etcd.close()
        assert events.result(WAIT_SECONDS) == []


@process
def test_an_unclosed_client_ends_with_its_last_reference(etcd: Any, member: LocalMember) -> None:
    responses: queue.Queue[Any] = queue.Queue()
    gc.disable()  # programs that make a client for each request must not wait for it
    try:
        dropped = etcd3.client(member.endpoint)
        dropped.lease(60).refresh()
        connection = weakref.ref(dropped.pinwheel)
        del dropped
        assert connection() is None
    finally:
        gc.enable()
    watching = etcd3.client(member.endpoint)
    watching.add_watch_callback("k", responses.put)
    watcher = weakref.ref(watching.watcher)
    del watching
    gc.collect()
    etcd.put("k", "v")
    assert responses.get(timeout=WAIT_SECONDS).events[0].value == b"v"
    watcher().close()


# Leases and locks


@process
def test_only_what_is_kept_alive_outlives_its_ttl(etcd: Any) -> None:
    lease, lock = etcd.lease(5, keep_alive=True), etcd.lock("kept", ttl=5, keep_alive=True)
    etcd.put("kept", "v", lease=lease)
    assert lock.acquire()
    assert etcd.lock("left", ttl=6).acquire()
    with etcd.lock("left") as next_one:
        assert next_one.is_acquired()
    assert lock.is_acquired()
    assert lease.keys == [b"kept"]
    assert lock.release()
    lease.revoke()
    assert [each.kept.lost.reason.value for each in (lease, lock.lease)] == ["closed", "closed"]


@process
def test_a_lock_that_is_not_acquired_leaves_no_lease(etcd: Any) -> None:
    with etcd.lock("door") as holder:
        leases = set(etcd.pinwheel.leases.list())
        assert not etcd.lock("door").acquire(timeout=0.05)
        assert not holder.acquire(timeout=0)
        assert set(etcd.pinwheel.leases.list()) <= leases
        assert holder.refresh()[0].TTL == 60


@process
def test_a_block_is_entered_only_with_the_lock(etcd: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(etcd3.Lock.acquire, "__defaults__", (0,))
    inside, entered = threading.Lock(), []

    def work(number: int) -> None:
        with etcd.lock("door"):
            assert inside.acquire(blocking=False)
            entered.append(etcd.put("k", str(number)))
            inside.release()

    with ThreadPoolExecutor(4) as pool:
        list(pool.map(work, range(12)))
    assert len(entered) == 12
