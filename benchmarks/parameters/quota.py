"""What happens when the quota is reached, and how writes come back."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from benchmarks.parameters.servers import ETCD, OURS, member
from etcd_pinwheel import CallError, Client
from etcd_pinwheel.benchmarks.reporting.tables import Table

QUOTA_BYTES: Final = 16 * 1024 * 1024
VALUE: Final = b"v" * 100_000
KEYS: Final = 10
COMMIT_SECONDS: Final = 0.3
"""Until the last changes are committed, which the size depends on."""
MEGABYTE: Final = 1e6


@dataclass(frozen=True, slots=True)
class Step:
    """What was done, the size of the store after it, and what a put answers then."""

    name: str
    size_mb: float
    answer: str


def measure() -> Mapping[str, Sequence[Step]]:
    """Update a few keys until the quota is reached, and go through the way out, step by step."""
    return {server: list(_steps(server)) for server in (ETCD, OURS)}


def _steps(server: str) -> Iterator[Step]:
    with (
        member(server, f"--quota-backend-bytes={QUOTA_BYTES}") as one,
        Client(one.endpoint, timeout=30) as etcd,
    ):

        def step(name: str) -> Step:
            time.sleep(COMMIT_SECONDS)
            status = etcd.maintenance.status()
            return Step(name, status.db_size_bytes / MEGABYTE, _answer(etcd))

        while not _answer(etcd):
            pass
        yield step("Quota reached")
        etcd.compact(etcd.maintenance.status().header.revision, physical=True)
        yield step("`compact`")
        etcd.maintenance.defragment(one.endpoint)
        yield step("`defrag`")
        etcd.maintenance.disarm()
        yield step("`alarm disarm`")


def _answer(etcd: Client) -> str:
    """Update the keys; return the error, or nothing if it worked."""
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
        answers = dict.fromkeys(each.answer or "Succeeds" for each in steps)
        rows.append((steps[0].name, *sizes, " / ".join(answers)))
    header = ("Step", "etcd database", "Bundled database", "Result of a put")
    note = f"Ten 100 kB values are rewritten until the {QUOTA_BYTES >> 20} MiB quota is reached."
    return Table("Recovery from a full database", header, rows, note)
