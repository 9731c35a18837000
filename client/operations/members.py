"""The cluster's members, and how to change them.

The safe way to grow a cluster: :func:`add_learner`, start the new member, and :func:`promote` it
once it has caught up. A member added as a voter raises the quorum at once, before it has any data.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from typing import TypeAlias

from ...balancers.api import Consistency
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..arguments import is_text, whole_number
from ..errors import InvalidArgument
from ..interceptors.caller import Caller
from ..runtime.flow import Flow


@dataclass(frozen=True, slots=True)
class Member:
    """A member of the cluster."""

    id: int
    name: str
    """Empty until it has started for the first time."""
    peer_urls: tuple[str, ...]
    """Where other members reach it."""
    client_urls: tuple[str, ...]
    """Where clients reach it; empty until it has started."""
    learner: bool
    """Whether it receives the log without voting."""

    @classmethod
    def of(cls, member: pb.Member) -> Member:
        return cls(
            id=member.ID,
            name=member.name,
            peer_urls=tuple(member.peerURLs),
            client_urls=tuple(member.clientURLs),
            learner=member.isLearner,
        )


def list_(
    call: Caller, *, serializable: bool = False, timeout: float | None = None
) -> Flow[tuple[Member, ...]]:
    """List the cluster's members.

    ``serializable``: let any member answer from its own data, which may be old, instead of asking a
    quorum; etcd 3.4 always does. ``timeout``: seconds for the whole call; None: the client's
    ``timeout``.
    """
    request = pb.MemberListRequest(linearizable=not serializable)
    need = Consistency.ANY_MEMBER if serializable else Consistency.QUORUM
    reply = yield from call(rpcs.CLUSTER_MEMBER_LIST, request, timeout, need=need)
    return _members_of(reply.members)


MemberLike: TypeAlias = Member | int
"""A member, or its id."""


def add(
    call: Caller, peer_urls: Iterable[str] | str, *, timeout: float | None = None
) -> Flow[Member]:
    """Add a voting member; then start it with ``--initial-cluster-state existing``.

    It counts for the quorum at once, started or not: a cluster of one accepts no writes until the
    second member runs. ``add_learner`` does not have this risk.

    ``peer_urls``: where other members will reach it. ``timeout``: seconds for the whole call; None:
    the client's ``timeout``. Raises Refused when a URL is taken or too few members are healthy;
    OutcomeUnknown when the member may have been added.
    """
    return _add(call, peer_urls, False, timeout)


def add_learner(
    call: Caller, peer_urls: Iterable[str] | str, *, timeout: float | None = None
) -> Flow[Member]:
    """Add a learner: a member that receives the log and does not vote until ``promote``.

    The arguments and errors are those of ``add``. etcd allows one learner at a time, unless
    ``--max-learners`` is higher.
    """
    return _add(call, peer_urls, True, timeout)


def promote(
    call: Caller, member: MemberLike, *, timeout: float | None = None
) -> Flow[tuple[Member, ...]]:
    """Make a learner a voting member; return all members.

    ``member``: the learner or its id. ``timeout``: seconds for the whole call; None: the client's
    ``timeout``. Raises Refused while the learner has not caught up with the leader; MemberNotFound.
    """
    request = pb.MemberPromoteRequest(ID=id_of(member))
    reply = yield from call(rpcs.CLUSTER_MEMBER_PROMOTE, request, timeout)
    return _members_of(reply.members)


def remove(
    call: Caller, member: MemberLike, *, timeout: float | None = None
) -> Flow[tuple[Member, ...]]:
    """Remove a member for good; return the remaining ones.

    Its id cannot be used again: the same machine joins as a new member, with an empty data
    directory. ``member``: the member or its id. ``timeout``: seconds for the whole call; None: the
    client's ``timeout``. Raises MemberNotFound.
    """
    request = pb.MemberRemoveRequest(ID=id_of(member))
    reply = yield from call(rpcs.CLUSTER_MEMBER_REMOVE, request, timeout)
    return _members_of(reply.members)


def update(
    call: Caller,
    member: MemberLike,
    peer_urls: Iterable[str] | str,
    *,
    timeout: float | None = None,
) -> Flow[tuple[Member, ...]]:
    """Change the URLs at which other members reach a member; return all members.

    ``member``: the member or its id. ``timeout``: seconds for the whole call; None: the client's
    ``timeout``. Raises MemberNotFound.
    """
    request = pb.MemberUpdateRequest(ID=id_of(member), peerURLs=_urls(peer_urls))
    reply = yield from call(rpcs.CLUSTER_MEMBER_UPDATE, request, timeout)
    return _members_of(reply.members)


def _add(
    call: Caller, peer_urls: Iterable[str] | str, learner: bool, timeout: float | None
) -> Flow[Member]:
    request = pb.MemberAddRequest(peerURLs=_urls(peer_urls), isLearner=learner)
    reply = yield from call(rpcs.CLUSTER_MEMBER_ADD, request, timeout)
    return Member.of(reply.member)


def _urls(given: Iterable[str] | str) -> list[str]:
    urls = [given] if isinstance(given, str) else given
    if isinstance(urls, Iterable):
        urls = list(urls)
        if urls and all(map(is_text, urls)):
            return urls
    raise InvalidArgument(f"peer_urls: one or more URLs are needed, not {given!r}")


def id_of(member: MemberLike, field: str = "member") -> int:
    """Return a member's id. Raises InvalidArgument, which names the argument ``field``."""
    member_id = member.id if isinstance(member, Member) else member
    try:
        return whole_number(field, member_id, 0, 2**64 - 1)
    except InvalidArgument:
        problem = f"{field}: a Member or its id is needed, not {member!r}"
        raise InvalidArgument(problem) from None


def _members_of(members: Iterable[pb.Member]) -> tuple[Member, ...]:
    return tuple(map(Member.of, members))
