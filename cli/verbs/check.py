"""The ``check`` commands, which measure a cluster's write performance and memory usage."""

import math
import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final

import click

from ...base.text.escaping import shell_word
from ...client.keys import bytes_of, prefix_end
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..exits import BAD_FEATURE, ERROR, INVALID_INPUT, UNDECIDED, BadArguments, Failure
from ..flags import DURATION, Verb, Verbs, completing
from ..load import workloads
from ..output.progress import Progress
from ..output.quoting import quoted
from ..session import Session, with_session
from .defrag import defragment_members
from .each_member import Members
lazy from ..load.memory import resident_bytes
lazy from ..load.processes import write_in_processes
lazy from ..load.verdict import Result, error_lines, judge
lazy from ..load.writers import Task

WRITES_PER_SECOND_PER_PROCESS: Final = 2_000
PERF_CLEANUP_TIMEOUT_SECONDS: Final = 30.0
DATASCALE_CLEANUP_TIMEOUT_SECONDS: Final = 300.0
"""The cleanup deletes up to 3 million keys."""


@click.group(cls=Verbs)
def check() -> None:
    """Check the cluster's performance or memory usage.

    Both checks write test keys to the cluster and delete them afterward.
    """


def _check_options[Command: Callable[..., Any]](
    default_prefix: str,
) -> Callable[[Command], Command]:
    """Return a decorator that adds the options that both checks fraction."""
    options = (
        click.argument("words", nargs=-1, metavar=""),
        click.option(
            "--load",
            default="s",
            show_default=True,
            metavar="SIZE",
            shell_complete=completing(*workloads.LONG_NAMES),
            help="Workload size: s, m, l or xl.",
        ),
        click.option(
            "--prefix",
            default=default_prefix,
            show_default=True,
            metavar="PREFIX",
            help="Prefix for the test keys. It must have no keys yet.",
        ),
        click.option("--auto-compact", is_flag=True, help="Compact the entire history afterward."),
        click.option("--auto-defrag", is_flag=True, help="Defragment the endpoints afterward."),
    )

    def decorate(command: Command) -> Command:
        for option in reversed(options):
            command = option(command)
        return command

    return decorate


@check.command(cls=Verb)
@_check_options("/etcdctl-check-perf/")
@click.option(
    "--duration",
    type=DURATION,
    default=workloads.PERF_SECONDS,
    help="How long to write.  [default: 60s]",
)
@with_session
def perf(
    session: Session,
    words: tuple[str, ...],
    load: str,
    auto_compact: bool,
    auto_defrag: bool,
    prefix: str,
    duration: float,
) -> int:
    """Check write throughput and latency.

    Writes at a constant rate that depends on --load: 150 (s), 1,000 (m), 8,000 (l) or 15,000 (xl)
    keys per second.

    Exits with 1 if a write fails, throughput is below 90% of that rate, a write takes more than
    0.5s, or the standard deviation of the latency exceeds 0.1s. Exits with 6 if the result is
    inconclusive because this client was the bottleneck.
    """
    if duration <= 0:
        raise BadArguments("--duration must be greater than zero, such as 60s")
    workload = workloads.PERF[_parse_load(load)]
    task = Task(
        session.config,
        bytes_of(prefix),
        key_bytes=workloads.PERF_KEY_BYTES,
        value_bytes=workloads.PERF_VALUE_BYTES,
        writers=workload.writers,
        per_second=workload.writes_per_second,
        seconds=duration,
    )
    needed = math.ceil(workload.writes_per_second / WRITES_PER_SECOND_PER_PROCESS)
    processes = min(needed, os.cpu_count() or 1)
    with (
        _scratch_prefix(session, prefix, auto_compact, auto_defrag, PERF_CLEANUP_TIMEOUT_SECONDS),
        Progress() as progress,
    ):
        started = time.monotonic()

        def report(written: int) -> None:
            fraction = (time.monotonic() - started) / duration
            progress.update(fraction, f"{written} keys written")

        stats = write_in_processes(task, processes, report)
    verdict = judge(stats, workload.writes_per_second)
    for line in (*verdict.lines, verdict.result.value):
        session.out.text(line)
    return {Result.PASS: 0, Result.FAIL: ERROR, Result.UNDECIDED: UNDECIDED}[verdict.result]


