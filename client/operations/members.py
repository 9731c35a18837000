"""Operations of the Cluster API, and their results."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import TypeAlias

from ...balancers.api import Consistency
from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ..arguments import Duration, is_text, whole_number
from ..errors import InvalidArgument
from ..interceptors.caller import Caller
from ..runtime.flow import Flow


@dataclass(frozen=True, slots=True)
class Member:
    """A member of the cluster."""

    id: int
    """The member ID."""
    name: str
    """The member's name, or empty until the member first starts."""
    peer_urls: tuple[str, ...]
    """The URLs at which other members reach this member."""
    client_urls: tuple[str, ...]
    """The URLs at which clients reach this member, or empty until the member first starts."""
    learner: bool
    """Whether this member is a learner, which replicates the log but does not vote."""

    @classmethod
    def of(cls, member: pb.Member) -> Member:
        """Convert a protobuf message.

        :meta private:
        """
        return cls(
            id=member.ID,
            name=member.name,
            peer_urls=tuple(member.peerURLs),
            client_urls=tuple(member.clientURLs),
            learner=member.isLearner,
        )


def list_(
    caller: Caller, *, serializable: bool = False, timeout: Duration | None = None
) -> Flow[tuple[Member, ...]]:
    """List the cluster's members."""
    request = pb.MemberListRequest(linearizable=not serializable)
    need = Consistency.ANY_MEMBER if serializable else Consistency.QUORUM
    response = yield from caller.invoke(rpcs.CLUSTER_MEMBER_LIST, request, timeout, need=need)
    return _members_of(response.members)


MemberLike: TypeAlias = Member | int
"""A member or a member ID."""


def add(
    caller: Caller, peer_urls: Iterable[str] | str, *, timeout: Duration | None = None
) -> Flow[Member]:
    """Add a voting member."""
    return _add(caller, peer_urls, False, timeout)


def add_learner(
    caller: Caller, peer_urls: Iterable[str] | str, *, timeout: Duration | None = None
) -> Flow[Member]:
    """Add a learner."""
    return _add(caller, peer_urls, True, timeout)


def promote(
    caller: Caller, member: MemberLike, *, timeout: Duration | None = None
) -> Flow[tuple[Member, ...]]:
    """Promote a learner, and return all members."""
    request = pb.MemberPromoteRequest(ID=id_of(member))
    response = yield from caller.invoke(rpcs.CLUSTER_MEMBER_PROMOTE, request, timeout)
    return _members_of(response.members)


def remove(
    caller: Caller, member: MemberLike, *, timeout: Duration | None = None
) -> Flow[tuple[Member, ...]]:
    """Remove a member, and return the remaining members."""
    request = pb.MemberRemoveRequest(ID=id_of(member))
    response = yield from caller.invoke(rpcs.CLUSTER_MEMBER_REMOVE, request, timeout)
    return _members_of(response.members)


def update(
    caller: Caller,
    member: MemberLike,
    peer_urls: Iterable[str] | str,
    *,
    timeout: Duration | None = None,
) -> Flow[tuple[Member, ...]]:
    """Replace a member's peer URLs, and return all members."""
    request = pb.MemberUpdateRequest(ID=id_of(member), peerURLs=_urls(peer_urls))
    response = yield from caller.invoke(rpcs.CLUSTER_MEMBER_UPDATE, request, timeout)
    return _members_of(response.members)


def _add(
    caller: Caller, peer_urls: Iterable[str] | str, learner: bool, timeout: Duration | None
) -> Flow[Member]:
    request = pb.MemberAddRequest(peerURLs=_urls(peer_urls), isLearner=learner)
    response = yield from caller.invoke(rpcs.CLUSTER_MEMBER_ADD, request, timeout)
    return Member.of(response.member)


def _urls(peer_urls: Iterable[str] | str) -> list[str]:
    urls = [peer_urls] if isinstance(peer_urls, str) else peer_urls
    if isinstance(urls, Iterable):
        urls = list(urls)
        if urls and all(map(is_text, urls)):
            return urls
    raise InvalidArgument(f"peer_urls must be a URL or a non-empty list of URLs; got {peer_urls!r}")


def id_of(member: MemberLike, field: str = "member") -> int:
    """Return a member's ID. ``field`` names the argument in the error message."""
    member_id = member.id if isinstance(member, Member) else member
    try:
        return whole_number(field, member_id, 0, 2**64 - 1)
    except InvalidArgument:
        problem = f"{field} must be a Member or a member ID; got {member!r}"
        raise InvalidArgument(problem) from None


def _members_of(members: Iterable[pb.Member]) -> tuple[Member, ...]:
    return tuple(map(Member.of, members))
