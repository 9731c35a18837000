"""Handlers for non-Raft requests from peers and from servers that are about to join."""

import asyncio
import json
from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from typing import Final

from google.protobuf.message import DecodeError, Message

from ...base import environment
from ...protos import errors
from ...protos.errors import Refused
from ...protos.etcdserverpb import LeaseKeepAliveRequest, LeaseKeepAliveResponse
from ...protos.leasepb import LeaseInternalRequest, LeaseInternalResponse
from ..cluster.membership import members_to_json
from ..version import versions_of
from . import http_client, renewals
from .connection import PeerConnection, Request, Response
from .context import TransportContext
from .headers import CLUSTER_ID, JSON, PROTOBUF, Rejected

NOT_FOUND: Final = Response.plain_text(HTTPStatus.NOT_FOUND, "404 page not found")

Handler = Callable[[Request, bytes], Awaitable[Response]]


def check_method(request: Request, method: str) -> None:
    """Raise ``Rejected`` unless the request uses ``method``."""
    if request.method != method:
        raise Rejected(HTTPStatus.METHOD_NOT_ALLOWED, f"{request.path[:50]} requires {method}")


class PeerHandlers:
    """The non-Raft endpoints of the peer port."""

    def __init__(self, context: TransportContext) -> None:
        self._context = context
        self._routes: Mapping[str, tuple[str, Handler]] = {
            request.path: (request.method, handler)
            for request, handler in (
                (http_client.PROBING, self._probing),
                (http_client.MEMBERS, self._members),
                (http_client.VERSION, self._version),
                (http_client.DOWNGRADE, self._downgrade),
                (http_client.HASH_KV, self._hash_kv),
                (http_client.RENEWAL, self._renewal),
                (renewals.RENEWALS, self._renewals),
                (http_client.TIME_TO_LIVE, self._time_to_live),
                (http_client.PROMOTION, self._promotion),
            )
        }

    async def handle(self, connection: PeerConnection, request: Request) -> Response:
        """Handle a request, and cancel it if the client disconnects. Raises ``Rejected``."""
        limits = self._context.limits
        route = self._routes.get(request.path.rstrip("0123456789"))
        if route is None:
            return NOT_FOUND
        method, handler = route
        check_method(request, method)
        if CLUSTER_ID in request.headers:
            self._context.identity.check_cluster(request.headers)
        async with asyncio.timeout(limits.stalled_seconds):
            body = await connection.body(limits.max_request_bytes)
        task = asyncio.current_task()
        assert task is not None
        connection.closed.add_done_callback(task.cancel)
        try:
            return await handler(request, body)
        except Refused as refused:
            other = HTTPStatus.BAD_REQUEST, refused.refusal.text
            return Response.plain_text(*http_client.ERROR_RESPONSES.get(refused.refusal, other))
        except DecodeError:
            raise Rejected(HTTPStatus.BAD_REQUEST, "error unmarshalling request") from None
        finally:
            connection.closed.remove_done_callback(task.cancel)

    async def _probing(self, request: Request, body: bytes) -> Response:
        return _json({"OK": True, "Now": environment.utc_now().isoformat()})

    async def _members(self, request: Request, body: bytes) -> Response:
        members = self._context.receiver.cluster_info().members
        return Response(HTTPStatus.OK, members_to_json(members), JSON)

    async def _version(self, request: Request, body: bytes) -> Response:
        cluster_version = self._context.receiver.cluster_info().version
        return _json(versions_of(self._context.identity.version, cluster_version))

    async def _downgrade(self, request: Request, body: bytes) -> Response:
        is_enabled = await self._context.receiver.is_downgrading()
        return Response(HTTPStatus.OK, b"true" if is_enabled else b"false")

    async def _hash_kv(self, request: Request, body: bytes) -> Response:
        try:
            fields = json.loads(body)
            revision, recompute = (
                fields.get("revision", 0),
                fields.get(http_client.RECOMPUTE) is True,
            )
            if not isinstance(revision, int) or abs(revision) >= 1 << 63:
                raise ValueError
        except ValueError, AttributeError, RecursionError:
            raise Rejected(HTTPStatus.BAD_REQUEST, "error unmarshalling request") from None
        found = await self._context.receiver.hash_kv(revision, recompute=recompute)
        return _json(
            {
                "header": {"revision": found.current_revision},
                "hash": found.hash,
                "compact_revision": found.compact_revision,
                "hash_revision": found.hash_revision,
            }
        )

    async def _renewal(self, request: Request, body: bytes) -> Response:
        lease_id = LeaseKeepAliveRequest.FromString(body).ID
        ttl_seconds = await self._context.receiver.renew_lease(lease_id)
        return _protobuf(LeaseKeepAliveResponse(ID=lease_id, TTL=ttl_seconds))

    async def _renewals(self, request: Request, body: bytes) -> Response:
        ttls = await self._context.receiver.renew_leases(renewals.unpack(body))
        return Response(HTTPStatus.OK, renewals.pack(ttls))

    async def _time_to_live(self, request: Request, body: bytes) -> Response:
        ttl_request = LeaseInternalRequest.FromString(body).LeaseTimeToLiveRequest
        response = await self._context.receiver.time_to_live(ttl_request)
        response.header.SetInParent()  # etcd crashes on a response without a header
        return _protobuf(LeaseInternalResponse(LeaseTimeToLiveResponse=response))

    async def _promotion(self, request: Request, body: bytes) -> Response:
        learner = request.path.removeprefix(http_client.PROMOTION.path)
        if not 0 < len(learner) <= 20 or int(learner) >= 1 << 64:
            raise Refused(errors.MEMBER_NOT_FOUND)
        receiver = self._context.receiver
        # A bundled member sends the cluster ID. It has already authorized its client, which may not
        # have a token.
        if CLUSTER_ID not in request.headers:
            await receiver.check_root(request.headers.get("authorization", ""))
        return Response(HTTPStatus.OK, members_to_json(await receiver.promote(int(learner))), JSON)


def _json(value: object) -> Response:
    return Response(HTTPStatus.OK, json.dumps(value, separators=(",", ":")).encode(), JSON)


def _protobuf(message: Message) -> Response:
    return Response(HTTPStatus.OK, message.SerializeToString(), PROTOBUF)
