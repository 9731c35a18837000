"""Measure how long other clients stall while one large operation runs.

The benchmark fills a store and runs each operation on all of it. Meanwhile, another process renews
a lease and reads a small key in a loop. A stall is the longest gap between two responses to the
same kind of request.

    python -m benchmarks pauses [--keys 500000] [--members 1] [--only etcd-pinwheel] [--write-docs]
"""

import argparse
import json
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import asdict, dataclass, replace
from functools import partial
from typing import Any, Final

import grpc

from benchmarks.support import pages, report
from benchmarks.support.real_etcd import etcd_binary
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.protos import rpcs
from etcd_pinwheel.protos.etcdserverpb import (
    CompactionRequest,
    DefragmentRequest,
    DeleteRangeRequest,
    HashKVRequest,
    HashRequest,
    LeaseGrantRequest,
    LeaseKeepAliveRequest,
    LeaseRevokeRequest,
    PutRequest,
    RangeRequest,
    RequestOp,
    SnapshotRequest,
    StatusRequest,
    TxnRequest,
)
from etcd_pinwheel.protos.rpc import Rpc
from etcd_pinwheel.server_stub.local import LocalCluster

BUNDLED, ETCD = "etcd-pinwheel", "etcd"
PUTS_PER_TXN: Final = 128
VALUE_BYTES: Final = 64
TIMEOUT_SECONDS: Final = 300.0
PROBE_INTERVAL_SECONDS: Final = 0.01
"""Delay between a response and the next request of the same kind."""
SMALL_KEY: Final = b"small"
RANGE_START: Final = b"k/"
RANGE_END: Final = b"k0"
"""The range of the keys that have no lease."""
CHANNEL_OPTIONS: Final = [
    ("grpc.max_receive_message_length", -1),
    ("grpc.use_local_subchannel_pool", 1),
]


class Server:
    """A bare gRPC connection to one member, which leaves responses unparsed."""

    def __init__(self, target: str) -> None:
        self.channel = grpc.insecure_channel(target, CHANNEL_OPTIONS)

    def call(self, rpc: Rpc[Any, Any], request: Any) -> bytes:
        """Return the serialized response."""
        unary = self.channel.unary_unary(rpc.path, type(request).SerializeToString, bytes)
        response: bytes = unary(request, timeout=TIMEOUT_SECONDS)
        return response

    def drain(self, rpc: Rpc[Any, Any], request: Any) -> None:
        """Receive all responses of a stream."""
        stream = self.channel.unary_stream(rpc.path, type(request).SerializeToString, bytes)
        for _ in stream(request, timeout=TIMEOUT_SECONDS):
            pass

    def revision(self) -> int:
        reply = rpcs.KV_RANGE.reply.FromString(self.call(rpcs.KV_RANGE, RangeRequest(key=b"k")))
        revision: int = reply.header.revision
        return revision

    def fill(self, keys: int, lease: int = 0) -> None:
        """Put keys under ``l/`` with a lease, or under ``k/`` without one."""
        prefix = b"l/" if lease else RANGE_START
        for first in range(0, keys, PUTS_PER_TXN):
            names = [b"%s%08d" % (prefix, n) for n in range(first, min(first + PUTS_PER_TXN, keys))]
            puts = [
                RequestOp(request_put=PutRequest(key=name, value=_value(name), lease=lease))
                for name in names
            ]
            self.call(rpcs.KV_TXN, TxnRequest(success=puts))


def _value(name: bytes) -> bytes:
    """Return a key's value, chosen so that sorting by value changes the order of the keys."""
    return name[::-1].ljust(VALUE_BYTES, b".")


def _read_all() -> TxnRequest:
    return TxnRequest(
        success=[RequestOp(request_range=RangeRequest(key=RANGE_START, range_end=RANGE_END))]
    )


def _compact(server: Server) -> None:
    server.call(rpcs.KV_COMPACT, CompactionRequest(revision=server.revision(), physical=True))


