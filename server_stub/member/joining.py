"""A member's first start, at which it bootstraps a new cluster, joins a cluster or is rejected.

A member's identity is stored in its data directory. If a member starts with an empty directory
under an ID that has run before, it has forgotten its votes and acknowledgments, and the cluster can
lose acknowledged writes. A member therefore checks with the reachable peers before it takes an ID.

A restart reads the identity from the data directory and ignores the ``--initial-*`` flags, as etcd
does.
"""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final
from urllib.parse import urlsplit

from ..acceptor import socket_path
from ..cluster.membership import Cluster, ClusterMember
from ..config import Settings
from ..peers import ClusterInfo, PeerUnreachable
from ..version import OLDEST_PEER_VERSION, SERVER_VERSION, UNDECIDED_VERSION, release_of

log = logging.getLogger(__name__)

BOOTSTRAP_FETCH_SECONDS: Final = 1.0
"""The timeout for asking peers whether a new cluster already exists. Most are not up yet."""
JOINING_FETCH_SECONDS: Final = 10.0
ASK_AGAIN_SECONDS: Final = 0.5
REMOVED: Final = "the member has been permanently removed from the cluster"

Fetch = Callable[[Sequence[str], float], Awaitable[ClusterInfo]]
"""A function that fetches a peer's cluster information, given its URLs and a timeout in seconds.

It uses the first URL that responds, or raises ``PeerUnreachable``.
"""
Resolve = Callable[[Iterable[str]], Awaitable[Mapping[str, str]]]
"""A function that resolves the host of each URL, so that different spellings compare equal."""


class JoinRefused(Exception):
    """A reason why the member must not start, usually with the flag to correct."""


@dataclass(frozen=True, slots=True)
class FirstStart:
    """The identity of a new member."""

    own_id: int
    cluster: Cluster
    """The members to connect to until the log provides the membership."""
    is_bootstrapping: bool
    """Whether the log starts with the cluster's ``bootstrap_entries`` instead of empty."""


async def first_start(settings: Settings, fetch: Fetch) -> FirstStart:
    """Bootstrap or join a cluster, per ``--initial-cluster-state``. May raise ``JoinRefused``."""
    if settings.initial_cluster_state == "existing":
        return await _join(settings, fetch)
    return await _bootstrap(settings, fetch)


async def _bootstrap(settings: Settings, fetch: Fetch) -> FirstStart:
    own = await check_bootstrap(settings, resolve)
    cluster = Cluster.initial(settings)
    others = [member.peer_urls for member in cluster.members if member != own]
    for info in await _ask(others, fetch, BOOTSTRAP_FETCH_SECONDS):
        reject_second_bootstrap(cluster, own, info)
        if info.cluster_id == cluster.id:
            check_versions(info)
    return FirstStart(own.id, cluster, is_bootstrapping=True)


async def _join(settings: Settings, fetch: Fetch) -> FirstStart:
    wanted = Cluster.initial(settings)
    own = _own(wanted, settings)
    _reject_duplicate_urls(wanted)
    others = [member.peer_urls for member in wanted.members if member != own]
    infos = await _ask(others, fetch, JOINING_FETCH_SECONDS)
    if not infos:
        raise JoinRefused(
            "cannot fetch cluster info from peer urls: could not retrieve cluster information from"
            " the URLs given by --initial-cluster"
        )
    for info in infos:
        check_versions(info)
    members = [*wanted.members, *(member for info in infos for member in info.members)]
    resolved = await resolve(url for member in members for url in member.peer_urls)
    return take_identity(wanted, own, infos, resolved)


async def find_cluster(settings: Settings, cluster_id: int, fetch: Fetch) -> Cluster:
    """Fetch the membership of a cluster that this member joined but has no log entries from.

    This covers a restart right after the first start. It retries until a peer responds.

    Raises:
        JoinRefused: ``--initial-cluster`` lists no other member.
    """
    others = [urls for name, urls in settings.initial_cluster if name != settings.name]
    if not others:
        raise JoinRefused("the data directory has no member list yet; pass --initial-cluster again")
    while True:
        for info in await _ask(others, fetch, JOINING_FETCH_SECONDS):
            if info.cluster_id == cluster_id:
                return Cluster(info.cluster_id, info.members)
        log.warning("no member of --initial-cluster has returned the member list yet; retrying")
        await asyncio.sleep(ASK_AGAIN_SECONDS)


