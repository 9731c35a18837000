"""The Downgrade RPC of the Maintenance service."""

import re
from typing import Final, cast

from ...protos import rpcs
from ...protos.errors import (
    DOWNGRADE_IN_PROGRESS,
    INVALID_DOWNGRADE_TARGET,
    UNKNOWN_METHOD,
    WRONG_DOWNGRADE_FORMAT,
    Refused,
)
from ...protos.etcdserverpb import DowngradeRequest, DowngradeResponse, InternalRaftRequest
from ...protos.membershippb import DowngradeInfoSetRequest
from ..apply.membership import Membership
from ..services.member_kinds import MemberKinds
from ..services.proposals import Proposals
from ..services.reads import Reads
from ..version import release_of
from .call import Call, Method
from .header import Headers

_VERSION: Final = re.compile(r"(\d+)\.(\d+)(?:\.(\d+))?")


class Downgrades:
    """Handler that starts and cancels downgrades, which :mod:`.member.versions` executes."""

    def __init__(
        self,
        proposals: Proposals,
        reads: Reads,
        membership: Membership,
        kinds: MemberKinds,
        headers: Headers,
    ) -> None:
        self._proposals = proposals
        self._reads = reads
        self._membership = membership
        self._kinds = kinds
        self._headers = headers

    def methods(self) -> tuple[Method, ...]:
        """Return the RPC handler."""
        return (Method(rpcs.MAINTENANCE_DOWNGRADE, self.Downgrade),)

    async def Downgrade(self, request: DowngradeRequest, call: Call) -> DowngradeResponse:
        """Validate, enable or cancel a downgrade by one minor version."""
        membership = self._membership
        if request.action not in DowngradeRequest.DowngradeAction.values():
            raise Refused(UNKNOWN_METHOD)
        await self._reads.barrier()  # another member may have started or canceled a downgrade
        response = DowngradeResponse()
        if request.action == DowngradeRequest.CANCEL:
            if membership.downgrade_target:  # otherwise a no-op, as in etcd
                response = await self._set_downgrade(DowngradeInfoSetRequest(enabled=False))
        else:
            _check_downgrade_target(request.version, membership.version)
            # etcd 3.5 accepts a downgrade, and exits once the cluster version is lowered
            if release_of(request.version) < (3, 5) and not self._kinds.are_all_bundled:
                raise Refused(INVALID_DOWNGRADE_TARGET)
            if membership.downgrade_target:
                raise Refused(DOWNGRADE_IN_PROGRESS)
        if request.action == DowngradeRequest.ENABLE:
            major, minor = request.version.split(".")[:2]
            target = f"{major}.{minor}.0"
            response = await self._set_downgrade(DowngradeInfoSetRequest(enabled=True, ver=target))
        response.version = membership.version.rpartition(".")[0]
        self._headers.fill(response.header)
        return response

    async def _set_downgrade(self, request: DowngradeInfoSetRequest) -> DowngradeResponse:
        entry = InternalRaftRequest(downgrade_info_set=request)
        return cast("DowngradeResponse", await self._proposals.propose(entry))


def _check_downgrade_target(target: str, current: str) -> None:
    """Raise ``Refused`` unless ``target`` is exactly one minor version below ``current``."""
    wanted, actual = _VERSION.fullmatch(target), _VERSION.fullmatch(current)
    if wanted is None or actual is None:
        raise Refused(WRONG_DOWNGRADE_FORMAT)
    if (int(wanted[1]), int(wanted[2])) != (int(actual[1]), int(actual[2]) - 1):
        raise Refused(INVALID_DOWNGRADE_TARGET)
