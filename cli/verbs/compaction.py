"""``compaction``: forget old revisions."""

from __future__ import annotations

import click

from ...protos.etcdserverpb import CompactionRequest
from ...protos.rpcs import KV_COMPACT
from ..exits import BadArguments, Failure
from ..flags import Verb
from ..session import Session, with_session


@click.command(cls=Verb, short_help="Forget the history before a revision.")
@click.argument("words", metavar="REVISION", nargs=-1)
@click.option("--physical", is_flag=True, help="Wait until the space is free for new data.")
@with_session
def compaction(session: Session, words: tuple[str, ...], physical: bool) -> None:
    """Forget the history before a revision. Keys keep their present values."""
    if len(words) != 1:
        raise BadArguments("compaction needs one revision")
    try:
        request = CompactionRequest(revision=int(words[0]), physical=physical)
    except ValueError:
        raise Failure(f"{words[0]!r} is no revision: a number is needed") from None
    session.etcd.call(KV_COMPACT, request)
    session.out.line(f"compacted revision {request.revision}")
