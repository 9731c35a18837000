"""What one member asks another one, besides Raft: about leases, hashes and promotions.

:mod:`.answers` is the other side.
"""

from __future__ import annotations

import asyncio
import json
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from http import HTTPStatus
from typing import Final

from google.protobuf.message import DecodeError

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
from .calls import Calls, within
from .connection import Request, Response
from .context import TransportContext
from .headers import JSON, PROTOBUF
from .receiver import PeerUnreachable
from .renewals import Renewals

PROBING: Final = Request("GET", "/raft/probing")
MEMBERS: Final = Request("GET", "/members")
VERSION: Final = Request("GET", "/version")
HASH_KV: Final = Request("GET", "/members/hashkv", JSON)
RENEWAL: Final = Request("POST", "/leases", PROTOBUF)
TIME_TO_LIVE: Final = Request("POST", "/leases/internal", PROTOBUF)
PROMOTION: Final = Request("POST", "/members/promote/")
"""The learner's id follows, in decimal, unlike all other ids."""
DOWNGRADE: Final = Request("GET", "/downgrade/enabled")
EXACT: Final = "exact"
"""Marks a hash request from a bundled member that does not need ``KVHash.legacy_hash``."""
ANEW: Final = "anew"
"""In the question for a hash, which etcd ignores: of the store as it is, not of a compaction."""

IN_ETCDS_WORDS: Final[Mapping[Refusal, tuple[int, str]]] = {
    errors.LEASE_NOT_FOUND: (HTTPStatus.NOT_FOUND, "lease not found"),
    errors.MEMBER_NOT_FOUND: (HTTPStatus.NOT_FOUND, "membership: ID not found"),
    errors.NOT_A_LEARNER: (
        HTTPStatus.PRECONDITION_FAILED,
        "membership: can only promote a learner member",
    ),
    errors.LEARNER_NOT_READY: (HTTPStatus.PRECONDITION_FAILED, errors.LEARNER_NOT_READY.text),
    errors.TIMEOUT_APPLIED_INDEX: (HTTPStatus.REQUEST_TIMEOUT, errors.TIMEOUT_APPLIED_INDEX.text),
}
"""What an etcd tells its client about. After any other refusal it asks again until its timeout."""
_REFUSALS: Final[Mapping[str, Refusal]] = {
    **{
        text: each
        for each in vars(errors).values()
        if isinstance(each, Refusal)
        for text in (each.text, each.text.removeprefix("etcdserver: "))
    },
    **{text: refusal for refusal, (_, text) in IN_ETCDS_WORDS.items()},
}
"""By their texts. The status is not enough: a 404 of a proxy must not end a lease."""


class Questions:
    """Asks one member.

    Each method raises ``Refused`` for a refusal that the member names, and ``PeerUnreachable`` if
    there is no usable answer in time.
    """

    def __init__(
        self, context: TransportContext, calls: Calls, is_bundled: Callable[[], bool]
    ) -> None:
        self._calls = calls
        self._is_bundled = is_bundled
        self._slices = asyncio.Semaphore(context.limits.max_calls)
        self._renewals = Renewals(context, calls)

    async def probe(self, timeout_seconds: float) -> None:
        """Wait for an answer that takes no work."""
        async with within(timeout_seconds):
            await self._calls.call(PROBING, b"")

    async def renew_lease(self, lease_id: int, timeout_seconds: float) -> int:
        """Let the leader renew a lease; return its TTL in seconds."""
        body = LeaseKeepAliveRequest(ID=lease_id).SerializeToString()
        losses = self._calls.losses
        async with within(timeout_seconds):
            if self._is_bundled() and (renewed := await self._renewals.renew(lease_id)):
                return renewed
            response = await self._in_turn(RENEWAL, body, losses)
        with _reading(response):
            ttl_seconds: int = LeaseKeepAliveResponse.FromString(response.body).TTL
        return ttl_seconds

    async def time_to_live(
        self, request: LeaseTimeToLiveRequest, timeout_seconds: float
    ) -> LeaseTimeToLiveResponse:
        """Return how long a lease has left at the leader."""
        body = LeaseInternalRequest(LeaseTimeToLiveRequest=request).SerializeToString()
        response = await self._ask(TIME_TO_LIVE, body, timeout_seconds)
        with _reading(response):
            return LeaseInternalResponse.FromString(response.body).LeaseTimeToLiveResponse

    async def hash_kv(self, revision: int, timeout_seconds: float, *, anew: bool) -> KVHash:
        """Return the member's hash at a revision.

        For that of a recent compaction it is what the compaction has found, unless the member is a
        bundled one and is asked to compute it ``anew``.
        """
        body = json.dumps({"revision": revision, ANEW: anew, EXACT: True}).encode()
        response = await self._ask(HASH_KV, body, timeout_seconds)
        with _reading(response):
            found = json.loads(response.body)  # without what is 0
            return KVHash(
                int(found.get("hash", 0)),
                int(found.get("compact_revision", 0)),
                revision,
                int(found.get("header", {}).get("revision", 0)),
            )

    async def promote(
        self, learner: int, token: str, timeout_seconds: float
    ) -> Sequence[ClusterMember]:
        """Let the leader make a learner a voter, for the client with ``token``; return all."""
        headers = {"authorization": token} if token else {}
        request = Request(PROMOTION.method, f"{PROMOTION.path}{learner}", headers)
        response = await self._ask(request, b"", timeout_seconds)
        with _reading(response):
            return members_from_json(response.body)

    async def _ask(self, request: Request, body: bytes, timeout_seconds: float) -> Response:
        async with within(timeout_seconds):
            return await self._in_turn(request, body, self._calls.losses)

    async def _in_turn(self, request: Request, body: bytes, losses: int) -> Response:
        """Ask once few enough questions are open, unless the member was lost meanwhile."""
        async with self._slices:
            if losses != self._calls.losses:
                raise PeerUnreachable("the member was lost")
            return await self._calls.call(request, body)


@contextmanager
def _reading(response: Response) -> Iterator[None]:
    """Raise for an answer that is a refusal, or that the block cannot read."""
    if response.status != HTTPStatus.OK:
        if response.text in _REFUSALS:
            raise Refused(_REFUSALS[response.text])
        raise PeerUnreachable(f"it answers {response}")
    try:
        yield
    except (DecodeError, ValueError, TypeError, AttributeError) as error:
        raise PeerUnreachable(f"its answer cannot be read: {error}") from None
