"""The first start of a member: it founds a cluster, joins one, or is refused.

A member's identity is in its data directory. A member that starts with an empty directory, under an
id that has voted and acknowledged before, has forgotten both, and could make its cluster lose
acknowledged writes. So before it takes an id it asks the other members that it can reach.

This is for the first start only. A restart takes the identity from the directory and ignores the
flags, as in etcd.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final
from urllib.parse import urlsplit

from ..acceptor import socket_path
from ..cluster.membership import Cluster, ClusterMember
from ..config import Settings
from ..peers import ClusterInfo, LegacyProtocol, PeerUnreachable
from ..version import OLDEST_PEER_VERSION, SERVER_VERSION, UNDECIDED_VERSION, release_of

log = logging.getLogger(__name__)

FOUNDING_FETCH_SECONDS: Final = 1.0
"""How long a founder asks the others whether the cluster exists; most are not up yet."""
JOINING_FETCH_SECONDS: Final = 10.0
ASK_AGAIN_SECONDS: Final = 0.5
REMOVED: Final = "the member has been permanently removed from the cluster"

Fetch = Callable[[Sequence[str], float], Awaitable[ClusterInfo]]
"""Asks a member, at its peer URLs, to describe its cluster: (URLs, timeout in seconds).

The first URL that answers counts. Raises ``PeerUnreachable``.
"""
Resolve = Callable[[Iterable[str]], Awaitable[Mapping[str, str]]]
"""Returns each URL with its host as an address, so that two spellings can be compared."""


class JoinRefused(Exception):
    """The member must not start; the text says why, and names the wrong flag."""


@dataclass(frozen=True, slots=True)
class FirstStart:
    """The identity of a new member."""

    own_id: int
    cluster: Cluster
    """The members to connect to until the log has them."""
    is_founding: bool
    """Whether the log begins with the cluster's ``bootstrap_entries``; else it begins empty."""


async def first_start(settings: Settings, fetch: Fetch) -> FirstStart:
    """Found or join a cluster, as ``--initial-cluster-state`` says. Raises ``JoinRefused``."""
    if settings.initial_cluster_state == "existing":
        return await _join(settings, fetch)
    return await _found(settings, fetch)


async def _found(settings: Settings, fetch: Fetch) -> FirstStart:
    own = await check_founding(settings, resolve)
    cluster = Cluster.initial(settings)
    others = [member.peer_urls for member in cluster.members if member != own]
    for info in await _ask(others, fetch, FOUNDING_FETCH_SECONDS):
        refuse_founding_twice(cluster, own, info)
        if info.cluster_id == cluster.id:
            check_versions(info)
    return FirstStart(own.id, cluster, is_founding=True)


async def _join(settings: Settings, fetch: Fetch) -> FirstStart:
    wanted = Cluster.initial(settings)
    own = _own(wanted, settings)
    _refuse_shared_urls(wanted)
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
    """Ask for the members of a cluster that this member has joined, but got no entry from yet.

    For a restart right after the first start, while the log is still empty. Asks until a member
    answers. Raises ``JoinRefused`` if ``--initial-cluster`` names no other member.
    """
    others = [urls for name, urls in settings.initial_cluster if name != settings.name]
    if not others:
        raise JoinRefused(
            "the directory does not have the cluster's members yet: give --initial-cluster again"
        )
    while True:
        for info in await _ask(others, fetch, JOINING_FETCH_SECONDS):
            if info.cluster_id == cluster_id:
                return Cluster(info.cluster_id, info.members)
        log.warning("no member of --initial-cluster has described the cluster yet; asking again")
        await asyncio.sleep(ASK_AGAIN_SECONDS)


