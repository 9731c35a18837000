"""The ``move-leader`` command."""

import click

from ...client.errors import EtcdError, Refused
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ...protos.errors import NOT_LEADER
from ..exits import BadArguments
from ..flags import Verb
from ..session import Session, with_session
from .arguments import check_count, member_id
from .each_member import Members


@click.command("move-leader", cls=Verb)
@click.argument("words", nargs=-1, metavar="ID")
@with_session
def move_leader(session: Session, words: tuple[str, ...]) -> None:
    """Transfer leadership to another member.

    Use this before stopping the leader, to avoid waiting for an election. ID is the new leader's
    hexadecimal member ID, as shown by 'member list'. --endpoints must lead to the current leader.
    """
    check_count(words, 1, 1, "move-leader command needs 1 argument")
    session.out.reject_unsupported_format(pb.MoveLeaderResponse)
    target = member_id(words[0])
    members = Members(session, cluster=False)
    statuses = members.call_concurrently(
        lambda at: members.etcd.call(rpcs.MAINTENANCE_STATUS, pb.StatusRequest(), endpoint=at),
        "get the status of endpoint",
    )
    if not statuses:
        raise members.last_error or _no_leader(members)
    leader = max((each for _, each in statuses), key=lambda each: each.raftTerm).leader
    leaders = [at for at, each in statuses if each.leader == each.header.member_id]
    # Behind a proxy, the request may reach another member than the status did
    if not any(_try_move(members, target, at) for at in (*leaders[:1], None)):
        raise members.last_error or _no_leader(members)
    text = f"Leadership transferred from {leader:x} to {target:x}"
    session.out.reply(pb.MoveLeaderResponse(), lambda: session.out.line(text))


def _try_move(members: Members, target: int, endpoint: str | None) -> bool:
    """Transfer leadership. Return False if only followers got the request."""
    try:
        members.etcd.maintenance.move_leader(target, endpoint=endpoint)
    except Refused as refused:
        if refused.text != NOT_LEADER.text:
            raise
        return False
    return True


def _no_leader(members: Members) -> EtcdError | BadArguments:
    return BadArguments(f"no leader endpoint given at {' '.join(members.endpoints)}")
