"""The leadership transfer that precedes the defragmentation of a leader.

Only the leader renews leases, and they keep expiring while it is blocked. A long defragmentation of
the leader therefore costs healthy clients their locks and registrations.
"""

from typing import Final

from ...protos import etcdserverpb as pb
from ...protos import rpcs
from ...protos.errors import NOT_LEADER, Code
from ..channel.targets import member_urls
from ..errors import CallError, OutcomeUnknown, Refused
from ..interceptors.caller import Caller
from ..runtime.flow import Flow

CANDIDATE_SECONDS: Final = 5.0
"""The time that a member gets to respond, and then to take over.

etcd aborts a transfer after one election timeout, but keeps the request open until its deadline.
"""


def step_down(caller: Caller, endpoint: str, deadline: float) -> Flow[None]:
    """Transfer leadership away from a member, if it leads and is not the only voter.

    Raises:
        Refused: No other voter took over.
    """
    status = yield from caller.at(
        endpoint, rpcs.MAINTENANCE_STATUS, pb.StatusRequest(), caller.left(deadline)
    )
    if not is_leader(status):
        return
    listed = yield from caller.at(
        endpoint, rpcs.CLUSTER_MEMBER_LIST, pb.MemberListRequest(), caller.left(deadline)
    )
    followers = [
        each.ID for each in listed.members if status.leader != each.ID and not each.isLearner
    ]
    if not followers:
        return
    for successor in (yield from _candidates(caller, followers, deadline)):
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


def _candidates(caller: Caller, followers: list[int], deadline: float) -> Flow[list[int]]:
    """Return the IDs of the followers that may take over.

    Raft also hands over to a member that is still being defragmented, which could renew no lease
    either. A linearizable read proves that a member is not blocked and has applied its log.
    """
    read = pb.RangeRequest(key=b"\0", count_only=True)
    may_be_blocked = False
    for url in (yield from member_urls(caller.channel, caller.now() + _seconds(caller, deadline))):
        try:
            response = yield from caller.at(url, rpcs.KV_RANGE, read, _seconds(caller, deadline))
        except Refused:
            continue  # a learner
        except CallError:
            may_be_blocked = True
            continue
        if response.header.member_id in followers:
            return [response.header.member_id]
    # A client of the leader alone cannot ask the followers, so it has to try them in turn
    return [] if may_be_blocked else followers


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