async def confirm_founding(cluster: Cluster, own_id: int, fetch: Fetch) -> None:
    """Return once enough others have confirmed that this member is new: a quorum, with itself.

    At the first start there may have been no member to ask, as when all start at once, one of them
    with an empty directory because its disk was lost. Waiting costs nothing, as a cluster needs a
    quorum anyway. Raises ``JoinRefused``.
    """
    own = cluster.member(own_id)
    assert own is not None, "a founder is in its own log"
    answers: asyncio.Queue[ClusterInfo] = asyncio.Queue()
    asking = [
        asyncio.create_task(_ask_until_in(cluster, member, fetch, answers))
        for member in cluster.members
        if member.id != own_id
    ]
    confirmed = 0
    try:
        while confirmed < len(cluster.members) // 2:
            info = await answers.get()
            refuse_founding_twice(cluster, own, info)
            confirmed += info.cluster_id == cluster.id
    finally:
        for task in asking:
            task.cancel()
        if asking:
            await asyncio.wait(asking)


async def _ask_until_in(
    cluster: Cluster, member: ClusterMember, fetch: Fetch, answers: asyncio.Queue[ClusterInfo]
) -> None:
    """Ask a member until it is in `cluster`; of other clusters, pass each on once.

    A server of another cluster may still be at its address, and be replaced.
    """
    pause_seconds, newest = ASK_AGAIN_SECONDS / 32, None
    while newest != cluster.id:
        infos = []
        with suppress(JoinRefused):  # of an earlier version: the transport logs that
            infos = await _ask([member.peer_urls], fetch, FOUNDING_FETCH_SECONDS)
        for info in infos:
            if info.cluster_id != newest:
                newest = info.cluster_id
                answers.put_nowait(info)
                if newest != cluster.id:
                    _log_other_cluster(cluster, member, newest)
        if newest != cluster.id:
            await asyncio.sleep(pause_seconds)
            pause_seconds = min(2 * pause_seconds, ASK_AGAIN_SECONDS)


def _log_other_cluster(cluster: Cluster, member: ClusterMember, other: int) -> None:
    """Say why nothing happens, in etcd's words."""
    log.warning(
        "request sent was ignored by remote peer due to cluster ID mismatch",
        extra={
            "remote-peer-id": f"{member.id:x}",
            "remote-peer-urls": member.peer_urls,
            "remote-peer-cluster-id": f"{other:x}",
            "local-member-cluster-id": f"{cluster.id:x}",
            "advice": "waiting for the other members of --initial-cluster; to join that cluster"
            " instead, add this member to it and give --initial-cluster-state=existing",
        },
    )


async def _ask(members: Sequence[Sequence[str]], fetch: Fetch, seconds: float) -> list[ClusterInfo]:
    """Ask all members at the same time; return the answers.

    A member that has joined and does not know its cluster yet does not count. Raises
    ``JoinRefused`` for one that speaks the protocol of earlier versions.
    """

    async def ask(urls: Sequence[str]) -> ClusterInfo | None:
        try:
            return await fetch(urls, seconds)
        except LegacyProtocol as error:
            raise JoinRefused(f"cannot join the member at {error}") from None
        except PeerUnreachable as error:
            log.debug("no answer from a peer", extra={"urls": urls, "reason": str(error)})
            return None

    answers = await asyncio.gather(*map(ask, members), return_exceptions=True)
    for answer in answers:
        if isinstance(answer, BaseException):
            raise answer
    return [info for info in answers if isinstance(info, ClusterInfo) and info.members]


def check_versions(info: ClusterInfo) -> None:
    """Raise ``JoinRefused`` if this server must not be in the cluster that a member describes."""
    if info.etcd_version:
        decided = [info.version] if info.version not in ("", UNDECIDED_VERSION) else []
        oldest = min([info.etcd_version, *decided], key=release_of)
        if release_of(oldest) < release_of(OLDEST_PEER_VERSION):
            raise JoinRefused(
                f"the cluster has etcd {oldest}, whose members would die of the first entry of this"
                f" one: upgrade all of them to {OLDEST_PEER_VERSION} or later first"
            )
    if info.version and release_of(info.version) > release_of(SERVER_VERSION):
        raise JoinRefused(
            f"the cluster's version is {info.version}, and this server implements {SERVER_VERSION}"
        )


# Founding


