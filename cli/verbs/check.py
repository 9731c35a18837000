"""``check``: whether a cluster is fast enough, and how much memory its data takes."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final

import click

from ...client.keys import bytes_of, prefix_end
from ...escaping import shell_word
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..exits import BAD_FEATURE, ERROR, INVALID_INPUT, UNDECIDED, BadArguments, Failure
from ..flags import DURATION, Verb, Verbs, completing
from ..load import workloads
from ..output.progress import Progress
from ..output.quoting import quoted
from ..session import Session, with_session
from .defrag import defragmented
from .each_member import Members

PER_PROCESS: Final = 2_000
"""The writes per second that one process is given."""
CLEANING_SECONDS: Final = 30.0
LONG_CLEANING_SECONDS: Final = 300.0
"""For up to 3 million keys."""


@click.group(cls=Verbs, short_help="Check the cluster's speed and memory.")
def check() -> None:
    """Check whether the cluster is fast enough, or how much memory its data takes.

    Both commands write to the cluster, and delete what they have written.
    """


def _common(command: Callable[..., Any]) -> Callable[..., Any]:
    for option in (
        click.option("--auto-defrag", is_flag=True, help="Defragment the members afterwards."),
        click.option("--auto-compact", is_flag=True, help="Compact the history afterwards."),
        click.option(
            "--load",
            default="s",
            shell_complete=completing(*workloads.LONG_NAMES),
            help="How much is written: s, m, l or xl.  [s]",
        ),
        click.argument("words", nargs=-1, metavar=""),
    ):
        command = option(command)
    return command


@check.command(cls=Verb, short_help="Check the cluster's speed.")
@_common
@click.option("--prefix", default="/etcdctl-check-perf/", help="What the keys begin with.")
@click.option("--duration", type=DURATION, default=workloads.PERF_SECONDS, help="How long.  [60s]")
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
    """Write at a steady pace for a minute: 150, 1000, 8000 or 15000 keys a second.

    The cluster fails (exit code 1) if it carries out less than 90 % of that, if a write takes more
    than 0.5 s, or if their times vary by more than 0.1 s. If this program itself was too slow to
    tell, it says so, and the exit code is 6.
    """
    from ..load.processes import write_in_processes
    from ..load.verdict import Result, judge
    from ..load.writers import Task

    chosen = workloads.PERF[_load_of(load)]
    task = Task(
        session.config,
        bytes_of(prefix),
        key_bytes=workloads.PERF_KEY_BYTES,
        value_bytes=workloads.PERF_VALUE_BYTES,
        writers=chosen.writers,
        per_second=chosen.writes_per_second,
        seconds=duration,
    )
    processes = min(-(-chosen.writes_per_second // PER_PROCESS), os.cpu_count() or 1)
    with (
        _own_keys(session, prefix, auto_compact, auto_defrag, CLEANING_SECONDS),
        Progress() as progress,
    ):
        began = time.monotonic()

        def report(written: int) -> None:
            share = (time.monotonic() - began) / duration
            progress.update(share, f"{written} keys written")

        figures = write_in_processes(task, processes, report)
    verdict = judge(figures, chosen.writes_per_second)
    for line in (*verdict.lines, verdict.result.value):
        session.out.text(line)
    return {Result.PASS: 0, Result.FAIL: ERROR, Result.UNDECIDED: UNDECIDED}[verdict.result]


@check.command(cls=Verb, short_help="Check how much memory data takes.")
@_common
@click.option("--prefix", default="/etcdctl-check-datascale/", help="What the keys begin with.")
@with_session
def datascale(
    session: Session,
    words: tuple[str, ...],
    load: str,
    auto_compact: bool,
    auto_defrag: bool,
    prefix: str,
) -> int:
    """Write 10000, 100000, 1 million or 3 million keys, and show the memory that they take.

    It is that of the first of the --endpoints.
    """
    from ..load.processes import write_in_processes
    from ..load.verdict import error_lines
    from ..load.writers import Task

    size = _load_of(load)
    chosen = workloads.DATASCALE[size]
    bytes_of_each = workloads.DATASCALE_KEY_BYTES + workloads.DATASCALE_VALUE_BYTES
    task = Task(
        session.config,
        bytes_of(prefix),
        key_bytes=workloads.DATASCALE_KEY_BYTES,
        value_bytes=workloads.DATASCALE_VALUE_BYTES,
        writers=chosen.writers,
        keys=chosen.keys,
    )
    processes = 1 if size == "s" else os.cpu_count() or 1
    with (
        _own_keys(session, prefix, auto_compact, auto_defrag, LONG_CLEANING_SECONDS),
        Progress() as progress,
    ):
        before = _memory(session, "before")
        session.out.line(
            f"Start data scale check for work load [{chosen.keys} key-value pairs,"
            f" {bytes_of_each} bytes per key-value, {chosen.writers} concurrent clients]."
        )
        figures = write_in_processes(
            task,
            processes,
            lambda written: progress.update(written / chosen.keys, f"{written} keys written"),
        )
        used = _memory(session, "after") - before
    if errors := error_lines(figures):
        for line in errors:
            session.out.text(line)
        return ERROR
    session.out.line(f"PASS: Approximate system memory used : {used / 2**20:.2f} MB.")
    return 0


def _load_of(name: str) -> str:
    size = workloads.LONG_NAMES.get(name, name)
    if size not in workloads.PERF:
        raise Failure(f"unknown load option {name}: s, m, l or xl is needed", BAD_FEATURE)
    return size


def _memory(session: Session, when: str) -> float:
    from ..load.memory import resident_bytes

    endpoints = session.config.endpoints or session.etcd.sync_endpoints()
    found = resident_bytes(session.config, endpoints[0])
    if found is None:
        text = f"FAIL: Could not read process_resident_memory_bytes {when} the put operations."
        raise Failure(f"{text} {endpoints[0].url}/metrics does not have it")
    return found


@contextmanager
def _own_keys(
    session: Session, prefix: str, compact: bool, defragment: bool, timeout: float
) -> Iterator[None]:
    """Refuse a prefix that has keys; afterwards delete them, also when the check is interrupted."""
    if not prefix:
        raise BadArguments("--prefix must not be empty: all keys that begin with it are deleted")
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
        for endpoint, _ in defragmented(
            members, begin=lambda at: out.text(f"Defragmenting {quoted(at)}")
        ):
            out.text(f"Defragmented {quoted(endpoint)}")