async def confirm_bootstrap(cluster: Cluster, own_id: int, fetch: Fetch) -> None:
    """Wait until a quorum, counting this member, confirms that the member is new.

    No peer may have been reachable at the first start, for example if all members start at once and
    one of them has lost its disk. The wait costs nothing, since the cluster needs a quorum anyway.

    Raises:
        JoinRefused: The member has run before or was removed.
    """
    own = cluster.member(own_id)
    assert own is not None, "an initial member is in its own log"
    responses: asyncio.Queue[ClusterInfo] = asyncio.Queue()
    asking = [
        asyncio.create_task(_poll_until_in_cluster(cluster, member, fetch, responses))
        for member in cluster.members
        if member.id != own_id
    ]
    confirmed = 0
    try:
        while confirmed < len(cluster.members) // 2:
            info = await responses.get()
            reject_second_bootstrap(cluster, own, info)
            confirmed += info.cluster_id == cluster.id
    finally:
        for task in asking:
            task.cancel()
        if asking:
            await asyncio.wait(asking)


async def _poll_until_in_cluster(
    cluster: Cluster, member: ClusterMember, fetch: Fetch, responses: asyncio.Queue[ClusterInfo]
) -> None:
    """Poll a peer until it reports ``cluster``, and queue each new cluster that it reports.

    A server from another cluster may still occupy the peer's address and be replaced later.
    """
    delay_seconds, newest = ASK_AGAIN_SECONDS / 32, None
    while newest != cluster.id:
        for info in await _ask([member.peer_urls], fetch, BOOTSTRAP_FETCH_SECONDS):
            if info.cluster_id != newest:
                newest = info.cluster_id
                responses.put_nowait(info)
                if newest != cluster.id:
                    _log_other_cluster(cluster, member, newest)
        if newest != cluster.id:
            await asyncio.sleep(delay_seconds)
            delay_seconds = min(2 * delay_seconds, ASK_AGAIN_SECONDS)


def _log_other_cluster(cluster: Cluster, member: ClusterMember, other: int) -> None:
    """Log etcd's cluster ID mismatch warning, which explains why the member is waiting."""
    log.warning(
        "request sent was ignored by remote peer due to cluster ID mismatch",
        extra={
            "remote-peer-id": f"{member.id:x}",
            "remote-peer-urls": member.peer_urls,
            "remote-peer-cluster-id": f"{other:x}",
            "local-member-cluster-id": f"{cluster.id:x}",
            "advice": "waiting for the other members of --initial-cluster; to join that cluster"
            " instead, add this member to it and set --initial-cluster-state=existing",
        },
    )


async def _ask(members: Sequence[Sequence[str]], fetch: Fetch, seconds: float) -> list[ClusterInfo]:
    """Query all members concurrently and return their responses.

    A response without members is dropped. It comes from a peer that has only just joined.
    """

    async def ask(urls: Sequence[str]) -> ClusterInfo | None:
        try:
            return await fetch(urls, seconds)
        except PeerUnreachable as error:
            log.debug("no response from a peer", extra={"urls": urls, "reason": str(error)})
            return None

    responses = await asyncio.gather(*map(ask, members), return_exceptions=True)
    for response in responses:
        if isinstance(response, BaseException):
            raise response
    return [info for info in responses if isinstance(info, ClusterInfo) and info.members]


def check_versions(info: ClusterInfo) -> None:
    """Raise ``JoinRefused`` if the cluster's version is too old or too new for this server."""
    if info.etcd_version:
        decided = [info.version] if info.version not in ("", UNDECIDED_VERSION) else []
        oldest = min([info.etcd_version, *decided], key=release_of)
        if release_of(oldest) < release_of(OLDEST_PEER_VERSION):
            raise JoinRefused(
                f"the cluster has etcd {oldest}, whose members would crash on this server's first"
                f" log entry; upgrade all of them to {OLDEST_PEER_VERSION} or later first"
            )
    if info.version and release_of(info.version) > release_of(SERVER_VERSION):
        raise JoinRefused(
            f"the cluster's version is {info.version}, and this server implements {SERVER_VERSION}"
        )


# Bootstrapping a new cluster


async def check_bootstrap(settings: Settings, resolve: Resolve) -> ClusterMember:
    """Check ``--initial-cluster`` against the other flags, and return this member's entry.

    Raises:
        JoinRefused: The flags contradict each other.
    """
    cluster = Cluster.initial(settings)
    own = _own(cluster, settings)
    _reject_duplicate_urls(cluster)
    given, advertised = set(own.peer_urls), set(settings.initial_advertise_peer_urls)
    if given != advertised:
        resolved = await resolve(given | advertised)
        if {resolved[url] for url in given} != {resolved[url] for url in advertised}:
            raise JoinRefused(_mismatch(settings.name, given, advertised))
    return own


def _own(cluster: Cluster, settings: Settings) -> ClusterMember:
    own = cluster.named(settings.name)
    if own is None:
        raise JoinRefused(
            f'couldn\'t find local name "{settings.name}" in the initial cluster configuration'
            " (--name, --initial-cluster)"
        )
    return own


