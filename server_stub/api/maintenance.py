"""The Maintenance service."""

import asyncio
import logging
from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import cast

from ...protos import rpcs
from ...protos.errors import (
    NO_LEADER,
    NOT_LEADER,
    UNKNOWN_METHOD,
    Refused,
)
from ...protos.etcdserverpb import (
    AlarmRequest,
    AlarmResponse,
    DefragmentRequest,
    DefragmentResponse,
    HashKVRequest,
    HashKVResponse,
    InternalRaftRequest,
    MoveLeaderRequest,
    MoveLeaderResponse,
    StatusRequest,
    StatusResponse,
)
from ..apply.alarms import name_of
from ..apply.applier import Applier
from ..config import Settings
from ..raft.core import Raft
from ..raft.messages import NO_MEMBER
from ..services.hashing import Hashing, reply_of
from ..services.leader_transfer import LeaderTransfer
from ..services.proposals import Proposals
from ..storage.backend import LmdbBackend
from .call import Call, Method
from .header import Headers

log = logging.getLogger(__name__)


class Maintenance:
    """The handlers for alarms, status, defragmentation, hashes and leadership transfer.

    The service's other RPCs are in :mod:`.snapshots` and :mod:`.downgrades`.
    """

    def __init__(
        self,
        proposals: Proposals,
        applier: Applier,
        hashing: Hashing,
        raft: Raft,
        backend: LmdbBackend,
        backend_file: asyncio.Lock,
        leader_transfer: LeaderTransfer,
        headers: Headers,
        settings: Settings,
        version: str,
        defragmenting: Callable[[], AbstractContextManager[None]],
    ) -> None:
        """``defragmenting`` is :meth:`.health.Health.defragmenting`."""
        self._proposals = proposals
        self._applier = applier
        self._hashing = hashing
        self._raft = raft
        self._backend = backend
        self._backend_file = backend_file
        self._leader_transfer = leader_transfer
        self._headers = headers
        self._settings = settings
        self._version = version
        self._defragmenting = defragmenting

    def methods(self) -> tuple[Method, ...]:
        """Return the service's RPCs."""
        return (
            Method(rpcs.MAINTENANCE_ALARM, self.Alarm),
            Method(rpcs.MAINTENANCE_STATUS, self.Status),
            Method(rpcs.MAINTENANCE_DEFRAGMENT, self.Defragment),
            Method(rpcs.MAINTENANCE_HASH_KV, self.HashKV),
            Method(rpcs.MAINTENANCE_MOVE_LEADER, self.MoveLeader),
        )

    async def Alarm(self, request: AlarmRequest, call: Call) -> AlarmResponse:
        """List, raise or clear alarms."""
        if request.action not in AlarmRequest.AlarmAction.values():  # it would crash etcd
            raise Refused(UNKNOWN_METHOD)
        if request.action != AlarmRequest.GET:  # applying an alarm entry checks no permission
            self._applier.authorizer.check_root(call.user)
        entry = call.user.signed(InternalRaftRequest(alarm=request))
        response = cast("AlarmResponse", await self._proposals.propose(entry))
        self._headers.fill(response.header)
        return response

    async def Status(self, request: StatusRequest, call: Call) -> StatusResponse:
        """Return this member's status."""
        raft, applier = self._raft, self._applier
        response = StatusResponse(
            version=self._version,
            dbSize=self._backend.size_bytes,
            dbSizeInUse=self._backend.size_in_use_bytes,
            dbSizeQuota=applier.quota.limit_bytes,
            leader=raft.leader,
            isLearner=raft.is_learner,
            raftIndex=raft.commit_index,
            raftTerm=raft.term,
            raftAppliedIndex=applier.index,
            storageVersion=applier.membership.version,
        )
        if raft.leader == NO_MEMBER:
            response.errors.append(NO_LEADER.text)
        for alarm in applier.alarms.raised():
            member = f"memberID:{alarm.memberID} " if alarm.memberID else ""
            response.errors.append(f"{member}alarm:{name_of(alarm.alarm)}")
        if self._proposals.is_fenced:
            corrupt = f"memberID:{raft.id} alarm:CORRUPT"
            response.errors.extend({corrupt}.difference(response.errors))
        response.downgradeInfo.SetInParent()
        if applier.membership.downgrade_target:
            response.downgradeInfo.enabled = True
            response.downgradeInfo.targetVersion = applier.membership.downgrade_target
        self._headers.fill(response.header)
        return response

    async def Defragment(self, request: DefragmentRequest, call: Call) -> DefragmentResponse:
        """Return the backend's free pages to the file system, without blocking requests."""
        async with self._backend_file:
            log.info("starting defragment")
            with self._defragmenting():
                await self._backend.defragment()
            log.info("finished defragment")
        return DefragmentResponse()

    async def HashKV(self, request: HashKVRequest, call: Call) -> HashKVResponse:
        """Hash the keys that are visible at a revision, in slices."""
        response = reply_of(await self._hashing.known_or_at(request.revision))
        self._headers.fill(response.header)
        return response

    async def MoveLeader(self, request: MoveLeaderRequest, call: Call) -> MoveLeaderResponse:
        """Transfer leadership to another voter, and wait until it leads. Only for the leader."""
        if not self._raft.is_leader:
            raise Refused(NOT_LEADER)
        timeout_seconds = self._settings.request_timeout_seconds
        await self._leader_transfer.transfer(request.targetID, timeout_seconds)
        return MoveLeaderResponse()
