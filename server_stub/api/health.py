"""The ``grpc.health.v1`` service, for load balancers and clients."""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, Final

lazy from grpc_health.v1 import health_pb2

from ...protos.errors import Code, Refusal, Refused
from ...protos.rpc import Rpc
from ..services.proposals import Proposals
from .call import Call, Method, Pieces

log = logging.getLogger(__name__)

UNKNOWN_SERVICE: Final = Refusal(Code.NOT_FOUND, "unknown service")
WHOLE_SERVER: Final = ""
"""The only service name that etcd reports on."""


class Health:
    """The health service, which reports SERVING for as long as the server runs.

    With ``StopGRPCServiceOnDefrag``, it reports NOT_SERVING during defragmentation.
    """

    def __init__(
        self,
        proposals: Proposals,
        failed: Callable[[], Awaitable[None]],
        *,
        pauses_for_defragment: bool = False,
    ) -> None:
        """Create the service. ``failed`` is :meth:`.Member.failed`."""
        self._proposals = proposals
        self._failed = failed
        self._pauses_for_defragment = pauses_for_defragment
        self._is_paused = False
        self._is_fenced = False
        self._changed = asyncio.Event()
        """Set and then replaced whenever the server pauses or resumes serving."""

    def methods(self) -> tuple[Method, ...]:
        """Return the service's RPCs."""
        pb = health_pb2
        path = "/grpc.health.v1.Health/"
        check: Rpc[Any, Any] = Rpc(path + "Check", pb.HealthCheckRequest, pb.HealthCheckResponse)
        watch: Rpc[Any, Any] = Rpc(
            path + "Watch", pb.HealthCheckRequest, pb.HealthCheckResponse, server_streaming=True
        )
        # Older grpcio-health-checking releases lack List's messages. Its request is empty.
        list_all: Rpc[Any, Any] = Rpc(path + "List", pb.HealthCheckRequest, pb.HealthCheckResponse)
        return (Method(check, self.Check), Method(list_all, self.List), Method(watch, self.Watch))

    def fence(self) -> None:
        """Report NOT_SERVING from now on, because this member has diverged."""
        self._is_fenced = True
        self._changed.set()
        self._changed = asyncio.Event()

    @contextmanager
    def defragmenting(self) -> Iterator[None]:
        """Mark the duration of the block as a defragmentation."""
        self._pause(self._pauses_for_defragment)
        try:
            yield
        finally:
            self._pause(False)

    async def Check(self, request: Any, call: Call) -> Any:
        """Return the serving status."""
        if request.service != WHOLE_SERVER:
            raise Refused(UNKNOWN_SERVICE)
        return health_pb2.HealthCheckResponse(status=self._status())

    async def List(self, request: Any, call: Call) -> Pieces:
        """Return the status of every service. The only entry is the whole server."""
        status = health_pb2.HealthCheckResponse(status=self._status()).SerializeToString()
        return Pieces([_field(1, _field(1, WHOLE_SERVER.encode()) + _field(2, status))])

    async def Watch(self, request: Any, call: Call) -> AsyncIterator[Any]:
        """Stream the current serving status and every change to it."""
        if request.service != WHOLE_SERVER:
            status = health_pb2.HealthCheckResponse.SERVICE_UNKNOWN
            yield health_pb2.HealthCheckResponse(status=status)
            await asyncio.Event().wait()
        failed = asyncio.ensure_future(self._end())
        try:
            sent = None
            while True:
                changed = self._changed  # read before the status, so that no change is missed
                if (status := self._status()) == sent:
                    await self._either(changed, failed)
                else:
                    sent = status
                    yield health_pb2.HealthCheckResponse(status=status)
        finally:
            failed.cancel()

    async def _either(self, changed: asyncio.Event, failed: asyncio.Future[None]) -> None:
        """Wait for an event that may change the status."""
        change = asyncio.ensure_future(changed.wait())
        try:
            waits: list[asyncio.Future[Any]] = [change, *([] if failed.done() else [failed])]
            await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        finally:
            change.cancel()

    async def _end(self) -> None:
        with suppress(Exception):
            await self._failed()

    def _pause(self, is_paused: bool) -> None:
        if is_paused == self._is_paused:
            return
        self._is_paused = is_paused
        log.log(
            logging.WARNING if is_paused else logging.INFO,
            "grpc service status changed",
            extra={
                "service": WHOLE_SERVER,
                "status": "NOT_SERVING" if is_paused else "SERVING",
                **({"reason": "defrag is active"} if is_paused else {}),
            },
        )
        self._changed.set()
        self._changed = asyncio.Event()

    def _status(self) -> Any:
        response = health_pb2.HealthCheckResponse
        serves = self._proposals.is_open and not self._is_paused and not self._is_fenced
        return response.SERVING if serves else response.NOT_SERVING


def _field(number: int, value: bytes) -> bytes:
    """Serialize a length-delimited protobuf field of up to 127 bytes."""
    return bytes([number << 3 | 2, len(value)]) + value
