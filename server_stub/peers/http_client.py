"""The client for non-Raft peer requests: leases, hashes and learner promotion.

:mod:`.http_handlers` is the server side.
"""

import asyncio
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from http import HTTPStatus
from typing import Final

from google.protobuf.message import DecodeError

from ...base.text.nesting import parse_json
from ...protos import errors
from ...protos.errors import Refusal, Refused
from ...protos.etcdserverpb import (
    LeaseKeepAliveRequest,
    LeaseKeepAliveResponse,
    LeaseTimeToLiveRequest,
    LeaseTimeToLiveResponse,
)
from ...protos.leasepb import LeaseInternalRequest, LeaseInternalResponse
from ..cluster.membership import ClusterMember, members_from_json
from ..mvcc.hashing import KVHash
from .connection import Request, Response
from .context import TransportContext
from .headers import JSON, PROTOBUF
from .pool import ConnectionPool, within
from .receiver import PeerUnreachable
from .renewals import Renewals

PROBING: Final = Request("GET", "/raft/probing")
MEMBERS: Final = Request("GET", "/members")
VERSION: Final = Request("GET", "/version")
HASH_KV: Final = Request("GET", "/members/hashkv", JSON)
RENEWAL: Final = Request("POST", "/leases", PROTOBUF)
TIME_TO_LIVE: Final = Request("POST", "/leases/internal", PROTOBUF)
PROMOTION: Final = Request("POST", "/members/promote/")
"""The learner's ID is appended in decimal, although IDs are hexadecimal everywhere else."""
DOWNGRADE: Final = Request("GET", "/downgrade/enabled")
_EXACT: Final = "exact"
"""A hash request field without which releases 1.0 and 1.1 respond with a pre-1.0 hash."""
RECOMPUTE: Final = "anew"
"""A hash request field that bypasses the hash cached by a compaction. etcd ignores it."""

ERROR_RESPONSES: Final[Mapping[Refusal, tuple[int, str]]] = {
    errors.LEASE_NOT_FOUND: (HTTPStatus.NOT_FOUND, "lease not found"),
    errors.MEMBER_NOT_FOUND: (HTTPStatus.NOT_FOUND, "membership: ID not found"),
    errors.NOT_A_LEARNER: (
        HTTPStatus.PRECONDITION_FAILED,
        "membership: can only promote a learner member",
    ),
    errors.LEARNER_NOT_READY: (HTTPStatus.PRECONDITION_FAILED, errors.LEARNER_NOT_READY.text),
    errors.TIMEOUT_APPLIED_INDEX: (HTTPStatus.REQUEST_TIMEOUT, errors.TIMEOUT_APPLIED_INDEX.text),
}
"""The errors that etcd passes on to its client. It retries any other error until its timeout."""
_REFUSALS: Final[Mapping[str, Refusal]] = {
    **{
        text: each
        for each in vars(errors).values()
        if isinstance(each, Refusal)
        for text in (each.text, each.text.removeprefix("etcdserver: "))
    },
    **{text: refusal for refusal, (_, text) in ERROR_RESPONSES.items()},
}
"""Errors by message. The status alone is ambiguous: a proxy's 404 must not expire a lease."""


class PeerClient:
    """The client for non-Raft requests to one peer.

    Every method raises ``Refused`` if the peer returns a known etcd error, and ``PeerUnreachable``
    if no valid response arrives in time.
    """

    def __init__(
        self, context: TransportContext, pool: ConnectionPool, is_bundled: Callable[[], bool]
    ) -> None:
        self._pool = pool
        self._is_bundled = is_bundled
        self._slots = asyncio.Semaphore(context.limits.max_calls)
        self._renewals = Renewals(context, pool)

    async def probe(self, timeout_seconds: float) -> None:
        """Send a no-op request and wait for the response."""
        async with within(timeout_seconds):
            await self._pool.call(PROBING, b"")

    async def renew_lease(self, lease_id: int, timeout_seconds: float) -> int:
        """Renew a lease on the leader, and return its TTL in seconds."""
        body = LeaseKeepAliveRequest(ID=lease_id).SerializeToString()
        aborts = self._pool.aborts
        async with within(timeout_seconds):
            if self._is_bundled() and (renewed := await self._renewals.renew(lease_id)):
                return renewed
            response = await self._call_limited(RENEWAL, body, aborts)
        with _decoding(response):
            ttl_seconds: int = LeaseKeepAliveResponse.FromString(response.body).TTL
        return ttl_seconds

    async def time_to_live(
        self, request: LeaseTimeToLiveRequest, timeout_seconds: float
    ) -> LeaseTimeToLiveResponse:
        """Return a lease's remaining TTL according to the leader."""
        body = LeaseInternalRequest(LeaseTimeToLiveRequest=request).SerializeToString()
        response = await self._call(TIME_TO_LIVE, body, timeout_seconds)
        with _decoding(response):
            return LeaseInternalResponse.FromString(response.body).LeaseTimeToLiveResponse

    async def hash_kv(self, revision: int, timeout_seconds: float, *, recompute: bool) -> KVHash:
        """Return the peer's KV hash at a revision.

        For the revision of a recent compaction, the peer returns the hash that the compaction
        computed. With ``recompute``, a bundled member recomputes it instead.
        """
        body = json.dumps({"revision": revision, RECOMPUTE: recompute, _EXACT: True}).encode()
        response = await self._call(HASH_KV, body, timeout_seconds)
        with _decoding(response):
            found = parse_json(response.body)  # zero-valued fields are omitted
            return KVHash(
                int(found.get("hash", 0)),
                int(found.get("compact_revision", 0)),
                revision,
                int(found.get("header", {}).get("revision", 0)),
            )

    async def promote(
        self, learner: int, token: str, timeout_seconds: float
    ) -> Sequence[ClusterMember]:
        """Ask the leader to promote a learner, with the client's ``token``. Return the members."""
        headers = {"authorization": token} if token else {}
        request = Request(PROMOTION.method, f"{PROMOTION.path}{learner}", headers)
        response = await self._call(request, b"", timeout_seconds)
        with _decoding(response):
            return members_from_json(response.body)

    async def _call(self, request: Request, body: bytes, timeout_seconds: float) -> Response:
        async with within(timeout_seconds):
            return await self._call_limited(request, body, self._pool.aborts)

    async def _call_limited(self, request: Request, body: bytes, aborts: int) -> Response:
        """Send a request when a slot is free, unless the peer has disconnected in the meantime."""
        async with self._slots:
            if aborts != self._pool.aborts:
                raise PeerUnreachable("the peer disconnected")
            return await self._pool.call(request, body)


@contextmanager
def _decoding(response: Response) -> Iterator[None]:
    """Raise for an error response, or if the block fails to decode the response."""
    if response.status != HTTPStatus.OK:
        if response.text in _REFUSALS:
            raise Refused(_REFUSALS[response.text])
        raise PeerUnreachable(f"unexpected response: {response}")
    try:
        yield
    except (DecodeError, ValueError, TypeError, AttributeError, OverflowError) as error:
        raise PeerUnreachable(f"cannot decode the response: {error}") from None
