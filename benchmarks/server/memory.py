"""Measure the bundled server's memory use and startup time with a large store.

The benchmark fills a store, starts a server on it and reads the server's memory from outside. It
times the store's operations in another process. It then writes large values to a new server, kills
the server and restarts it.

    python -m benchmarks memory [--keys 1000000] [--key-bytes 64] [--value-bytes 64]
                                [--large-values 1000] [--write-docs]

Resident memory includes pages of the mapped file, which the kernel can reclaim at any time.
Anonymous memory excludes them.

Each random key has one version. Anonymous memory is sampled after every large put, and the peak
during the restart is the kernel's VmHWM.
"""

import argparse
import gc
import json
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Mapping
from pathlib import Path

import psutil

from benchmarks.support import pages, report
from etcd_pinwheel import Client
from etcd_pinwheel.benchmarks.reporting import hardware
from etcd_pinwheel.benchmarks.reporting.tables import Table
from etcd_pinwheel.server_stub.local import LocalMember

MB = 1_000_000
KEYS_PER_COMMIT = 10_000


class NoLeases:
    """A lessor without leases."""

    def exists(self, lease_id: int) -> bool:
        """Return False: no lease exists."""
        return False

    def attach(self, lease_id: int, key: bytes) -> None:
        """Reject every lease."""
        raise KeyError(lease_id)

    def detach(self, key: bytes) -> None:
        """Do nothing."""

    def lease_of(self, key: bytes) -> int:
        """Return 0, the ID that means no lease."""
        return 0


