"""The leadership transfer that precedes the defragmentation of a leader.

Only the leader renews leases, and they keep expiring while it is blocked. A long defragmentation of
the leader therefore costs healthy clients their locks and registrations.
"""

from collections.abc import Sequence
from typing import Final

from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ...protos.errors import NOT_LEADER, Code
from ..channel.targets import member_urls
from ..endpoints import configured_url
from ..errors import CallError, OutcomeUnknown, Refused
from ..interceptors.caller import Caller
from ..runtime.flow import Flow

CANDIDATE_SECONDS: Final = 5.0
"""The time that a member gets to respond, and then to take over.

etcd aborts a transfer after one election timeout, but keeps the request open until its deadline.
"""
STATUS_SAMPLES: Final = 8
"""The number of responses that must name the same member. A proxy may pick members at random."""


def step_down(caller: Caller, endpoint: str, deadline: float) -> Flow[None]:
    """Transfer leadership away from a member, if it leads and is not the only voter.

    Raises:
        Refused: No other voter took over, or the endpoint leads to several members.
    """
    status = yield from _status_of_one_member(caller, endpoint, deadline)
    if not is_leader(status):
        return
    listed = yield from caller.at(
        endpoint, rpcs.CLUSTER_MEMBER_LIST, pb.MemberListRequest(), caller.left(deadline)
    )
    if not listed.header.cluster_id:  # grpc-proxy and kine list only themselves
        return
    followers = [each for each in listed.members if status.leader != each.ID and not each.isLearner]
    if not followers:
        return
    for successor in (yield from _candidates(caller, listed.members, followers, deadline)):
        if (yield from _transfer(caller, endpoint, successor, deadline)):
            return
    raise Refused(
        "the member is the leader, and no other voter took over; defragmenting the leader can"
        " expire leases, so list a healthy follower among the endpoints and try again",
        code=Code.FAILED_PRECONDITION,
        rpc=rpcs.MAINTENANCE_DEFRAGMENT.path,
        endpoint=endpoint,
    )


def is_leader(status: pb.StatusResponse) -> bool:
    """Return whether the member that sent a status is the leader."""
    return status.leader != 0 and status.leader == status.header.member_id


def _status_of_one_member(
    caller: Caller, endpoint: str, deadline: float
) -> Flow[pb.StatusResponse]:
    """Return a member's status. Raises Refused if a proxy spreads the requests over members."""
    samples: list[pb.StatusResponse] = []
    for _ in range(STATUS_SAMPLES):
        status = yield from caller.at(
            endpoint, rpcs.MAINTENANCE_STATUS, pb.StatusRequest(), caller.left(deadline)
        )
        samples.append(status)
    if len({each.header.member_id for each in samples}) > 1:
        raise Refused(
            "the endpoint is a proxy for several members, so the request could reach the leader;"
            " connect to the member directly",
            code=Code.FAILED_PRECONDITION,
            rpc=rpcs.MAINTENANCE_DEFRAGMENT.path,
            endpoint=endpoint,
        )
    return samples[-1]


def _candidates(
    caller: Caller, members: Sequence[pb.Member], followers: list[pb.Member], deadline: float
) -> Flow[list[int]]:
    """Return the IDs of the followers that may take over.

    Raft also hands over to a member that is still being defragmented, which could renew no lease
    either. A linearizable read proves that a member is not blocked and has applied its log.
    """
    read = pb.RangeRequest(key=b"\0", count_only=True)
    failed_urls = set()
    for url in (yield from member_urls(caller.channel, caller.now() + _seconds(caller, deadline))):
        try:
            response = yield from caller.at(url, rpcs.KV_RANGE, read, _seconds(caller, deadline))
        except Refused:
            continue  # a learner
        except CallError:
            failed_urls.add(configured_url(url))
            continue
        if any(response.header.member_id == each.ID for each in followers):
            return [response.header.member_id]
    if not failed_urls <= {url for each in members for url in each.clientURLs}:
        return []  # an address that no member advertises could be that of any follower
    # The client cannot ask the followers that it does not list, so it has to try them in turn
    return [each.ID for each in followers if failed_urls.isdisjoint(each.clientURLs)]


def _transfer(caller: Caller, endpoint: str, successor: int, deadline: float) -> Flow[bool]:
    """Ask the leader to hand over, and return whether it is known to lead no longer."""
    request, seconds = pb.MoveLeaderRequest(targetID=successor), _seconds(caller, deadline)
    try:
        yield from caller.at(endpoint, rpcs.MAINTENANCE_MOVE_LEADER, request, seconds)
    except OutcomeUnknown:
        return False
    except Refused as refused:
        if refused.text != NOT_LEADER.text:
            raise
    return True


def _seconds(caller: Caller, deadline: float) -> float:
    return min(CANDIDATE_SECONDS, caller.left(deadline))
