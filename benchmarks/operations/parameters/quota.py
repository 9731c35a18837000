"""Database size and write errors at the storage quota, and during recovery from it."""

import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from benchmarks.operations.parameters.servers import BUNDLED, ETCD, member
from etcd_pinwheel import CallError, Client
from etcd_pinwheel.benchmarks.reporting.tables import Table

QUOTA_BYTES: Final = 16 * 1024 * 1024
VALUE: Final = b"v" * 100_000
KEYS: Final = 10
COMMIT_SECONDS: Final = 0.3
"""Time for the last writes to be committed, after which the database size is accurate."""
MEGABYTE: Final = 1e6


@dataclass(frozen=True, slots=True)
class Step:
    """A recovery step, the database size after it, and the error that a put then returns."""

    name: str
    size_mb: float
    error: str


def measure() -> Mapping[str, Sequence[Step]]:
    """Update a few keys until the quota is reached, and then run each recovery step."""
    return {server: list(_steps(server)) for server in (ETCD, BUNDLED)}


def _steps(server: str) -> Iterator[Step]:
    with (
        member(server, f"--quota-backend-bytes={QUOTA_BYTES}") as target,
        Client(target.endpoint, timeout=30) as etcd,
    ):

        def step(name: str) -> Step:
            time.sleep(COMMIT_SECONDS)
            status = etcd.maintenance.status()
            return Step(name, status.db_size_bytes / MEGABYTE, _put_error(etcd))

        while not _put_error(etcd):
            pass
        yield step("Quota reached")
        etcd.compact(etcd.maintenance.status().header.revision, physical=True)
        yield step("`compact`")
        etcd.maintenance.defragment(target.endpoint)
        yield step("`defrag`")
        etcd.maintenance.disarm()
        yield step("`alarm disarm`")


def _put_error(etcd: Client) -> str:
    """Update the keys, and return the error message or an empty string."""
    try:
        for number in range(KEYS):
            etcd.put(f"parameters/{number}", VALUE)
    except CallError as error:
        return error.text.removeprefix("etcdserver: ")
    return ""


def table(found: Mapping[str, Sequence[Step]]) -> Table:
    rows = []
    for steps in zip(*found.values(), strict=True):
        sizes = [f"{each.size_mb:.0f} MB" for each in steps]
        errors = dict.fromkeys(each.error or "Succeeds" for each in steps)
        rows.append((steps[0].name, *sizes, " / ".join(errors)))
    header = ("Step", "etcd database", "Bundled database", "Result of a put")
    note = f"Ten 100 kB values are rewritten until the {QUOTA_BYTES >> 20} MiB quota is reached."
    return Table("Recovery from a full database", header, rows, note)
