"""Request handlers, which connect the simulated clients to a member's real services."""

from typing import TYPE_CHECKING

from etcd_pinwheel.protos.errors import (
    INVALID_AUTH_TOKEN,
    TIMEOUT,
    TIMEOUT_CONNECTION_LOST,
    TIMEOUT_LEADER_FAILURE,
    Refused,
)
from etcd_pinwheel.protos.etcdserverpb import InternalRaftRequest
from etcd_pinwheel.server_stub.auth.user import ANONYMOUS, User
from etcd_pinwheel.server_stub.light_tasks import LightTask
from etcd_pinwheel.server_stub.services.timeouts import NOT_PROPOSED

if TYPE_CHECKING:
    from .member import Member
    from .workload import Operation

_TIMEOUTS = (TIMEOUT, TIMEOUT_CONNECTION_LOST, TIMEOUT_LEADER_FAILURE)


class Service:
    """A stand-in for the gRPC handlers of one server."""

    def __init__(self, member: Member) -> None:
        self.member = member
        self._server = member.server
        self._operations: list[Operation] = []
        self._check_proposal = member.server.proposals.check
        member.server.proposals.check = self._on_proposal

    def serve(self, operation: Operation) -> None:
        """Start handling an operation."""
        self._operations.append(operation)
        LightTask(self._handle(operation), self.member.world.clock)

    def stop(self) -> None:
        """Fail all waiting operations with an unknown outcome."""
        for operation in self._operations:
            operation.fails("unknown")

    async def _handle(self, operation: Operation) -> None:
        if self._server.raft.is_learner:
            operation.fails("refused")
            return
        try:
            await (self.read(operation) if operation.is_read else self.write(operation))
        except Refused as refused:
            if refused.refusal is INVALID_AUTH_TOKEN:
                operation.has_bad_token()
            else:
                operation.fails("refused")

    async def write(self, operation: Operation) -> None:
        """Propose a request, and report the result to its operation."""
        user = await self.identify(operation)
        proposal = self._server.proposals.propose(user.signed(operation.request))
        try:
            operation.written(await proposal)
        except Refused as refused:
            if refused.refusal is NOT_PROPOSED:
                raise
            if refused.refusal in _TIMEOUTS:
                operation.fails("unknown")
            else:
                operation.written(None)

    async def read(self, operation: Operation) -> None:
        """Serve a linearizable read, subject to the user's current permissions."""
        await self._server.reads.barrier()
        user = await self.identify(operation)
        self._server.applier.authorizer.check_read(user, operation.key)
        self.member.world.rules.reads(self.member, user.name, operation.key)
        operation.reads(self._server.store)

    async def identify(self, operation: Operation) -> User:
        """Return the caller's identity, or raise ``Refused``."""
        authenticator = self._server.authenticator
        if not authenticator.is_on or not operation.token:
            return ANONYMOUS
        user = await authenticator.user_of({"token": operation.token}, "")
        self.member.world.rules.identified(self.member, user.name, operation.token)
        return user

    def _on_proposal(self, request: InternalRaftRequest) -> None:
        self._check_proposal(request)
        is_from_client = request.header.ID != 0
        if request.HasField("lease_revoke") and not is_from_client:
            self.member.world.rules.revokes(self.member, request.lease_revoke.ID)
