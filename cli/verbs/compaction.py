"""The ``compaction`` command."""

import click

from ...protos.etcdserverpb import CompactionRequest
from ...protos.rpcs import KV_COMPACT
from ..exits import BadArguments, Failure
from ..flags import Verb
from ..session import Session, with_session


@click.command(cls=Verb)
@click.argument("words", metavar="REVISION", nargs=-1)
@click.option(
    "--physical", is_flag=True, help="Wait until the old revisions are physically removed."
)
@with_session
def compaction(session: Session, words: tuple[str, ...], physical: bool) -> None:
    """Discard the key history before a revision.

    Current values are not affected. Revisions before REVISION can no longer be read or watched. To
    shrink the database file afterward, run defrag.
    """
    if len(words) != 1:
        raise BadArguments(f"compaction requires one revision; got {len(words)} arguments")
    try:
        request = CompactionRequest(revision=int(words[0]), physical=physical)
    except ValueError:
        raise Failure(f"revision must be a 64-bit integer; got {words[0]!r}") from None
    session.etcd.call(KV_COMPACT, request)
    session.out.line(f"compacted revision {request.revision}")
