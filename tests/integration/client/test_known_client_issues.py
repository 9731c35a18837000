"""The most reported issues of other Python clients, checked against this one.

Issue numbers are python-etcd3's (kragniz/python-etcd3) unless another repository is named.
"""

import asyncio
import subprocess
import sys
import textwrap
import threading
import time
from typing import Any

import psutil
import pytest
import structlog

from etcd_pinwheel import (
    AsyncClient,
    Client,
    Endpoint,
    NotSent,
    ReplyTooLarge,
    Tls,
    prefix_end,
)
from etcd_pinwheel.client.error_handler.backoff import Backoff
from etcd_pinwheel.server_stub.local import LocalMember
from tests.support.client.failing import wait_for_reason
from tests.support.waiting import eventually

pytestmark = pytest.mark.process

NOWHERE = "127.0.0.1:1"


def run_script(script: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, "-c", textwrap.dedent(script), *arguments],
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )


def test_several_endpoints_are_accepted(server: LocalMember, connect: Any) -> None:
    """#150, #103, #106, #1596, PR #2107: more than one endpoint, and any may be down."""
    etcd = connect([NOWHERE, server.endpoint])
    for _ in range(4):
        etcd.put("k", "v")
    assert etcd.get("k").version == 4


def test_the_package_imports_with_the_current_protobuf() -> None:
    """#2709, #2242, #2000: importable with the protobuf that pip installs."""
    done = run_script("import google.protobuf, etcd_pinwheel; etcd_pinwheel.Client; print('ok')")
    assert (done.stdout, done.stderr) == ("ok\n", "")


def test_other_packages_may_register_the_same_proto_files() -> None:
    """etcd-io/etcd#19106: another package's rpc.proto in the same process."""
    done = run_script(
        """
        from google.protobuf import descriptor_pb2, descriptor_pool
        for name, package in [("rpc.proto", "etcdserverpb"), ("kv.proto", "mvccpb")]:
            file = descriptor_pb2.FileDescriptorProto(name=name, package=package)
            file.message_type.add(name="KeyValue")
            file.message_type.add(name="RangeRequest")
            descriptor_pool.Default().Add(file)
        from etcd_pinwheel import Client
        from etcd_pinwheel.protos.etcdserverpb import RangeRequest
        print(RangeRequest(key=b"k").key)
        """
    )
    assert done.stdout == "b'k'\n", done.stderr


def test_a_call_fails_when_etcd_is_down(connect: Any) -> None:
    """#88: no error when etcd is down; here a typed one, in time, that says why."""
    with connect([NOWHERE], timeout=0.5) as etcd:
        wait_for_reason(etcd, "refused")
        started = time.monotonic()
        with pytest.raises(NotSent, match=r"(?i)refused") as caught:
            etcd.get("k")
        assert time.monotonic() - started < 5
    assert isinstance(caught.value, ConnectionError)


def test_backoff_does_not_depend_on_tenacity_internals() -> None:
    """#2149: locks broke with a newer tenacity. These numbers are what we promise."""

    class NoJitter:
        def uniform(self, low: float, high: float) -> float:
            return 0.0

    backoff = Backoff(NoJitter(), first_seconds=0.025, max_seconds=1.0)  # type: ignore[arg-type]
    waits = [backoff.seconds(round_) for round_ in range(1, 9)]
    assert waits == [0.025, 0.05, 0.1, 0.2, 0.4, 0.8, 1.0, 1.0]