def fill(path: Path, keys: int, key_bytes: int, value_bytes: int) -> dict[str, float]:
    """Put random keys, one revision each, as a server's applier does."""
    from etcd_pinwheel.server_stub.mvcc.watchable import WatchableStore
    from etcd_pinwheel.server_stub.storage.backend import LmdbBackend

    backend = LmdbBackend(path)
    store = WatchableStore(backend, NoLeases())
    rng = random.Random(1)
    names = [rng.randbytes(key_bytes // 2).hex().encode() for _ in range(keys)]
    value = bytes(value_bytes)
    began, cpu = time.perf_counter(), time.process_time()
    for number, name in enumerate(names, 1):
        with store.write() as txn:
            txn.put(name, value)
        if number % KEYS_PER_COMMIT == 0:
            backend.start_commit()
    backend.commit()
    took, cpu = time.perf_counter() - began, time.process_time() - cpu
    backend.close()
    return {"put_us": took / keys * 1e6, "put_cpu_us": cpu / keys * 1e6, "fill_s": took}


def resident() -> dict[str, float]:
    """Return this process's memory in MB: resident and anonymous."""
    info = psutil.Process().memory_info()
    return {"rss_mb": info.rss / MB, "anonymous_mb": (info.rss - info.shared) / MB}


def reopen(path: Path, reads: int) -> dict[str, float]:
    """Open the store in a process that has loaded what a server loads, and read from it."""
    import etcd_pinwheel.server_stub.__main__  # noqa: F401
    from etcd_pinwheel.server_stub.mvcc.watchable import WatchableStore
    from etcd_pinwheel.server_stub.storage.backend import LmdbBackend

    found = {f"before_{name}": value for name, value in resident().items()}
    began, cpu = time.perf_counter(), time.process_time()
    backend = LmdbBackend(path)
    store = WatchableStore(backend, NoLeases())
    found["restore_s"] = time.perf_counter() - began
    found["restore_cpu_s"] = time.process_time() - cpu
    gc.collect()
    gc.freeze()
    found |= {f"open_{name}": value for name, value in resident().items()}
    names = [kv.key for kv in store.range(b"\0", b"\0", limit=reads).kvs]
    random.Random(2).shuffle(names)
    began, cpu = time.perf_counter(), time.process_time()
    for name in names:
        store.range(name, b"")
    found["get_us"] = (time.perf_counter() - began) / len(names) * 1e6
    found["get_cpu_us"] = (time.process_time() - cpu) / len(names) * 1e6
    began = time.perf_counter()
    found["hash"] = store.hash_by_revision().hash
    found["hashkv_s"] = time.perf_counter() - began
    began = time.perf_counter()
    found["count"] = store.range(b"\0", b"\0", count_only=True).count
    found["count_all_s"] = time.perf_counter() - began
    found |= {f"after_{name}": value for name, value in resident().items()}
    found["db_mb"] = backend.size_bytes / MB
    backend.close()
    return found


def serve(data_dir: Path, keys: int) -> dict[str, float]:
    """Start a server on the store, and return its startup time and its memory once ready."""
    began = time.perf_counter()
    with LocalMember("--quota-backend-bytes=8589934592", data_dir=data_dir) as member:
        ready_s = time.perf_counter() - began
        info = psutil.Process(member.pid).memory_info()
        with Client([member.endpoint], timeout=30) as etcd:
            if (found := etcd.count("\0", from_key=True)) != keys:
                raise SystemExit(f"expected {keys} keys on the server; got {found}")
        return {
            "server_ready_s": ready_s,
            "server_rss_mb": info.rss / MB,
            "server_anonymous_mb": (info.rss - info.shared) / MB,
        }


def measure_large_values(values: int) -> dict[str, float]:
    """Put 1 MB values, then kill and restart the server; return its peak memory."""
    with LocalMember("--quota-backend-bytes=8589934592") as member:
        anonymous_mb = 0.0
        with Client([member.endpoint], timeout=60) as etcd:
            for number in range(values):
                etcd.put(f"{number}", random.randbytes(MB))
                info = psutil.Process(member.pid).memory_info()
                anonymous_mb = max(anonymous_mb, (info.rss - info.shared) / MB)
        member.kill()
        began = time.perf_counter()
        member.start()
        return {
            "large_anonymous_mb": anonymous_mb,
            "large_start_s": time.perf_counter() - began,
            "large_start_peak_mb": peak_mb(member.pid),
        }


def peak_mb(pid: int) -> float:
    """Return the peak of a process's resident memory; Linux only."""
    status = Path(f"/proc/{pid}/status").read_text()
    (line,) = (line for line in status.splitlines() if line.startswith("VmHWM:"))
    return int(line.split()[1]) * 1024 / MB


def run_fresh(*arguments: str) -> dict[str, float]:
    """Run one phase in a separate process, and return its measurements."""
    command = [sys.executable, "-m", "benchmarks.server.memory", *arguments]
    done = subprocess.run(command, stdout=subprocess.PIPE, check=True, cwd=report.ROOT)
    measured: dict[str, float] = json.loads(done.stdout)
    return measured


def main() -> None:
    """Run the phases, print the tables, save the results and optionally update the page."""
    parser = argparse.ArgumentParser(
        prog="python -m benchmarks memory", description=(__doc__ or "").splitlines()[0]
    )
    parser.add_argument("--keys", type=int, default=1_000_000, help="keys in the store")
    parser.add_argument("--key-bytes", type=int, default=64, help="size of each key")
    parser.add_argument("--value-bytes", type=int, default=64, help="size of each value")
    parser.add_argument("--large-values", type=int, default=1_000, help="number of 1 MB values")
    parser.add_argument("--write-docs", action="store_true", help="update docs/benchmarks/store.md")
    parser.add_argument("--phase", choices=["fill", "reopen"], help=argparse.SUPPRESS)
    parser.add_argument("--path", type=Path, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.phase == "fill":
        shape = (options.keys, options.key_bytes, options.value_bytes)
        print(json.dumps(fill(options.path, *shape)))
    elif options.phase == "reopen":
        print(json.dumps(reopen(options.path, min(options.keys, 100_000))))
    else:
        measure(options)


def measure(options: argparse.Namespace) -> None:
    """Measure in new processes and report the results."""
    facts = hardware.machine()
    shape = {name: getattr(options, name) for name in ("keys", "key_bytes", "value_bytes")}
    flags = [
        part
        for name, value in shape.items()
        for part in (f"--{name}".replace("_", "-"), str(value))
    ]
    with tempfile.TemporaryDirectory() as directory:
        with LocalMember(data_dir=Path(directory)):
            pass  # writes a log; a server rejects a store without one
        snap = Path(directory) / "data" / "member" / "snap"
        path = ["--path", str(snap / "db")]
        measured = run_fresh("--phase", "fill", *path, *flags)
        measured |= serve(Path(directory), options.keys)
        measured |= run_fresh("--phase", "reopen", *path, *flags)
    measured |= measure_large_values(options.large_values)
    measured |= {**shape, "large_values": options.large_values}
    console = report.console()
    report.show(console, [server_table(measured), store_table(measured)])
    console.print(f"results: {report.save_json('memory', {'machine': facts, **measured})}")
    if options.write_docs:
        texts = pages.blocks("memory", facts, [server_table(measured)])
        console.print(f"page: {pages.write_blocks('store', texts)}")


def server_table(measured: Mapping[str, float]) -> Table:
    """Tabulate the server's memory and startup time with many keys and with large values."""
    many = (
        f"{measured['keys']:,} keys of {measured['key_bytes']} bytes, "
        f"{measured['value_bytes']}-byte values"
    )
    large = f"{measured['large_values']:,} values of 1 MB"
    rows = [
        (many, *_cells(measured, "server_ready_s", "server_rss_mb", "server_anonymous_mb")),
        (large, *_cells(measured, "large_start_s", "large_start_peak_mb", "large_anonymous_mb")),
    ]
    header = ("Store contents", "Startup (s)", "Resident (MB)", "Anonymous (MB)")
    note = (
        f"Single run. The first row is measured once the server is ready, on a "
        f"{measured['db_mb']:,.0f} MB database file. The second row shows peaks: resident memory "
        "during a restart after SIGKILL, and anonymous memory while the values are written."
    )
    return Table("Bundled server, single member", header, rows, note)


def store_table(measured: Mapping[str, float]) -> Table:
    """Tabulate the store's operations, measured without a server."""
    names = {
        "put, CPU time (µs)": "put_cpu_us",
        "get without decoding, CPU time (µs)": "get_cpu_us",
        "Index rebuild (s)": "restore_s",
        "Count of all keys (s)": "count_all_s",
        "HashKV (s)": "hashkv_s",
        "Resident memory afterward (MB)": "after_rss_mb",
    }
    rows = [(label, *_cells(measured, name)) for label, name in names.items()]
    return Table("Store without a server", ("Measurement", "Result"), rows)


def _cells(measured: Mapping[str, float], *names: str) -> list[str]:
    return [f"{measured[name]:,.1f}" for name in names]


if __name__ == "__main__":
    main()
