"""Startup and shutdown of a member."""

import logging
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from dataclasses import dataclass
from typing import Final

from ...base import environment
from ..config import Settings
from ..peers import ClusterInfo, PeerLimits, fetch_cluster
from ..race import completes
from ..storage.backend import BackendError, LmdbBackend
from ..storage.data_dir import DataDir
from ..storage.wal import WalFailed
from ..tls import PeerTls, keep_fresh, peer_tls
from .auto_compaction import compact_automatically, retention_of
from .boot import boot
from .compactor import Compactor
from .early_election import elect_early
from .joining import Fetch, FirstStart, confirm_bootstrap, find_cluster, first_start
from .member import Member
from .publishing import publish

log = logging.getLogger(__name__)

_LAST_PROPOSALS_SECONDS: Final = 1.0
"""The shutdown timeout for in-flight proposals in a multi-member cluster."""


class MemberRemoved(Exception):
    """An attempt to start a member that was removed from its cluster."""

    def __init__(self) -> None:
        super().__init__("the member has been permanently removed from the cluster")


class CannotListen(Exception):
    """A failure to bind a peer URL."""


@dataclass(frozen=True, slots=True)
class OpenedMember:
    """A member that has loaded its state but has not joined its cluster yet."""

    member: Member
    first: FirstStart | None
    """None for a restart."""
    tls: PeerTls


async def start(settings: Settings) -> Member:
    """Run :func:`open_member` and :func:`join`. If either raises, nothing stays open."""
    opened = await open_member(settings)
    try:
        await join(opened)
    except BaseException:
        await stop(opened.member)
        raise
    return opened.member


async def open_member(settings: Settings) -> OpenedMember:
    """Open the data directory and load the member's state. This needs no quorum.

    The caller must :func:`stop` the member. If this function raises, nothing stays open.

    Raises:
        DataDirError, BackendError, WalCorrupt, WalFailed, LogLost: The data is unusable.
        JoinRefused: This is the first start, and the flags do not match the cluster.
        TlsError: A peer certificate or key is unusable.
    """
    tls = peer_tls(settings.peer_tls, [url.host for url in settings.listen_peer_urls])
    compactor = Compactor(settings.compaction_sleep_interval_seconds)
    data_dir = DataDir.open(settings.data_dir, settings.wal_dir)
    fetch = _fetch_by(tls, settings)
    try:
        first = None if data_dir.has_wal else await first_start(settings, fetch)
        booted = boot(
            settings,
            data_dir,
            first,
            clock=environment.monotonic,
            random=environment.new_random().randrange,
            on_compaction=compactor.add,
        )
    except BaseException:
        data_dir.close()
        raise
    return OpenedMember(Member(settings, data_dir, booted, compactor, tls), first, tls)


async def join(opened: OpenedMember) -> None:
    """Join the cluster and publish the member's name and client URLs.

    This returns when the member can serve requests. It waits for a quorum without a timeout, so
    cancel the call to give up.

    Raises:
        MemberRemoved: The member was removed from the cluster.
        JoinRefused: The member has run before and has lost its data.
        CannotListen: A peer URL cannot be bound.
        DataInconsistent: The store differs from another member's.
        BackendError, WalFailed, LogLost, UnknownRequest: The member failed while catching up.
    """
    member = opened.member
    await _start_consensus(member, opened.first, opened.tls)
    if member.settings.initial_corrupt_check and opened.first is None:
        await member.corruption_checks.check_start()
    if not await completes(_publish(member), before=member.failed()):
        raise MemberRemoved


async def _start_consensus(member: Member, first: FirstStart | None, tls: PeerTls) -> None:
    """Connect to the other members and start Raft."""
    cluster, fetch = member.membership.cluster, _fetch_by(tls, member.settings)
    if member.id in member.membership.removed:
        raise MemberRemoved
    member.backend.start()
    await _defragment(member.backend, member.settings.bootstrap_defrag_threshold_megabytes << 20)
    member.peers.start(member.peer_messages)
    await _listen(member)
    if first is not None:
        member.peer_addresses.known = first.cluster.members
    elif not cluster.members:
        found = await find_cluster(member.settings, member.cluster_id, fetch)
        member.peer_addresses.known = found.members
    member.peer_addresses.update()
    if member.data_dir.is_unconfirmed:
        await confirm_bootstrap(cluster, member.id, fetch)
        member.data_dir.confirm()
    member.consensus.start(member.raft_events)
    _start_background_tasks(
        member, tls, is_bootstrapping=first is not None and first.is_bootstrapping
    )