def test_threads_share_a_client(server: LocalMember) -> None:
    """#224, gaopeiliang/aioetcd3#4: thread safety. (Fork: test_lifecycle.py.)"""
    wrong: list[BaseException] = []
    with Client([server.endpoint]) as etcd:

        def work(number: int) -> None:
            try:
                for round_ in range(25):
                    etcd.put(f"c/{number}", str(round_))
                    kv = etcd.get(f"c/{number}")
                    assert kv is not None
                    assert kv.value == str(round_).encode()
            except BaseException as error:
                wrong.append(error)

        threads = [threading.Thread(target=work, args=(n,)) for n in range(12)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
    assert wrong == []


def test_clients_do_not_leak(server: LocalMember) -> None:
    """#291, #1411: threads and connections leaked with every client."""

    def held() -> tuple[int, int]:
        process = psutil.Process()
        return threading.active_count(), len(process.net_connections("tcp"))

    before = held()
    for _ in range(5):
        with Client([server.endpoint]) as etcd:
            etcd.get("k")
    eventually(lambda: held() <= before, message=lambda: f"{held()} held, {before} before")


def test_reconnecting_neither_spins_nor_floods_the_log() -> None:
    """#258, #152, lablup/backend.ai#10618: 100 % CPU, a log line every 10 ms."""
    capture = structlog.testing.LogCapture()
    structlog.configure(processors=[capture])
    try:
        before = time.process_time()
        with pytest.raises(NotSent), Client([NOWHERE, "127.0.0.1:2"], timeout=3.0) as etcd:
            etcd.put("k", "v")
        spent = time.process_time() - before
    finally:
        structlog.reset_defaults()
    assert spent < 1.5  # of 3 s: a spin takes all of them
    # The capture also gets the events of the session's `sweepers` clients
    own = {None, f"http://{NOWHERE}", "http://127.0.0.1:2"}
    assert 0 < sum(entry.get("endpoint") in own for entry in capture.entries) <= 4


def test_large_ranges_are_read(etcd: Any, server: LocalMember, connect: Any) -> None:
    """#1228, #1716: "Received message larger than max (… vs. 4194304)" on get_prefix."""
    for number in range(6):
        etcd.put(f"big/{number}", b"x" * 1_000_000)
    assert len(etcd.get_prefix("big/")) == 6  # no limit of 4 MiB
    read = [kv.key for page in etcd.pages("big/", prefix=True, page_size=2) for kv in page]
    assert len(read) == 6
    with pytest.raises(ReplyTooLarge):
        connect([server.endpoint], max_receive_bytes=4 * 2**20).get_prefix("big/")


async def test_asyncio_is_supported(server: LocalMember) -> None:
    """#616, PR #1177, PR #2098: asyncio, with many calls at once."""
    async with AsyncClient([server.endpoint]) as etcd:
        await asyncio.gather(*(etcd.put(f"a/{n}", str(n)) for n in range(100)))
        assert await etcd.count("a/", prefix=True) == 100


def test_tls_is_set_per_endpoint() -> None:
    """martyanov/aetcd#37: TLS, with a different server name for each endpoint."""
    etcd = Client(
        [
            Endpoint("https://10.0.0.1:2379", Tls(server_name="one.example")),
            Endpoint("https://10.0.0.2:2379", Tls(server_name="two.example")),
        ]
    )
    names = [etcd.config.tls_of(endpoint) for endpoint in etcd.config.endpoints]
    assert [tls.server_name for tls in names if tls] == ["one.example", "two.example"]


def test_prefixes_may_end_in_0xff(etcd: Any) -> None:
    """PR #1647, lablup/etcetra#27: wrong range ends, so wrong keys."""
    inside = [b"ab\xff", b"ab\xff\x00", b"ab\xff\xff"]
    for key in [b"ab\xfe", *inside, b"ac", b"ac\xff", b"\xff\xff"]:
        etcd.put(key, "v")
    assert [kv.key for kv in etcd.get_prefix(b"ab\xff")] == inside
    assert prefix_end(b"ab\xff") == b"ac"
    assert [kv.key for kv in etcd.get_prefix(b"\xff")] == [b"\xff\xff"]
    assert etcd.delete_prefix(b"ab\xff").deleted == 3


def test_the_connection_state_is_exposed(server: LocalMember, connect: Any) -> None:
    """Also there (microsoft/etcd3#105): how to tell whether the client is connected."""
    etcd = connect([server.endpoint, NOWHERE])
    etcd.get("k")
    eventually(lambda: etcd.endpoints[f"http://{NOWHERE}"].reason)
    up, down = etcd.endpoints.values()
    assert (up.state.value, up.status.eligible, up.reason) == ("ready", True, "")
    assert (down.state.value, down.status.eligible) == ("failing", False)
    assert "refused" in down.reason.lower()
