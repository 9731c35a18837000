"""Asks a member about its cluster, for a server that is not a member yet."""

from __future__ import annotations

import asyncio
import json
import ssl
from collections.abc import Sequence
from dataclasses import replace
from http import HTTPStatus

from ..cluster.membership import members_from_json
from ..version import release_of
from .connection import Connection, Request, Response
from .dialer import Dialer
from .headers import CLUSTER_ID, OF_A_STRANGER, is_bundled
from .http_client import MEMBERS, VERSION
from .legacy_protocol import FormerProtocol
from .limits import PeerLimits
from .receiver import ClusterInfo, PeerUnreachable


async def fetch_cluster(
    urls: Sequence[str],
    tls: ssl.SSLContext | None,
    timeout_seconds: float,
    limits: PeerLimits | None = None,
) -> ClusterInfo:
    """Return the cluster as the first of ``urls`` that answers describes it.

    Raises ``PeerUnreachable`` with each URL's reason if none answers in time; ``FormerProtocol``.
    """
    dialer = Dialer(tls, limits or PeerLimits())
    failures = []
    try:
        async with asyncio.timeout(timeout_seconds):
            for url in urls:
                try:
                    return await _fetch(dialer, url)
                except FormerProtocol:
                    raise
                except PeerUnreachable as error:
                    failures.append(str(error))
    except TimeoutError:
        failures.append(f"no answer within {timeout_seconds:g} s")
    raise PeerUnreachable("cannot get the list of members: " + ("; ".join(failures) or "no URL"))


async def _fetch(dialer: Dialer, url: str) -> ClusterInfo:
    members, versions = await _get(dialer, url, MEMBERS), await _get(dialer, url, VERSION)
    try:
        said = json.loads(versions.body)
        server, cluster = said["etcdserver"], said["etcdcluster"].replace("not_decided", "")
        for version in filter(None, (server, cluster)):
            release_of(version)
        return ClusterInfo(
            int(members.headers[CLUSTER_ID], 16),
            members_from_json(members.body),
            version=cluster,
            etcd_version="" if is_bundled(versions.headers) else server,
        )
    except (ValueError, KeyError, TypeError, AttributeError):
        raise PeerUnreachable(f"{url}: it does not answer as a member does") from None


async def _get(dialer: Dialer, url: str, request: Request) -> Response:
    async def ask(connection: Connection) -> Response:
        asked = replace(request, headers=OF_A_STRANGER)
        return await connection.call(asked, b"", dialer.limits.max_answer_bytes)

    connection, response = await dialer.dial_and(url, ask)
    connection.close()
    await connection.wait_closed()
    if response.status != HTTPStatus.OK:
        raise PeerUnreachable(f"{url}: it answers {response}")
    return response
