"""Cluster information for a server that is not a member yet."""

import asyncio
import ssl
from collections.abc import Sequence
from dataclasses import replace
from http import HTTPStatus

from ...base.text.nesting import parse_json
from ..cluster.membership import members_from_json
from ..version import release_of
from .connection import PeerConnection, Request, Response
from .dialer import Dialer
from .headers import ANONYMOUS_HEADERS, CLUSTER_ID, is_bundled
from .http_client import MEMBERS, VERSION
from .limits import PeerLimits
from .receiver import ClusterInfo, PeerUnreachable


async def fetch_cluster(
    urls: Sequence[str],
    tls: ssl.SSLContext | None,
    timeout_seconds: float,
    limits: PeerLimits | None = None,
) -> ClusterInfo:
    """Return the cluster information from the first of ``urls`` that responds.

    Raises:
        PeerUnreachable: No URL responded in time. The message has the reason for each URL.
    """
    dialer = Dialer(tls, limits or PeerLimits())
    failures = []
    try:
        async with asyncio.timeout(timeout_seconds):
            for url in urls:
                try:
                    return await _fetch(dialer, url)
                except PeerUnreachable as error:
                    failures.append(str(error))
    except TimeoutError:
        failures.append(f"no response within {timeout_seconds:g} s")
    raise PeerUnreachable("cannot get the member list: " + ("; ".join(failures) or "no URL"))


async def _fetch(dialer: Dialer, url: str) -> ClusterInfo:
    members, versions = await _get(dialer, url, MEMBERS), await _get(dialer, url, VERSION)
    try:
        reported = parse_json(versions.body)
        server, cluster = reported["etcdserver"], reported["etcdcluster"].replace("not_decided", "")
        for version in (server, cluster):
            if version != "":
                release_of(version)
        return ClusterInfo(
            int(members.headers[CLUSTER_ID], 16),
            members_from_json(members.body),
            version=cluster,
            etcd_version="" if is_bundled(versions.headers) else server,
        )
    except ValueError, KeyError, TypeError, AttributeError:
        raise PeerUnreachable(f"{url}: the response is not from an etcd member") from None


async def _get(dialer: Dialer, url: str, request: Request) -> Response:
    async def send(connection: PeerConnection) -> Response:
        anonymous = replace(request, headers=ANONYMOUS_HEADERS)
        return await connection.call(anonymous, b"", dialer.limits.max_response_bytes)

    connection, response = await dialer.dial_and(url, send)
    connection.close()
    await connection.wait_closed()
    if response.status != HTTPStatus.OK:
        raise PeerUnreachable(f"{url}: unexpected response: {response}")
    return response
