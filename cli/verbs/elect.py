"""``elect``: stand for leader, or see who leads."""

from __future__ import annotations

import click

from ...client.keys import bytes_of
from ...client.results import KeyValue
from ...protos import mvccpb
from ...protos.etcdserverpb import RangeRequest, RangeResponse
from ...protos.rpcs import KV_RANGE
from ..exits import BadArguments
from ..flags import Verb
from ..session import Session, with_session
from ..signals import terminable
from .holding import hold

TTL_SECONDS = 60


@click.command(cls=Verb, short_help="Stand for leader of an election, or see who leads.")
@click.argument("words", metavar="ELECTION [VALUE]", nargs=-1)
@click.option("-l", "--listen", is_flag=True, help="Print the leader, and each one that follows.")
@with_session
def elect(session: Session, words: tuple[str, ...], listen: bool) -> int:
    """Wait to become leader, with a VALUE for others to see, and lead until Ctrl-C."""
    session.out.refuse_table()
    if len(words) != (1 if listen else 2) or not words[0]:
        raise BadArguments("elect needs an election and a value; with --listen only the election")
    election = session.etcd.election(bytes_of(words[0]))
    if not listen:
        return hold(session, election.campaign(bytes_of(words[1]), ttl=TTL_SECONDS))
    try:
        with terminable(), election.observe() as leaders:
            for leader in leaders:
                if leader is not None:
                    _show(session, leader)
    except KeyboardInterrupt:
        pass
    return 0


def _show(session: Session, leader: KeyValue) -> None:
    kv = mvccpb.KeyValue(
        key=leader.key,
        value=leader.value,
        create_revision=leader.create_revision,
        mod_revision=leader.mod_revision,
        version=leader.version,
        lease=leader.lease,
    )
    reply = RangeResponse(kvs=[kv], count=1)
    if session.out.form != "simple":  # these show who has answered
        now = session.etcd.call(KV_RANGE, RangeRequest(key=leader.key, count_only=True))
        reply.header.CopyFrom(now.header)
    session.out.reply(reply)