async def _defragment(backend: LmdbBackend, threshold_bytes: int) -> None:
    """Defragment the store at startup if that frees ``threshold_bytes``. 0 disables this."""
    if not threshold_bytes:
        return
    size, in_use = backend.size_bytes, backend.size_in_use_bytes
    if size - in_use < threshold_bytes:
        log.info(
            "Skipping defragmentation",
            extra={
                "current-db-size-bytes": size,
                "current-db-size-in-use-bytes": in_use,
                "bootstrap-defrag-threshold-bytes": threshold_bytes,
            },
        )
    else:
        await backend.defragment()


async def _listen(member: Member) -> None:
    for url in member.settings.listen_peer_urls:
        try:
            await member.peers.listen([url.text])
        except (OSError, ValueError) as error:
            raise CannotListen(f"cannot listen on {url.host}:{url.port}: {error}") from error


def _start_background_tasks(member: Member, tls: PeerTls, *, is_bootstrapping: bool) -> None:
    settings, raft, membership = member.settings, member.raft, member.membership
    retention = retention_of(
        settings.auto_compaction_mode,
        settings.auto_compaction_period_seconds,
        settings.auto_compaction_revisions,
    )
    start = member.background.start
    start(
        elect_early(
            raft,
            membership,
            member.peers,
            wake=member.consensus.wake,
            tick_seconds=settings.heartbeat_interval_ms / 1000,
            is_bootstrapping=is_bootstrapping,
            may_advance=settings.initial_election_tick_advance,
        )
    )
    start(keep_fresh(tls.loaded))
    start(member.proposals.run_expiry())
    start(member.lease_expiry.run())
    start(member.automatic_promotion.run())
    start(member.watcher_sync.sync())
    start(member.snapshots.run())
    start(member.compactor.run(member.backend))
    start(member.versions.run(settings.downgrade_check_seconds))
    start(member.divergence.run())
    _start_corruption_checks(member)
    if retention is not None:
        start(
            compact_automatically(
                retention, member.store, raft, member.proposals, member.kinds, member.clock
            )
        )


def _start_corruption_checks(member: Member) -> None:
    settings, store, checks = member.settings, member.store, member.corruption_checks
    if settings.corrupt_check_seconds:
        member.background.start(checks.run(settings.corrupt_check_seconds, checks.check_now))
    if settings.compact_hash_check:
        member.background.start(
            checks.run(
                settings.compact_hash_check_seconds,
                lambda: checks.check_compactions(store.compacted_revision),
            )
        )


async def _publish(member: Member) -> None:
    """Publish the member's attributes. The first leader also sets the cluster version."""
    # A snapshot installed meanwhile may include the entry, which is then never applied here.
    while not await completes(
        publish(member.id, member.settings, member.proposals),
        before=member.state_transfer.installed.wait(),
    ):
        pass
    await member.versions.review()


async def stop(member: Member) -> None:
    """Finish in-flight proposals, transfer leadership, flush to disk and close all files.

    Raises:
        WalFailed, BackendError: The flush failed. These are suppressed if the member had already
            failed, in which case :meth:`.Member.failed` raises the original error.
    """
    consensus, proposals = member.consensus, member.proposals
    proposals.close()
    if not consensus.failure.done():
        is_alone = member.raft.is_sole_voter
        request_seconds = member.settings.request_timeout_seconds
        await proposals.finish(request_seconds if is_alone else _LAST_PROPOSALS_SECONDS)
        await member.leader_transfer.transfer_before_stop()
    member.removal.cancel()
    await member.background.stop()
    member.stream_cutoff.stop()
    member.reads.stop()
    member.passwords.close()
    proposals.abort()
    await consensus.stop()
    await member.state_transfer.stop()
    await member.peers.close()
    member.log_thread.shutdown()
    with ExitStack() as closing:
        if consensus.failure.done():
            closing.enter_context(suppress(WalFailed, BackendError))
        closing.callback(member.data_dir.close)
        closing.callback(member.backend.close)
        closing.callback(member.wal.close)


async def abandon(member: Member) -> None:
    """Stop like a killed process, without responding, transferring leadership or committing."""
    member.backend.abandon()
    if not member.consensus.failure.done():
        member.consensus.failure.set_result(None)
    await stop(member)


def _fetch_by(tls: PeerTls, settings: Settings) -> Fetch:
    """Return a function that fetches a peer's cluster information without sending a member ID."""
    limits = PeerLimits(local_address=settings.local_address)

    async def fetch(urls: Sequence[str], timeout_seconds: float) -> ClusterInfo:
        return await fetch_cluster(urls, tls.client, timeout_seconds, limits)

    return fetch
