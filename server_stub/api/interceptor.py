"""Server interceptor for learner restrictions, authentication and require-leader.

Each :class:`Method` is wrapped once, when the services are created. The wrapper of a unary method
is a plain function, so it adds no coroutine to a call that needs no authentication.
"""

from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from contextlib import aclosing
from dataclasses import replace
from enum import IntEnum
from inspect import isawaitable
from typing import Any, Final

from ...protos import rpcs
from ...protos.errors import (
    NO_LEADER,
    NOT_SUPPORTED_FOR_LEARNER,
    Code,
    Refusal,
    Refused,
)
from ...protos.etcdserverpb import MemberListRequest, RangeRequest, TxnRequest
from ...protos.rpc import Rpc
from ..raft.core import Raft
from ..raft.messages import NO_MEMBER
from ..services.authentication import Authenticator
from ..services.stream_cutoff import StreamCutoff
from .auth_requirements import REQUIREMENTS, Requirement
from .call import Call, Method
from .validation import is_read_only, is_serializable


class LearnerLevel(IntEnum):
    """The lowest setting of ``--learner-reads`` at which a learner serves a request."""

    AS_ETCD = 0
    """``none``: the requests that etcd's learners also serve."""
    STALE = 1
    """``stale``: reads of the learner's own state, however old it is."""
    LINEARIZABLE = 2
    """``linearizable``: also reads that need the leader's read index."""
    NEVER = 3


LEARNER_READS: Final[Mapping[str, LearnerLevel]] = {
    "none": LearnerLevel.AS_ETCD,
    "stale": LearnerLevel.STALE,
    "linearizable": LearnerLevel.LINEARIZABLE,
}


def _range(request: RangeRequest) -> LearnerLevel:
    return LearnerLevel.AS_ETCD if request.serializable else LearnerLevel.LINEARIZABLE


def _range_stream(request: RangeRequest) -> LearnerLevel:
    return LearnerLevel.STALE if request.serializable else LearnerLevel.LINEARIZABLE


def _txn(request: TxnRequest) -> LearnerLevel:
    if not is_read_only(request):
        return LearnerLevel.NEVER
    return LearnerLevel.STALE if is_serializable(request) else LearnerLevel.LINEARIZABLE


def _member_list(request: MemberListRequest) -> LearnerLevel:
    return LearnerLevel.LINEARIZABLE if request.linearizable else LearnerLevel.STALE


def _always(level: LearnerLevel) -> Callable[[Any], LearnerLevel]:
    return lambda request: level


_CLIENT_BACKED_SERVICES: Final = ("/v3lockpb.", "/v3electionpb.")
"""The services that etcd implements with an internal client. Their errors keep the message but have
the code UNKNOWN."""

LEARNER_SERVES: Final[Mapping[str, Callable[[Any], LearnerLevel]]] = {
    rpcs.KV_RANGE.path: _range,
    rpcs.KV_RANGE_STREAM.path: _range_stream,
    rpcs.KV_TXN.path: _txn,
    rpcs.WATCH_WATCH.path: _always(LearnerLevel.STALE),
    rpcs.CLUSTER_MEMBER_LIST.path: _member_list,
    rpcs.MAINTENANCE_STATUS.path: _always(LearnerLevel.AS_ETCD),
    rpcs.MAINTENANCE_SNAPSHOT.path: _always(LearnerLevel.AS_ETCD),
    rpcs.MAINTENANCE_HASH_KV.path: _always(LearnerLevel.STALE),
}
"""The RPCs that a learner can serve. It rejects all others at every setting.

A watch on a learner gets every event in order, as on any lagging member. The health service is
excluded, because a balancer that saw a healthy learner would also send it writes.
"""


def is_local(rpc: Rpc[Any, Any], request: Any) -> bool:
    """Return whether a member serves a request without its peers."""
    if level_of := LEARNER_SERVES.get(rpc.path):
        return level_of(request) <= LearnerLevel.STALE
    return rpc.path.startswith("/grpc.health.")


def guarded(
    method: Method, raft: Raft, cutoff: StreamCutoff, access: Authenticator, learner_reads: str
) -> Method:
    """Wrap `method` in the interceptor. ``learner_reads`` is the value of ``--learner-reads``."""
    requirement = REQUIREMENTS.get(method.rpc.path, Requirement.NONE)
    identifies_caller = requirement not in (Requirement.NONE, Requirement.PER_MESSAGE)
    level_of = LEARNER_SERVES.get(method.rpc.path, _always(LearnerLevel.NEVER))
    serve, allowed = method.serve, LEARNER_READS[learner_reads]
    loses_codes = method.rpc.path.startswith(_CLIENT_BACKED_SERVICES)

    def check(request: Any, call: Call) -> None:
        """Raise ``Refused`` if the call must not be served."""
        if raft.is_learner and level_of(request) > allowed:
            raise Refused(NOT_SUPPORTED_FOR_LEARNER)
        if call.requires_leader and raft.leader == NO_MEMBER:
            raise Refused(NO_LEADER)

    async def identify(request: Any, call: Call) -> None:
        """Set ``call.user``, or raise ``Refused`` if the caller fails the requirement."""
        try:
            call.user = await access.user_of(call.metadata, call.common_name)
            if requirement is Requirement.ROOT:
                access.authorizer.check_root(call.user)
            elif requirement is Requirement.USER:
                access.authorizer.check_known(call.user)
        except Refused:
            if method.check is not None and isawaitable(checking := method.check(request)):
                await checking
            raise

    async def serve_user(request: Any, call: Call) -> Any:
        await identify(request, call)
        return await serve(request, call)

    async def serve_stream_of_user(request: Any, call: Call) -> AsyncGenerator[Any]:
        await identify(request, call)
        async with aclosing(serve(request, call)) as responses:
            async for response in responses:
                yield response

    def serve_unary(request: Any, call: Call) -> Any:
        if raft.is_learner or call.requires_leader:
            check(request, call)
        response = (serve_user if access.is_on and identifies_caller else serve)(request, call)
        return _without_code(response) if loses_codes else response

    def serve_stream(request: Any, call: Call) -> Any:
        try:
            check(request, call)
        except Refused as refused:
            return _failing_stream(refused)
        handler = serve_stream_of_user if access.is_on and identifies_caller else serve
        responses = handler(request, call)
        if loses_codes:
            responses = _stream_without_code(responses)
        return cutoff.while_led(responses) if call.requires_leader else responses

    return replace(method, serve=serve_stream if method.rpc.server_streaming else serve_unary)


async def _without_code(response: Awaitable[Any]) -> Any:
    try:
        return await response
    except Refused as refused:
        raise _as_unknown(refused) from refused


async def _stream_without_code(responses: AsyncGenerator[Any]) -> AsyncGenerator[Any]:
    try:
        async with aclosing(responses):
            async for response in responses:
                yield response
    except Refused as refused:
        raise _as_unknown(refused) from refused


def _as_unknown(refused: Refused) -> Refused:
    if refused.refusal.code is Code.DEADLINE_EXCEEDED:  # a Go context error, which keeps its code
        return refused
    return Refused(Refusal(Code.UNKNOWN, refused.refusal.text))


async def _failing_stream(refused: Refused) -> AsyncGenerator[Any]:
    raise refused
    yield  # makes it a generator
