"""The ``defrag`` command."""

import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

import click

from ...base.text.go_syntax import duration_text
from ...client.errors import EtcdError
from ...client.operations.stepping_down import is_leader
from ...client.sync.client import Client
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..exits import ERROR
from ..flags import FILE, Verb
from ..output.amounts import size
from ..session import Session, with_session
from .each_member import Members
lazy from .server_files import defragment

DEFAULT_TIMEOUT_SECONDS = 60.0
"""The timeout per member. A large database takes longer than the usual command timeout."""


@click.command(cls=Verb)
@click.argument("words", nargs=-1, metavar="")
@click.option("--cluster", is_flag=True, help="Defragment every member, not just --endpoints.")
@click.option(
    "--data-dir",
    type=FILE,
    metavar="DIR",
    help="Defragment the data directory of a stopped bundled server instead.",
)
@with_session
def defrag(session: Session, words: tuple[str, ...], cluster: bool, data_dir: str | None) -> int:
    """Reclaim the disk space that compaction has freed.

    Members are defragmented one at a time, because a member serves no requests until it is done.
    --command-timeout applies to each member and defaults to 60s.

    The leader comes last, and first hands leadership to another voter, so that leases are still
    renewed in the meantime.
    """
    if data_dir is not None:
        before, after = defragment(Path(data_dir))
        text = f"Finished defragmenting {data_dir}: {size(before)} -> {size(after)}"
        session.out.text(text)
        return 0
    members = Members(session, cluster=cluster)
    timeout = session.flags.get("command_timeout") or DEFAULT_TIMEOUT_SECONDS
    for endpoint, took_seconds in defragment_members(members, timeout):
        took = f". took {duration_text(took_seconds)}" if session.out.since("3.6") else ""
        session.out.text(f"Finished defragmenting etcd member[{endpoint}]{took}")
    return ERROR if members.last_error else 0


def defragment_members(
    members: Members,
    timeout: float = DEFAULT_TIMEOUT_SECONDS,
    on_start: Callable[[str], object] = lambda endpoint: None,
) -> Iterator[tuple[str, float]]:
    """Defragment the members one at a time, yielding each endpoint and the seconds it took.

    ``on_start`` is called with each endpoint before its request is sent.
    """

    def defragment_member(endpoint: str) -> float:
        on_start(endpoint)
        started = time.perf_counter()
        members.etcd.maintenance.defragment(endpoint, timeout=timeout)
        return time.perf_counter() - started

    if len(members.endpoints) > 1:
        # With the leader last, leadership moves only once
        members.endpoints.sort(key=partial(_leads, members.etcd))
    yield from members.call_sequentially(defragment_member, "defragment etcd member")


def _leads(etcd: Client, endpoint: str) -> bool:
    try:
        return is_leader(etcd.call(rpcs.MAINTENANCE_STATUS, pb.StatusRequest(), endpoint=endpoint))
    except EtcdError:
        return False  # the member's own turn reports the error