def _reject_duplicate_urls(cluster: Cluster) -> None:
    urls = [url for member in cluster.members for url in member.peer_urls]
    if len(set(urls)) < len(urls):
        given = ",".join(f"{each.name}={url}" for each in cluster.members for url in each.peer_urls)
        raise JoinRefused(f"--initial-cluster {given} has duplicate url")


def _mismatch(name: str, given: set[str], advertised: set[str]) -> str:
    if given - advertised:
        missing = ",".join(f"{name}={url}" for url in sorted(given - advertised))
        return (
            f"--initial-cluster has {missing} but missing from"
            f" --initial-advertise-peer-urls={','.join(sorted(advertised))}"
        )
    return (
        f"--initial-advertise-peer-urls has {','.join(sorted(advertised - given))} but missing from"
        f" --initial-cluster={','.join(f'{name}={url}' for url in sorted(given))}"
    )


def reject_second_bootstrap(cluster: Cluster, own: ClusterMember, info: ClusterInfo) -> None:
    """Raise ``JoinRefused`` if a peer's ``info`` shows that ``own`` has run before or was removed.

    A peer in a different cluster counts only if ``own`` has run in that cluster.
    """
    known = next((member for member in info.members if member.id == own.id), None)
    if known is not None:
        _reject_lost_data(known)
    elif info.cluster_id == cluster.id:
        raise JoinRefused(f"member {own.id:x}: {REMOVED}")


# Joining


def take_identity(
    wanted: Cluster,
    own: ClusterMember,
    infos: Sequence[ClusterInfo],
    resolved: Mapping[str, str],
) -> FirstStart:
    """Find ``own`` among the members of a running cluster, or raise ``JoinRefused``.

    ``wanted``, from ``--initial-cluster``, must list exactly the current members. A lagging peer
    may not know the new member yet, so one matching response is enough.
    """
    rejections = []
    for info in infos:
        try:
            found = _match(wanted, own, info, resolved)
        except JoinRefused as refused:
            rejections.append(refused)
        else:
            _reject_lost_data(found)
            return FirstStart(
                found.id, Cluster(info.cluster_id, info.members), is_bootstrapping=False
            )
    raise rejections[0]


def _match(
    wanted: Cluster, own: ClusterMember, info: ClusterInfo, resolved: Mapping[str, str]
) -> ClusterMember:
    """Match the members to ``wanted`` by peer URLs, and return the match for ``own``."""
    listing = ", ".join(f"{each.id:x}={'|'.join(each.peer_urls)}" for each in info.members)
    if len(info.members) != len(wanted.members):
        raise JoinRefused(
            f"error validating peerURLs: member count is unequal: --initial-cluster names"
            f" {len(wanted.members)}, the cluster has {len(info.members)} ({listing})"
        )
    pairs = {}
    for member in info.members:
        goal = _addresses(member, resolved)
        pair = next((each for each in wanted.members if _addresses(each, resolved) == goal), None)
        if pair is None:
            raise JoinRefused(
                "error validating peerURLs: --initial-cluster has no match for existing member"
                f" {member.id:x} ({', '.join(member.peer_urls)}); the cluster is {listing}"
            )
        pairs[pair.id] = member
    if own.id not in pairs:
        raise JoinRefused(
            "error validating peerURLs: --initial-cluster and the cluster have different URLs for"
            f" this member; the cluster is {listing}"
        )
    return pairs[own.id]


def _addresses(member: ClusterMember, resolved: Mapping[str, str]) -> frozenset[str]:
    return frozenset(resolved[url] for url in member.peer_urls)


def _reject_lost_data(found: ClusterMember) -> None:
    """Raise ``JoinRefused`` if the member has published client URLs, and so has run before."""
    if found.client_urls:
        raise JoinRefused(
            f"member {found.id:x} has already been bootstrapped: it has run before, with data that"
            " is not in --data-dir. Check --data-dir and --wal-dir. If the data is lost, remove the"
            " member from the cluster and add it again"
        )


async def resolve(urls: Iterable[str]) -> dict[str, str]:
    """Replace each URL's host with its address. A host that does not resolve is left as is."""
    loop = asyncio.get_running_loop()

    async def one(url: str) -> str:
        parts = urlsplit(url)
        if socket_path(parts):
            return url
        try:
            found = await loop.getaddrinfo(parts.hostname, parts.port)
        except OSError, ValueError:
            return url
        address = min(str(each[4][0]) for each in found)
        return f"{parts.scheme}://{address}:{parts.port}"

    wanted = list(dict.fromkeys(urls))
    return dict(zip(wanted, await asyncio.gather(*map(one, wanted)), strict=True))
