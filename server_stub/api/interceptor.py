"""Refuses what learners do not serve, who may not call, and who requires a leader in vain.

etcd does this in its interceptors. Here every :class:`Method` is wrapped once, when the services
are made. The wrapper of a unary method is a plain function, so an accepted call costs two checks.
"""

from __future__ import annotations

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
from ..raft.core import Raft
from ..raft.messages import NO_MEMBER
from ..services.authentication import Authenticator
from ..services.stream_cutoff import StreamCutoff
from .auth_requirements import NEEDS, Need
from .call import Call, Method
from .validation import is_read_only, is_serializable


class Served(IntEnum):
    """The lowest setting of ``--learner-reads`` at which a learner serves a request."""

    AS_ETCD = 0
    """``none``: what etcd's learners serve too."""
    STALE = 1
    """``stale``: what the learner can answer from its own state, however old that is."""
    LINEARIZABLE = 2
    """``linearizable``: what needs the leader's read index, too."""
    NEVER = 3


LEARNER_READS: Final[Mapping[str, Served]] = {
    "none": Served.AS_ETCD,
    "stale": Served.STALE,
    "linearizable": Served.LINEARIZABLE,
}


def _range(request: RangeRequest) -> Served:
    return Served.AS_ETCD if request.serializable else Served.LINEARIZABLE


def _range_stream(request: RangeRequest) -> Served:
    return Served.STALE if request.serializable else Served.LINEARIZABLE


def _txn(request: TxnRequest) -> Served:
    if not is_read_only(request):
        return Served.NEVER
    return Served.STALE if is_serializable(request) else Served.LINEARIZABLE


def _member_list(request: MemberListRequest) -> Served:
    return Served.LINEARIZABLE if request.linearizable else Served.STALE


def _always(served: Served) -> Callable[[Any], Served]:
    return lambda request: served


ON_A_CLIENT: Final = ("/v3lockpb.", "/v3electionpb.")
"""Services that etcd runs on a client of its own: of what that is refused, they keep the text only,
and send it as Unknown."""

LEARNER_SERVES: Final[Mapping[str, Callable[[Any], Served]]] = {
    rpcs.KV_RANGE.path: _range,
    rpcs.KV_RANGE_STREAM.path: _range_stream,
    rpcs.KV_TXN.path: _txn,
    rpcs.WATCH_WATCH.path: _always(Served.STALE),
    rpcs.CLUSTER_MEMBER_LIST.path: _member_list,
    rpcs.MAINTENANCE_STATUS.path: _always(Served.AS_ETCD),
    rpcs.MAINTENANCE_SNAPSHOT.path: _always(Served.AS_ETCD),
    rpcs.MAINTENANCE_HASH_KV.path: _always(Served.STALE),
}
"""What a learner serves at all; everything else is refused at every setting.

A watch on a learner gets every event in order, as on any member that lags. The health service is
left out: a balancer that asks it would then send writes, too.
"""


def guarded(
    method: Method, raft: Raft, cutoff: StreamCutoff, access: Authenticator, learner_reads: str
) -> Method:
    """Return `method` behind the guard; ``learner_reads`` is the setting of that name."""
    need = NEEDS.get(method.rpc.path, Need.NOBODY)
    asks_user = need not in (Need.NOBODY, Need.EACH)
    needs = LEARNER_SERVES.get(method.rpc.path, _always(Served.NEVER))
    serve, allowed = method.serve, LEARNER_READS[learner_reads]
    loses_codes = method.rpc.path.startswith(ON_A_CLIENT)

    def check(request: Any, call: Call) -> None:
        """Raise ``Refused`` if the call must not be served."""
        if raft.is_learner and needs(request) > allowed:
            raise Refused(NOT_SUPPORTED_FOR_LEARNER)
        if call.requires_leader and raft.leader == NO_MEMBER:
            raise Refused(NO_LEADER)

    async def identify(request: Any, call: Call) -> None:
        """Find out who calls. Raises ``Refused`` for a user who may not."""
        try:
            call.user = await access.user_of(call.metadata, call.common_name)
            if need is Need.ROOT:
                access.authorizer.check_root(call.user)
            elif need is Need.USER:
                access.authorizer.check_known(call.user)
        except Refused:
            if method.check is not None and isawaitable(checking := method.check(request)):
                await checking
            raise

    async def serve_user(request: Any, call: Call) -> Any:
        await identify(request, call)
        return await serve(request, call)

    async def serve_stream_of_user(request: Any, call: Call) -> AsyncGenerator[Any, None]:
        await identify(request, call)
        async with aclosing(serve(request, call)) as replies:
            async for reply in replies:
                yield reply

    def serve_unary(request: Any, call: Call) -> Any:
        if raft.is_learner or call.requires_leader:
            check(request, call)
        reply = (serve_user if access.is_on and asks_user else serve)(request, call)
        return _without_code(reply) if loses_codes else reply

    def serve_stream(request: Any, call: Call) -> Any:
        try:
            check(request, call)
        except Refused as refused:
            return _refusing(refused)
        replies = (serve_stream_of_user if access.is_on and asks_user else serve)(request, call)
        if loses_codes:
            replies = _stream_without_code(replies)
        return cutoff.while_led(replies) if call.requires_leader else replies

    return replace(method, serve=serve_stream if method.rpc.server_streaming else serve_unary)


async def _without_code(reply: Awaitable[Any]) -> Any:
    try:
        return await reply
    except Refused as refused:
        raise _as_unknown(refused) from refused


async def _stream_without_code(replies: AsyncGenerator[Any, None]) -> AsyncGenerator[Any, None]:
    try:
        async with aclosing(replies):
            async for reply in replies:
                yield reply
    except Refused as refused:
        raise _as_unknown(refused) from refused


def _as_unknown(refused: Refused) -> Refused:
    if refused.refusal.code is Code.DEADLINE_EXCEEDED:  # Go's own error, which keeps its code
        return refused
    return Refused(Refusal(Code.UNKNOWN, refused.refusal.text))


async def _refusing(refused: Refused) -> AsyncGenerator[Any, None]:
    raise refused
    yield  # makes it a generator
