"""The ``elect`` command."""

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


@click.command(cls=Verb)
@click.argument("words", metavar="ELECTION [VALUE]", nargs=-1)
@click.option("-l", "--listen", is_flag=True, help="Print each leader instead of campaigning.")
@with_session
def elect(session: Session, words: tuple[str, ...], listen: bool) -> int:
    """Campaign in a leader election, or observe it.

    Waits until it is elected, prints the leader key and VALUE, and stays leader until Ctrl-C,
    SIGTERM, SIGHUP or SIGQUIT. Observers see VALUE, so use it to identify the candidate.

    \b
    Examples:
      pinwheel elect scheduler "$(hostname)"
      pinwheel elect --listen scheduler
    """
    session.out.reject_table_format()
    if len(words) != (1 if listen else 2) or not words[0]:
        raise BadArguments("elect requires ELECTION and VALUE, or only ELECTION with --listen")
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
    if session.out.form != "simple":  # the other formats include the response header
        current = session.etcd.call(KV_RANGE, RangeRequest(key=leader.key, count_only=True))
        reply.header.CopyFrom(current.header)
    session.out.reply(reply)