@check.command(cls=Verb)
@_check_options("/etcdctl-check-datascale/")
@with_session
def datascale(
    session: Session,
    words: tuple[str, ...],
    load: str,
    auto_compact: bool,
    auto_defrag: bool,
    prefix: str,
) -> int:
    """Measure the memory that a data set uses.

    Writes 10,000 (s), 100,000 (m), 1 million (l) or 3 million (xl) keys, depending on --load, and
    prints how much the resident memory of the first endpoint has grown.
    """
    size = _parse_load(load)
    workload = workloads.DATASCALE[size]
    pair_bytes = workloads.DATASCALE_KEY_BYTES + workloads.DATASCALE_VALUE_BYTES
    task = Task(
        session.config,
        bytes_of(prefix),
        key_bytes=workloads.DATASCALE_KEY_BYTES,
        value_bytes=workloads.DATASCALE_VALUE_BYTES,
        writers=workload.writers,
        keys=workload.keys,
    )
    processes = 1 if size == "s" else os.cpu_count() or 1
    with (
        _scratch_prefix(
            session, prefix, auto_compact, auto_defrag, DATASCALE_CLEANUP_TIMEOUT_SECONDS
        ),
        Progress() as progress,
    ):
        before = _resident_bytes(session, "before")
        session.out.line(
            f"Start data scale check for work load [{workload.keys} key-value pairs,"
            f" {pair_bytes} bytes per key-value, {workload.writers} concurrent clients]."
        )
        stats = write_in_processes(
            task,
            processes,
            lambda written: progress.update(written / workload.keys, f"{written} keys written"),
        )
        used = _resident_bytes(session, "after") - before
    if errors := error_lines(stats):
        for line in errors:
            session.out.text(line)
        return ERROR
    session.out.line(f"PASS: Approximate system memory used : {used / 2**20:.2f} MB.")
    return 0


def _parse_load(name: str) -> str:
    size = workloads.LONG_NAMES.get(name, name)
    if size not in workloads.PERF:
        raise Failure(f"unknown load option {name}; use s, m, l or xl", BAD_FEATURE)
    return size


def _resident_bytes(session: Session, when: str) -> float:
    endpoints = session.config.endpoints or session.etcd.sync_endpoints()
    found = resident_bytes(session.config, endpoints[0])
    if found is None:
        text = f"FAIL: Could not read process_resident_memory_bytes {when} the put operations."
        raise Failure(f"{text} {endpoints[0].url}/metrics is unreachable or lacks that metric")
    return found


@contextmanager
def _scratch_prefix(
    session: Session, prefix: str, compact: bool, defragment: bool, timeout: float
) -> Iterator[None]:
    """Reserve an unused prefix for the block, and delete its keys even after an interrupt.

    Compaction and defragmentation run only if the block completes.
    """
    if not prefix:
        raise BadArguments("--prefix must not be empty: the check deletes all keys under it")
    start = bytes_of(prefix)
    end = prefix_end(start)
    found = session.etcd.call(
        rpcs.KV_RANGE, pb.RangeRequest(key=start, range_end=end, keys_only=True, limit=1)
    )
    if found.kvs:
        word = shell_word(prefix)
        text = f'prefix "{prefix}" has keys. Delete with etcdctl del --prefix {word} first'
        raise Failure(text, INVALID_INPUT)
    try:
        yield
    finally:
        removal = pb.DeleteRangeRequest(key=start, range_end=end)
        reply = session.etcd.call(rpcs.KV_DELETE_RANGE, removal, timeout=timeout)
    out = session.out
    if compact:
        request = pb.CompactionRequest(revision=reply.header.revision, physical=True)
        out.line(f"Compacting with revision {request.revision}")
        session.etcd.call(rpcs.KV_COMPACT, request, timeout=timeout)
        out.line(f"Compacted with revision {request.revision}")
    if defragment:
        members = Members(session, cluster=False)
        for endpoint, _ in defragment_members(
            members, on_start=lambda at: out.text(f"Defragmenting {quoted(at)}")
        ):
            out.text(f"Defragmented {quoted(endpoint)}")