OPERATIONS: Final[Mapping[str, Callable[[Server], object]]] = {
    "nothing": lambda _: time.sleep(2.0),
    "range": lambda server: server.call(
        rpcs.KV_RANGE, RangeRequest(key=RANGE_START, range_end=RANGE_END)
    ),
    "range, sorted by value": lambda server: server.call(
        rpcs.KV_RANGE,
        RangeRequest(
            sort_target=RangeRequest.VALUE,
            sort_order=RangeRequest.ASCEND,
            key=RANGE_START,
            range_end=RANGE_END,
        ),
    ),
    "count of a past revision": lambda server: server.call(
        rpcs.KV_RANGE,
        RangeRequest(
            count_only=True, revision=server.revision() - 1000, key=RANGE_START, range_end=RANGE_END
        ),
    ),
    "txn that reads all": lambda server: server.call(rpcs.KV_TXN, _read_all()),
    "hash of the keys": lambda server: server.call(rpcs.MAINTENANCE_HASH_KV, HashKVRequest()),
    "hash of the backend": lambda server: server.call(rpcs.MAINTENANCE_HASH, HashRequest()),
    "snapshot": lambda server: server.drain(rpcs.MAINTENANCE_SNAPSHOT, SnapshotRequest()),
    "delete": lambda server: server.call(
        rpcs.KV_DELETE_RANGE, DeleteRangeRequest(key=RANGE_START, range_end=RANGE_END)
    ),
    "revocation of a lease": lambda server: server.call(
        rpcs.LEASE_LEASE_REVOKE, LeaseRevokeRequest(ID=1)
    ),
    "compaction": _compact,
    "defragmentation": lambda server: server.call(rpcs.MAINTENANCE_DEFRAGMENT, DefragmentRequest()),
}
"""The order matters: later operations delete the data that earlier ones read."""
LABELS: Final = {
    "nothing": "Idle (baseline)",
    "range": "Range",
    "range, sorted by value": "Range, sorted by value",
    "count of a past revision": "Count at a past revision",
    "txn that reads all": "Range in a transaction",
    "hash of the keys": "HashKV",
    "hash of the backend": "Hash",
    "snapshot": "Snapshot",
    "delete": "DeleteRange",
    "revocation of a lease": "LeaseRevoke",
    "compaction": "Compact",
    "defragmentation": "Defragment",
}


@dataclass(frozen=True, slots=True)
class Pause:
    """Duration of one operation and the stalls it caused, in seconds."""

    operation: str
    took: float
    renewals: float
    reads: float
    stale_reads: float
    elections: int


