"""``member``: list and change the cluster membership."""

from collections.abc import Callable, Iterable
from typing import Any

import click

from ...base.text.escaping import shell_assignment
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..exits import BadArguments
from ..flags import Verb, Verbs
from ..session import Session, with_session
from .arguments import check_count, consistency_flag, is_serializable, member_id
from .changes import change

_NO_ID = "exactly one member ID is required; run 'member list' to see the IDs"


@click.group(cls=Verbs, short_help="List, add, promote, update and remove members.")
def member() -> None:
    """List, add, promote, update and remove members.

    To add a member safely, run 'member add --learner', start the new member, and then run
    'member promote'.
    """


@member.command("list", cls=Verb, short_help="List the members.")
@click.argument("words", nargs=-1, metavar="")
@consistency_flag
@with_session
def list_(session: Session, words: tuple[str, ...], consistency: str) -> None:
    """List the members.

    The simple format prints these comma-separated columns: ID, status, name, peer URLs, client
    URLs, and whether the member is a learner.
    """
    request = pb.MemberListRequest(linearizable=not is_serializable(consistency))
    reply = session.etcd.call(rpcs.CLUSTER_MEMBER_LIST, request)
    rows = [
        (
            f"{each.ID:x}",
            "started" if each.name else "unstarted",
            each.name,
            ",".join(each.peerURLs),
            ",".join(each.clientURLs),
            str(each.isLearner).lower(),
        )
        for each in reply.members
    ]
    header = ("ID", "Status", "Name", "Peer Addrs", "Client Addrs", "Is Learner")

    def simple() -> None:
        for row in rows:
            session.out.text(", ".join(row))

    session.out.reply(reply, simple, lambda: session.out.etcdctl_table(header, rows))


@member.command(cls=Verb, short_help="Add a member before starting it.")
@click.argument("words", nargs=-1, metavar="NAME")
@click.option(
    "--peer-urls", default="", metavar="URLS", help="The new member's comma-separated peer URLs."
)
@click.option("--learner", is_flag=True, help="Add it as a learner, which does not vote.")
@with_session
def add(session: Session, words: tuple[str, ...], peer_urls: str, learner: bool) -> None:
    """Add a member before starting it.

    The output has the variables to start the member with, quoted for a POSIX shell. Without
    --learner, the member counts toward the quorum immediately, even before it starts.

    \b
    Example:
      pinwheel member add d --learner --peer-urls=http://10.0.0.4:2380
    """
    check_count(words, 1, len(words), "member name not provided")
    hint = f"; did you mean --peer-urls={words[-1]}?" if "://" in words[-1] else ""
    check_count(words, 1, 1, f"member add requires exactly one name{hint}")
    request = pb.MemberAddRequest(peerURLs=_peer_urls(peer_urls), isLearner=learner)
    session.out.reject_unsupported_format(pb.MemberAddResponse)
    reply = session.etcd.call(rpcs.CLUSTER_MEMBER_ADD, request)
    role = " as learner" if reply.member.isLearner and session.out.since("3.6") else ""
    summary = f"Member {reply.member.ID:16x} added{role} to cluster {reply.header.cluster_id:16x}"
    variables = start_settings(words[0], reply.member.ID, peer_urls, reply.members)
    session.out.reply(reply, lambda: session.out.line(f"{summary}\n\n{variables}"))


def start_settings(name: str, own_id: int, peer_urls: str, members: Iterable[pb.Member]) -> str:
    """Return the shell assignments that a newly added member starts with, one per line."""
    initial_cluster = ",".join(
        f"{name if own_id == each.ID else each.name}={url}"
        for each in members
        for url in each.peerURLs
    )
    variables = {
        "ETCD_NAME": name,
        "ETCD_INITIAL_CLUSTER": initial_cluster,
        "ETCD_INITIAL_ADVERTISE_PEER_URLS": peer_urls,
        "ETCD_INITIAL_CLUSTER_STATE": "existing",
    }
    return "\n".join(shell_assignment(*variable) for variable in variables.items())


@member.command(cls=Verb, short_help="Promote a learner to a voting member.")
@click.argument("words", nargs=-1, metavar="ID")
@with_session
def promote(session: Session, words: tuple[str, ...]) -> None:
    """Promote a learner to a voting member.

    The learner must have caught up with the leader.
    """
    check_count(words, 1, 1, _NO_ID)
    request = pb.MemberPromoteRequest(ID=member_id(words[0]))
    change(session, rpcs.CLUSTER_MEMBER_PROMOTE, request, _confirmation(request.ID, "promoted in"))


@member.command(cls=Verb, short_help="Change a member's peer URLs.")
@click.argument("words", nargs=-1, metavar="ID")
@click.option("--peer-urls", default="", metavar="URLS", help="The new comma-separated peer URLs.")
@with_session
def update(session: Session, words: tuple[str, ...], peer_urls: str) -> None:
    """Change a member's peer URLs.

    The other members use these URLs to reach it.
    """
    check_count(words, 1, 1, _NO_ID)
    request = pb.MemberUpdateRequest(ID=member_id(words[0]), peerURLs=_peer_urls(peer_urls))
    change(session, rpcs.CLUSTER_MEMBER_UPDATE, request, _confirmation(request.ID, "updated in"))


@member.command(cls=Verb, short_help="Remove a member permanently.")
@click.argument("words", nargs=-1, metavar="ID")
@with_session
def remove(session: Session, words: tuple[str, ...]) -> None:
    """Remove a member permanently.

    It can rejoin only as a new member, with an empty data directory.
    """
    check_count(words, 1, 1, _NO_ID)
    request = pb.MemberRemoveRequest(ID=member_id(words[0]))
    change(session, rpcs.CLUSTER_MEMBER_REMOVE, request, _confirmation(request.ID, "removed from"))


def _confirmation(member: int, change: str) -> Callable[[Any], str]:
    return lambda reply: f"Member {member:16x} {change} cluster {reply.header.cluster_id:16x}"


def _peer_urls(flag: str) -> list[str]:
    if not flag:
        raise BadArguments("member peer urls not provided; use --peer-urls=http://HOST:2380")
    return flag.split(",")