async def check_founding(settings: Settings, resolve: Resolve) -> ClusterMember:
    """Check ``--initial-cluster`` against the other flags; return this member as it has it.

    Raises ``JoinRefused``.
    """
    cluster = Cluster.initial(settings)
    own = _own(cluster, settings)
    _refuse_shared_urls(cluster)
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


def _refuse_shared_urls(cluster: Cluster) -> None:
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


def refuse_founding_twice(cluster: Cluster, own: ClusterMember, info: ClusterInfo) -> None:
    """Raise ``JoinRefused`` if another member knows that this is not the first start of `own`.

    `info` is that member's description of its cluster. A member of another one only knows that if
    `own` has run there.
    """
    known = next((member for member in info.members if member.id == own.id), None)
    if known is not None:
        _refuse_lost_data(known)
    elif info.cluster_id == cluster.id:
        raise JoinRefused(f"member {own.id:x}: {REMOVED}")


# Joining


def take_identity(
    wanted: Cluster,
    own: ClusterMember,
    infos: Sequence[ClusterInfo],
    resolved: Mapping[str, str],
) -> FirstStart:
    """Find `own` among the members of a running cluster. Raises ``JoinRefused``.

    ``--initial-cluster``, as `wanted`, must name exactly the members that there are. A member that
    lags may not know of this one yet, so one answer that has it is enough.
    """
    refusals = []
    for info in infos:
        try:
            found = _match(wanted, own, info, resolved)
        except JoinRefused as refused:
            refusals.append(refused)
        else:
            _refuse_lost_data(found)
            return FirstStart(found.id, Cluster(info.cluster_id, info.members), is_founding=False)
    raise refusals[0]


def _match(
    wanted: Cluster, own: ClusterMember, info: ClusterInfo, resolved: Mapping[str, str]
) -> ClusterMember:
    """Match every member with one of `wanted`, by peer URLs; return the match of `own`."""
    there = ", ".join(f"{each.id:x}={'|'.join(each.peer_urls)}" for each in info.members)
    if len(info.members) != len(wanted.members):
        raise JoinRefused(
            f"error validating peerURLs: member count is unequal: --initial-cluster names"
            f" {len(wanted.members)}, the cluster has {len(info.members)} ({there})"
        )
    pairs = {}
    for member in info.members:
        goal = _addresses(member, resolved)
        pair = next((each for each in wanted.members if _addresses(each, resolved) == goal), None)
        if pair is None:
            raise JoinRefused(
                "error validating peerURLs: --initial-cluster has no match for existing member"
                f" {member.id:x} ({', '.join(member.peer_urls)}); the cluster is {there}"
            )
        pairs[pair.id] = member
    if own.id not in pairs:
        raise JoinRefused(
            "error validating peerURLs: --initial-cluster has other URLs for this member than the"
            f" cluster, which is {there}"
        )
    return pairs[own.id]


def _addresses(member: ClusterMember, resolved: Mapping[str, str]) -> frozenset[str]:
    return frozenset(resolved[url] for url in member.peer_urls)


def _refuse_lost_data(found: ClusterMember) -> None:
    """Raise if others know a member's client URLs: it has published them, so it has run before."""
    if found.client_urls:
        raise JoinRefused(
            f"member {found.id:x} has already been bootstrapped: it has run before, with data that"
            " is not in --data-dir; remove it from the cluster and add it again"
        )


async def resolve(urls: Iterable[str]) -> dict[str, str]:
    """Replace the hosts by their addresses; a host that cannot be found stays as it is."""
    loop = asyncio.get_running_loop()

    async def one(url: str) -> str:
        parts = urlsplit(url)
        if socket_path(parts):
            return url
        try:
            found = await loop.getaddrinfo(parts.hostname, parts.port)
        except (OSError, ValueError):
            return url
        address = min(str(each[4][0]) for each in found)
        return f"{parts.scheme}://{address}:{parts.port}"

    wanted = list(dict.fromkeys(urls))
    return dict(zip(wanted, await asyncio.gather(*map(one, wanted)), strict=True))
