"""``defrag``: give the disk space of compacted history back."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator
from pathlib import Path

import click

from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..exits import ERROR
from ..flags import FILE, Verb
from ..output.amounts import duration, size
from ..session import Session, with_session
from .each_member import Members

LEAST_SECONDS = 60.0
"""A large store takes longer than the usual 5 seconds."""


@click.command(cls=Verb, short_help="Free the disk space of compacted history.")
@click.argument("words", nargs=-1, metavar="")
@click.option("--cluster", is_flag=True, help="Defragment all members of the cluster.")
@click.option(
    "--data-dir", type=FILE, help="Defragment this directory of a bundled server that is stopped."
)
@with_session
def defrag(session: Session, words: tuple[str, ...], cluster: bool, data_dir: str | None) -> int:
    """Free the disk space of compacted history, one member after the other.

    A member answers nothing else meanwhile. It has 60 seconds, or --command-timeout.
    """
    if data_dir is not None:
        from .server_files import defragment

        before, after = defragment(Path(data_dir))
        text = f"Finished defragmenting {data_dir}: {size(after)}, before {size(before)}"
        session.out.text(text)
        return 0
    members = Members(session, cluster=cluster)
    timeout = session.flags.get("command_timeout") or LEAST_SECONDS
    for endpoint, took_seconds in defragmented(members, timeout):
        took = f". took {duration(took_seconds)}" if session.out.since("3.6") else ""
        session.out.text(f"Finished defragmenting etcd member[{endpoint}]{took}")
    return ERROR if members.failed else 0


def defragmented(
    members: Members,
    timeout: float = LEAST_SECONDS,
    begin: Callable[[str], object] = lambda endpoint: None,
) -> Iterator[tuple[str, float]]:
    """Defragment one member after the other; yield the endpoint of each, and the seconds taken.

    ``begin`` is called with the endpoint first.
    """

    def ask(endpoint: str) -> float:
        begin(endpoint)
        began = time.perf_counter()
        request = pb.DefragmentRequest()
        members.etcd.call(rpcs.MAINTENANCE_DEFRAGMENT, request, endpoint=endpoint, timeout=timeout)
        return time.perf_counter() - began

    yield from members.ask_in_turn(ask, "defragment etcd member")