def measure(keys: int, members: int, binary: Any, only: Sequence[str]) -> list[Pause]:
    """Fill a cluster, and run every operation on it."""
    flags = ("--quota-backend-bytes=8589934592",)
    with LocalCluster(*flags, size=members, processes=True, binary=binary) as cluster:
        target = cluster.wait_for_leader().endpoint
        server = Server(target)
        _put_small(server)
        server.call(rpcs.LEASE_LEASE_GRANT, LeaseGrantRequest(ID=1, TTL=3600))
        server.fill(keys)
        server.fill(keys // 5, lease=1)
        pauses: list[Pause] = []
        with probing(target) as response_times:
            for name, operation in OPERATIONS.items():
                if only and name not in only:
                    continue
                term = _term(server)
                began = time.monotonic()
                run_to_completion(operation, server)
                ended = time.monotonic()
                time.sleep(10 * PROBE_INTERVAL_SECONDS)
                gaps = {
                    kind: longest_gap(times, began, ended)
                    for kind, times in response_times().items()
                }
                pauses.append(Pause(name, ended - began, **gaps, elections=_term(server) - term))
                print(f"{LABELS[name]}: {ended - began:.2f} s", file=sys.stderr)
        return pauses


def run_to_completion(operation: Callable[[Server], object], server: Server) -> None:
    """Run an operation until it is applied.

    The operation continues after the server reports a timeout. A put that follows it in the log
    completes only once the operation has been applied.
    """
    call = operation
    while True:
        try:
            call(server)
        except grpc.RpcError as error:
            if error.code() is not grpc.StatusCode.UNAVAILABLE:
                raise
            call = _put_small
        else:
            return


def _put_small(server: Server) -> None:
    server.call(rpcs.KV_PUT, PutRequest(key=SMALL_KEY, value=b"1"))


def _term(server: Server) -> int:
    response = server.call(rpcs.MAINTENANCE_STATUS, StatusRequest())
    term: int = rpcs.MAINTENANCE_STATUS.reply.FromString(response).raftTerm
    return term


def longest_gap(times: Sequence[float], began: float, ended: float) -> float:
    """Return the longest gap between two responses that overlaps ``began`` to ``ended``."""
    pairs = zip(times, [*times[1:], time.monotonic()], strict=True)
    return max((after - one for one, after in pairs if after > began and one < ended), default=0.0)


@contextmanager
def probing(target: str) -> Iterator[Callable[[], dict[str, list[float]]]]:
    """Renew a lease and read a small key in another process; yield the response times."""
    command = [sys.executable, "-m", "benchmarks.server.pauses", "--probe", target]
    with subprocess.Popen(
        command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=report.ROOT
    ) as process:
        assert process.stdin is not None
        assert process.stdout is not None
        requests, responses = process.stdin, process.stdout

        def response_times() -> dict[str, list[float]]:
            requests.write("\n")
            requests.flush()
            found: dict[str, list[float]] = json.loads(responses.readline())
            return found

        response_times()
        try:
            yield response_times
        finally:
            requests.close()


def probe(target: str) -> None:
    """Send requests until killed; print the response times for every line on stdin."""
    times: dict[str, list[float]] = {"renewals": [], "reads": [], "stale_reads": []}
    small, stale = RangeRequest(key=SMALL_KEY), RangeRequest(key=SMALL_KEY, serializable=True)
    calls = {
        "renewals": _renewals(target),
        "reads": partial(Server(target).call, rpcs.KV_RANGE, small),
        "stale_reads": partial(Server(target).call, rpcs.KV_RANGE, stale),
    }

    def repeat(call: Callable[[], object], times: list[float]) -> None:
        while True:
            try:
                call()
            except grpc.RpcError:  # rejected or no leader: counts toward the stall
                time.sleep(PROBE_INTERVAL_SECONDS)
                continue
            times.append(time.monotonic())
            time.sleep(PROBE_INTERVAL_SECONDS)

    for kind, call in calls.items():
        threading.Thread(target=repeat, args=(call, times[kind]), daemon=True).start()
    for _ in sys.stdin:
        while not all(times.values()):
            time.sleep(PROBE_INTERVAL_SECONDS)
        print(json.dumps(times), flush=True)


def _renewals(target: str) -> Callable[[], object]:
    """Grant a lease; return a function that renews it once, on a new stream."""
    server = Server(target)
    rpc, request = rpcs.LEASE_LEASE_KEEP_ALIVE, LeaseKeepAliveRequest(ID=2)
    server.call(rpcs.LEASE_LEASE_GRANT, LeaseGrantRequest(ID=2, TTL=600))
    stream = server.channel.stream_stream(rpc.path, rpc.request.SerializeToString, bytes)
    return lambda: next(iter(stream(iter([request]), timeout=TIMEOUT_SECONDS)))


def table(measured: Mapping[str, Sequence[Pause]], keys: int, members: int) -> Table:
    """Tabulate each operation's duration and stalls, with the servers side by side."""
    names = {side: "etcd" if side == ETCD else "Bundled" for side in measured}
    columns: Mapping[str, Callable[[Pause], str]] = {
        "duration (s)": lambda pause: f"{pause.took:.2f}",
        "read stall (ms)": lambda pause: f"{1e3 * pause.reads:,.0f}",
        "keepalive stall (ms)": lambda pause: f"{1e3 * pause.renewals:,.0f}",
    }
    header = ["Operation", *(f"{name} {column}" for column in columns for name in names.values())]
    rows = [
        [LABELS[pauses[0].operation], *(cell(each) for cell in columns.values() for each in pauses)]
        for pauses in zip(*measured.values(), strict=True)
    ]
    stale, elections = [], []
    for side, pauses in measured.items():
        name = names[side].lower()
        stale.append(f"{1e3 * max(each.stale_reads for each in pauses):,.0f} ms ({name})")
        elections.append(f"{sum(each.elections for each in pauses)} ({name})")
    note = (
        "Single run. A stall is the longest gap between two responses to another client's "
        f"linearizable reads or lease keepalives. Longest stall of serializable reads: "
        f"{', '.join(stale)}. Leader elections: {', '.join(elections)}."
    )
    size = "Single member" if members == 1 else f"{members} members"
    return Table(f"{size}, {keys:,} keys plus {keys // 5:,} on one lease", header, rows, note)


def excerpt(full: Table) -> Table:
    """Select the durations and the read stalls for the manual."""
    shown = pages.excerpt(full, *(name for name in full.header[1:] if "keepalive" not in name))
    note = "Single run. A stall is the longest gap between another client's linearizable reads."
    return replace(shown, note=note)


def main() -> None:
    """Measure, print the table, save the results and optionally update the page."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks pauses", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--keys", type=int, default=500_000, help="keys in the store")
    parser.add_argument("--members", type=int, default=1, help="cluster size")
    parser.add_argument("--only", choices=[BUNDLED, ETCD], help="measure only this server")
    parser.add_argument(
        "--operation",
        action="append",
        default=[],
        choices=list(OPERATIONS),
        metavar="NAME",
        help=f"run only this operation (repeatable): {', '.join(map(repr, OPERATIONS))}",
    )
    parser.add_argument("--write-docs", action="store_true", help="update docs/benchmarks/store.md")
    parser.add_argument("--probe", help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.probe:
        probe(options.probe)
        return
    facts = report.machine_with_etcd()
    sides = {ETCD: etcd_binary(), BUNDLED: None}
    measured = {
        side: measure(options.keys, options.members, binary, options.operation)
        for side, binary in sides.items()
        if options.only in (None, side)
    }
    console = report.console()
    found = table(measured, options.keys, options.members)
    report.show(console, [found])
    results = {side: [asdict(pause) for pause in pauses] for side, pauses in measured.items()}
    console.print(f"results: {report.save_json('pauses', {'machine': facts, **results})}")
    if options.write_docs:
        texts = pages.blocks("large-operations", facts, [excerpt(found)])
        console.print(f"page: {pages.write_blocks('store', texts)}")


if __name__ == "__main__":
    main()
