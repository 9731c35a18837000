"""``member``: who is in the cluster, and changes to that."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Any

import click

from ...escaping import shell_assignment
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..exits import BadArguments
from ..flags import Verb, Verbs
from ..session import Session, with_session
from .arguments import check_count, consistency_flag, is_serializable, member_id
from .changes import change

_NO_ID = "one member id is needed: `member list` shows them"


@click.group(cls=Verbs, short_help="List, add, promote, update and remove members.")
def member() -> None:
    """List the cluster's members, or change them.

    The safe way to add one: member add --learner, start it, member promote.
    """


@member.command("list", cls=Verb, short_help="List the members.")
@click.argument("words", nargs=-1, metavar="")
@consistency_flag
@with_session
def list_(session: Session, words: tuple[str, ...], consistency: str) -> None:
    """List the members.

    The format simple has commas between: id, status, name, peer URLs, client URLs, is learner.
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


@member.command(cls=Verb, short_help="Add a member, before it is started.")
@click.argument("words", nargs=-1, metavar="NAME")
@click.option("--peer-urls", default="", help="Where other members will reach it.")
@click.option("--learner", is_flag=True, help="Let it catch up before it votes.")
@with_session
def add(session: Session, words: tuple[str, ...], peer_urls: str, learner: bool) -> None:
    """Add a member, and print the settings that it has to be started with.

    Without --learner it counts for the quorum at once, started or not.
    """
    check_count(words, 1, len(words), "member name not provided")
    hint = f": is it --peer-urls={words[-1]}?" if "://" in words[-1] else ""
    check_count(words, 1, 1, f"member add takes one name{hint}")
    request = pb.MemberAddRequest(peerURLs=_urls(peer_urls), isLearner=learner)
    session.out.refuse_missing(pb.MemberAddResponse)
    reply = session.etcd.call(rpcs.CLUSTER_MEMBER_ADD, request)
    role = " as learner" if reply.member.isLearner and session.out.since("3.6") else ""
    summary = f"Member {reply.member.ID:16x} added{role} to cluster {reply.header.cluster_id:16x}"
    variables = start_settings(words[0], reply.member.ID, peer_urls, reply.members)
    session.out.reply(reply, lambda: session.out.line(f"{summary}\n\n{variables}"))


def start_settings(name: str, own_id: int, peer_urls: str, members: Iterable[pb.Member]) -> str:
    """Return the variables that a member which was just added is started with, one a line."""
    everyone = ",".join(
        f"{name if own_id == each.ID else each.name}={url}"
        for each in members
        for url in each.peerURLs
    )
    variables = {
        "ETCD_NAME": name,
        "ETCD_INITIAL_CLUSTER": everyone,
        "ETCD_INITIAL_ADVERTISE_PEER_URLS": peer_urls,
        "ETCD_INITIAL_CLUSTER_STATE": "existing",
    }
    return "\n".join(shell_assignment(*variable) for variable in variables.items())


@member.command(cls=Verb, short_help="Let a learner vote.")
@click.argument("words", nargs=-1, metavar="ID")
@with_session
def promote(session: Session, words: tuple[str, ...]) -> None:
    """Make a learner a voting member, once it has caught up with the leader."""
    check_count(words, 1, 1, _NO_ID)
    request = pb.MemberPromoteRequest(ID=member_id(words[0]))
    change(session, rpcs.CLUSTER_MEMBER_PROMOTE, request, _told(request.ID, "promoted in"))


@member.command(cls=Verb, short_help="Change a member's peer URLs.")
@click.argument("words", nargs=-1, metavar="ID")
@click.option("--peer-urls", default="", help="Where other members reach it from now on.")
@with_session
def update(session: Session, words: tuple[str, ...], peer_urls: str) -> None:
    """Change the URLs at which the other members reach a member."""
    check_count(words, 1, 1, _NO_ID)
    request = pb.MemberUpdateRequest(ID=member_id(words[0]), peerURLs=_urls(peer_urls))
    change(session, rpcs.CLUSTER_MEMBER_UPDATE, request, _told(request.ID, "updated in"))


@member.command(cls=Verb, short_help="Remove a member for good.")
@click.argument("words", nargs=-1, metavar="ID")
@with_session
def remove(session: Session, words: tuple[str, ...]) -> None:
    """Remove a member for good. It can only join again as a new one, with an empty directory."""
    check_count(words, 1, 1, _NO_ID)
    request = pb.MemberRemoveRequest(ID=member_id(words[0]))
    change(session, rpcs.CLUSTER_MEMBER_REMOVE, request, _told(request.ID, "removed from"))


def _told(member: int, change: str) -> Callable[[Any], str]:
    return lambda reply: f"Member {member:16x} {change} cluster {reply.header.cluster_id:16x}"


def _urls(written: str) -> list[str]:
    if not written:
        raise BadArguments("member peer urls not provided: --peer-urls=http://HOST:2380")
    return written.split(",")
